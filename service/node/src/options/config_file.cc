#include "options/config_file.h"

#include <algorithm>
#include <map>
#include <utility>

#include <absl/strings/str_replace.h>
#include "options/data_folder.h"
#include "options/excerpt.h"
#include "options/node_settings.h"
#include "options/shown_text.h"
#include "options/toml_reader.h"
#include "quern/cluster/option_text.h"
#include "quern/runtime/utf8_text.h"

namespace quern::internal {
namespace {

using Type = TomlEntry::Type;

std::string PathOf(const TomlEntry& entry) {
  return entry.table.empty() ? entry.key : entry.table + "." + entry.key;
}

// Also accepts the paths of the fields in ClusterNodeOptions, such as wire.compression.
const Setting* FindKey(std::string_view path, std::span<const Setting> table = AllSettings()) {
  for (const std::string_view part : {"wire.", "system."}) {
    if (path.starts_with(part)) return FindSetting(path.substr(part.size()));
  }
  return FindSetting(path, table);
}

std::string AdviceForUnknown(const TomlEntry& entry, std::span<const Setting> table) {
  const std::string path = PathOf(entry);
  // A key that was added at the end of a file belongs to the last table.
  if (const Setting* outside = FindSetting(entry.key); outside != nullptr) {
    return "did you mean " + std::string(outside->key) + "? Write it above the first [table]";
  }
  const Setting* meant = RelatedSetting(path, table);
  if (meant == nullptr) meant = FindSetting(std::string(kAppPrefix) + entry.key, table);
  if (meant == nullptr) meant = MeantSetting(entry.key);
  if (meant == nullptr) return "--print-config lists the keys";
  const bool names_file = meant->key.ends_with("_file") && !PlainName(path).ends_with("file");
  return "did you mean " + std::string(meant->key) + "?" +
         (names_file ? " It takes the path of a file" : "");
}

std::string_view AdviceForSyntax(std::string_view parsers_words) {
  static constexpr std::pair<std::string_view, std::string_view> kAdvice[] = {
      {"cannot redefine", "this key or table is already set above"},
      {"escape sequence", "write text with backslashes in 'single quotes'"},
      {"scalar sequence", "write text with backslashes in 'single quotes'"},
      {"parsing table header", "write the name of a table as [admin]"},
      {"parsing inline table",
       "write {a = \"b\", c = \"d\"} in one line, without a comma at its end"},
      {"parsing array", "write a list as [\"a\", \"b\"]"},
      {"string: ", "end the text with a quote in the same line"}};
  for (const auto& [words, advice] : kAdvice) {
    if (parsers_words.find(words) != parsers_words.npos) return advice;
  }
  return "write key = \"value\", with quotes around text and units";
}

bool Fits(const Setting& setting, const TomlEntry& entry) {
  if (entry.type == Type::kOther || entry.type == Type::kDate) return false;
  if (entry.value.text.find('\0') != std::string::npos) return false;
  const bool takes_text =
      setting.kind() == ValueKind::kText || setting.kind() == ValueKind::kUrl || setting.is_list();
  return !takes_text || entry.type != Type::kWord;
}

// The application of one file.
class ConfigFile {
 public:
  ConfigFile(const std::string& path, std::string_view text, ClusterNodeOptions& options,
             SettingOrigins& origins, bool knows_program)
      : path_(Printable(path)),
        text_(absl::StrReplaceAll(std::string(text), {{"\r\n", "\n"}, {"\r", "\n"}})),
        table_(options),
        knows_program_(knows_program),
        options_(options),
        origins_(origins) {}

  Status Apply() {
    const StatusOr<TomlDocument> document = ReadToml(text_);
    if (!document.ok()) return document.status();
    if (document->error) return SyntaxError(*document->error);
    empty_values_ = std::ranges::count_if(document->entries, [](const TomlEntry& entry) {
      return entry.type == Type::kText && entry.value.text.empty();
    });
    for (const TomlEntry& entry : document->entries) {
      if (Status applied = ApplyEntry(entry); !applied.ok()) return applied;
    }
    return absl::OkStatus();
  }

 private:
  struct Seen {
    size_t line;
    std::optional<std::vector<std::string>> pairs;  // if the setting is written as a table
  };

  std::string Place(size_t line) const { return path_ + ":" + std::to_string(line); }

  Status Error(size_t line, const std::string& what) const {
    return absl::InvalidArgumentError(Place(line) + ": " + what);
  }

  // The parser's own words are not shown. They may quote a secret, and they mislead after the most common
  // mistake: for a URL without quotes, they are "expected 'nan'".
  Status SyntaxError(const TomlDocument::Error& error) const {
    std::string_view line = text_;
    for (size_t number = 1; number < error.place.line; ++number)
      line.remove_prefix(line.find('\n') + 1);
    const bool has_odd_space =
        line.substr(0, line.find('\n')).find("\xC2\xA0") != std::string_view::npos;
    const std::string advice(has_odd_space
                                 ? "the line has a no-break space (U+00A0): type a plain one"
                                 : AdviceForSyntax(error.what));
    return Error(error.place.line,
                 "this is not TOML: " + advice + ExcerptOfError(text_, error.place));
  }

