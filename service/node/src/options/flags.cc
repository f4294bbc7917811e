#include "options/flags.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>

#include "options/program_variable.h"
#include "options/shown_text.h"
#include "options/values.h"

namespace quern::internal {
namespace {

// "-" names standard input, and "-5" is a number.
bool IsFlag(std::string_view word) {
  return word.size() > 1 && word[0] == '-' && !absl::ascii_isdigit(word[1]);
}

// One pass over a command line.
class FlagParser {
 public:
  FlagParser(std::span<const std::string_view> words, const CommandLine& command_line,
             std::span<const Setting> table)
      : rest_(words), command_line_(command_line), table_(table) {}

  StatusOr<ParsedFlags> Parse() && {
    bool flags_ended = false;
    while (!rest_.empty()) {
      const std::string_view word = Next();
      if (word == "--" && !std::exchange(flags_ended, true)) {
        if (keeps_unknown()) command_line_.arguments->emplace_back(word);
        continue;
      }
      const Status taken = !flags_ended && IsFlag(word) ? TakeFlag(word) : TakeArgument(word);
      if (!taken.ok()) return taken;
    }
    return std::move(parsed_);
  }

 private:
  // The thing that a flag sets. At most one of the two is not null.
  struct Target {
    const ProgramFlag* own = nullptr;
    const Setting* setting = nullptr;

    bool exists() const { return own != nullptr || setting != nullptr; }
    bool is_yes_or_no() const {
      if (own != nullptr) return std::holds_alternative<bool*>(own->value);
      return setting != nullptr && setting->kind() == ValueKind::kYesOrNo;
    }
  };

  bool keeps_unknown() const {
    return command_line_.keep_unknown_flags && command_line_.arguments != nullptr;
  }

  std::string_view Next() {
    const std::string_view word = rest_.front();
    rest_ = rest_.subspan(1);
    return word;
  }

  Target Find(std::string_view name) const {
    if (const ProgramFlag* own = FindProgramFlag(name, command_line_)) return {.own = own};
    return {.setting = FindSetting(name, table_)};
  }

  Status TakeArgument(std::string_view word) {
    if (command_line_.arguments == nullptr) {
      // The word may be a secret, such as the value of an unknown setting in "token=..".
      const size_t equals = word.find('=');
      const bool is_pair = equals != word.npos && word.find('@') == word.npos;
      return absl::InvalidArgumentError(
          Quoted(is_pair ? std::string(word.substr(0, equals)) + "=.." : std::string(word)) +
          " is not a flag, and this program takes no arguments: --help lists the flags");
    }
    command_line_.arguments->emplace_back(word);
    return absl::OkStatus();
  }

  Status TakeFlag(std::string_view word) {
    const std::string flag(word.substr(0, word.find('=')));
    const bool has_value = flag.size() < word.size();
    const std::string name = flag.starts_with("--") ? PlainName(flag.substr(2)) : "";
    if (const Target target = Find(name); target.exists()) {
      if (has_value) return Set(target, flag, word.substr(flag.size() + 1));
      if (target.is_yes_or_no()) return Set(target, flag, NextIsYesOrNo() ? Next() : "yes");
      if (!rest_.empty() && !rest_.front().starts_with("--")) return Set(target, flag, Next());
      return absl::InvalidArgumentError(flag + " needs a value: write " + flag + "=VALUE");
    }
    const Target negated = name.starts_with("no_") ? Find(name.substr(3)) : Target();
    if (name != "print_config" && !negated.is_yes_or_no()) {
      if (keeps_unknown()) return TakeArgument(word);
      return absl::InvalidArgumentError("there is no flag " + Quoted(flag) + ": " + Advice(flag));
    }
    if (has_value) return absl::InvalidArgumentError(flag + " takes no value");
    if (negated.exists()) return Set(negated, flag, "no");
    parsed_.print_config = true;
    return absl::OkStatus();
  }

  // A digit is more likely an argument, if the program takes any.
  bool NextIsYesOrNo() const {
    if (rest_.empty() || !ParseYesOrNo(rest_.front())) return false;
    return command_line_.arguments == nullptr || !ParseInteger(rest_.front());
  }

  std::string Advice(std::string_view flag) const {
    flag.remove_prefix(std::min(flag.find_first_not_of('-'), flag.size()));
    const std::string typed = PlainName(flag);
    for (const ProgramFlag& own : command_line_.flags) {
      if (Resembles(typed, PlainName(own.name))) return "did you mean --" + own.name + "?";
    }
    if (Resembles(typed, "print_config") || typed == "dump_config" || typed == "show_config") {
      return "did you mean --print-config?";
    }
    const Setting* meant = RelatedSetting(typed, table_);
    return meant != nullptr ? "did you mean " + meant->flag() + "?" : "--help lists the flags";
  }

  Status Set(Target target, const std::string& flag, std::string_view value) {
    if (target.own != nullptr) {
      const bool is_first = own_seen_.insert(target.own).second;
      SettingValue all = ReadVariable(target.own->value);
      if (is_first || !all.items) {
        all = {std::string(value)};
      } else {
        for (std::string& item : SplitList(value)) all.items->push_back(std::move(item));
      }
      const std::string_view advice = WriteVariable(target.own->value, all);
      if (advice.empty()) return absl::OkStatus();
      return absl::InvalidArgumentError(flag + " is " + Quoted(value) + ": write " +
                                        std::string(advice));
    }
    const auto earlier = std::ranges::find(parsed_.settings, target.setting, &SettingFlag::setting);
    if (earlier == parsed_.settings.end()) {
      parsed_.settings.push_back({target.setting, std::string(value)});
    } else {
      earlier->value = (target.setting->is_list() ? earlier->value + "," : "") + std::string(value);
    }
    return absl::OkStatus();
  }

  std::span<const std::string_view> rest_;
  const CommandLine& command_line_;
  const std::span<const Setting> table_;
  std::set<const ProgramFlag*> own_seen_;
  ParsedFlags parsed_;
};

}  // namespace

bool AsksForHelp(std::span<const std::string_view> words) {
  return std::any_of(words.begin(), std::ranges::find(words, "--"), [](std::string_view word) {
    return word == "--help" || word == "-help" || word == "-h";
  });
}

StatusOr<ParsedFlags> ParseFlags(std::span<const std::string_view> words,
                                 const CommandLine& command_line, std::span<const Setting> table) {
  return FlagParser(words, command_line, table).Parse();
}

const ProgramFlag* FindProgramFlag(std::string_view name, const CommandLine& command_line) {
  for (const ProgramFlag& flag : command_line.flags) {
    if (!name.empty() && PlainName(flag.name) == PlainName(name)) return &flag;
  }
  return nullptr;
}

}  // namespace quern::internal