  Status ApplyEntry(const TomlEntry& entry) {
    const std::string path = PathOf(entry);
    for (size_t dot = path.find('.'); dot != path.npos; dot = path.find('.', dot + 1)) {
      const Setting* table = FindKey(std::string_view(path).substr(0, dot));
      if (table == nullptr || table->kind() != ValueKind::kPairs) continue;
      return AddPair(*table, path.substr(dot + 1), entry);
    }
    const size_t line = entry.key_begin.line;
    const Setting* setting = FindKey(path, table_.rows());
    if (setting == nullptr) {
      if (!knows_program_ && PlainName(path).starts_with(PlainName(kAppPrefix)))
        return absl::OkStatus();
      return Error(line, "there is no key " + Quoted(path) + ": " +
                             AdviceForUnknown(entry, table_.rows()) + ExcerptOfKey(text_, entry));
    }
    if (setting->key == kConfigKey) {
      return Error(line, "a file cannot name another one" + ExcerptOfKey(text_, entry));
    }
    if (const auto [seen, is_new] = seen_.insert({setting, {line, {}}}); !is_new) {
      return SetTwice(*setting, entry, seen->second);
    }
    if (!Fits(*setting, entry)) return Invalid(*setting, entry);
    return setting->key == "data" ? SetData(*setting, entry) : Set(*setting, entry, entry.value);
  }

  // --print-config writes `data = ""` for a node without a folder, among many other empty values.
  Status SetData(const Setting& setting, const TomlEntry& entry) {
    constexpr ptrdiff_t kPrintedEmptyValuesMin = 6;
    const bool is_printed = empty_values_ >= kPrintedEmptyValuesMin;
    if (entry.type != Type::kText || (entry.value.text.empty() && is_printed))
      return Set(setting, entry, entry.value);
    const StatusOr<std::string> folder = entry.value.text.empty()
                                             ? absl::InvalidArgumentError(
                                                   "an empty one would lose the state at a "
                                                   "restart: name a folder, or remove the line")
                                             : ExpandDataFolder(entry.value.text);
    if (folder.ok()) return Set(setting, entry, {*folder});
    return Error(entry.key_begin.line,
                 "data has an invalid value: " + std::string(folder.status().message()) +
                     Excerpt(setting, entry));
  }

  Status AddPair(const Setting& setting, const std::string& key, const TomlEntry& entry) {
    const Seen first{entry.key_begin.line, std::vector<std::string>()};
    Seen& seen = seen_.insert({&setting, first}).first->second;
    if (!seen.pairs) return SetTwice(setting, entry, seen);
    if (entry.type == Type::kOther || entry.type == Type::kList) return Invalid(setting, entry);
    // The version 1.10 must not become the number 1.1.
    const bool is_word = entry.type == Type::kWord || entry.type == Type::kDate;
    seen.pairs->push_back(
        key + "=" +
        std::string(is_word ? ValueAsWritten(text_, entry) : std::string_view(entry.value.text)));
    return Set(setting, entry, {.items = seen.pairs});
  }

  Status Set(const Setting& setting, const TomlEntry& entry, const SettingValue& value) {
    if (!setting.Set(value, options_)) return Invalid(setting, entry);
    origins_.Note(setting, options_,
                  {.name = Place(entry.key_begin.line), .excerpt = Excerpt(setting, entry)});
    return absl::OkStatus();
  }

  std::string Excerpt(const Setting& setting, const TomlEntry& entry) const {
    return setting.is_secret() ? ExcerptOfKey(text_, entry) : ExcerptOfValue(text_, entry);
  }

  Status Invalid(const Setting& setting, const TomlEntry& entry) const {
    const std::string_view advice =
        setting.kind() == ValueKind::kYesOrNo ? "true or false" : setting.access.type.advice;
    return Error(entry.key_begin.line, std::string(setting.key) + " has an invalid value: write " +
                                           std::string(advice) + Excerpt(setting, entry));
  }

  Status SetTwice(const Setting& setting, const TomlEntry& entry, const Seen& seen) const {
    return Error(entry.key_begin.line, std::string(setting.key) + " is already set in line " +
                                           std::to_string(seen.line) + ExcerptOfKey(text_, entry));
  }

  const std::string path_;
  const std::string text_;
  const NodeSettings table_;
  const bool knows_program_;
  ClusterNodeOptions& options_;
  SettingOrigins& origins_;
  std::map<const Setting*, Seen> seen_;
  ptrdiff_t empty_values_ = 0;
};

}  // namespace

Status ApplyConfigFile(const std::string& path, std::string_view bytes, ClusterNodeOptions& options,
                       SettingOrigins& origins, bool knows_program) {
  origins.file = path;
  const StatusOr<std::string_view> text = Utf8Text(bytes);
  if (!text.ok())
    return absl::InvalidArgumentError(Printable(path) + ": " +
                                      std::string(text.status().message()));
  return ConfigFile(path, *text, options, origins, knows_program).Apply();
}

}  // namespace quern::internal
