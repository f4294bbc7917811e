#include "options/setting.h"

#include <algorithm>
#include <limits>
#include <set>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include "options/program_variable.h"
#include "quern/runtime/internal/edit_distance.h"

namespace quern::internal {
namespace {

// Returns the words of a name, without those that people add or leave out.
std::set<std::string> WordsOf(const std::string& name) {
  std::set<std::string> words = absl::StrSplit(name, '_');
  for (const char* optional :
       {"wire", "system", "quern", "file", "user", "sockets", "tcp", "level", "silent", "are"}) {
    words.erase(optional);
  }
  return words;
}

// Returns a rank of the likeness of two plain names, of which 0 is the best, or nothing.
std::optional<size_t> Unlikeness(const std::string& typed, const std::string& name) {
  constexpr size_t kLast = std::numeric_limits<size_t>::max();
  if (WordsOf(typed) == WordsOf(name)) return 0;
  if (Resembles(typed, name)) return EditDistance(typed, name);
  // Programs have variables such as QUERN_CONFIG_DIR of their own.
  if (typed.starts_with(name + "_") && name != kConfigKey) return kLast - name.size();
  return std::nullopt;
}

}  // namespace

bool Setting::Set(const SettingValue& value, ClusterNodeOptions& options) const {
  return own != nullptr ? WriteVariable(own->value, value).empty() : access.set(value, options);
}

SettingValue Setting::Get(const ClusterNodeOptions& options) const {
  return own != nullptr ? ReadVariable(own->value) : access.get(options);
}

bool Setting::is_secret() const { return own != nullptr && own->secret; }

std::string Setting::variable() const { return "QUERN_" + absl::AsciiStrToUpper(PlainName(key)); }

std::string Setting::flag() const {
  std::string name = PlainName(key);
  std::ranges::replace(name, '_', '-');
  return "--" + name;
}

std::string PlainName(std::string_view name) {
  std::string plain = absl::AsciiStrToLower(std::string(name));
  std::ranges::replace_if(plain, [](char c) { return c == '.' || c == '-'; }, '_');
  return plain;
}

const Setting* FindSetting(std::string_view name, std::span<const Setting> table) {
  const std::string plain = PlainName(name);
  for (const Setting& setting : table) {
    if (setting.key.size() == plain.size() && PlainName(setting.key) == plain) return &setting;
  }
  return nullptr;
}

const Setting* MeantSetting(std::string_view name, std::span<const Setting> table) {
  const std::string typed = PlainName(name);
  const Setting* best = nullptr;
  size_t least = std::numeric_limits<size_t>::max();
  for (const Setting& setting : table) {
    const std::optional<size_t> rank = Unlikeness(typed, PlainName(setting.key));
    if (!rank || *rank >= least) continue;
    least = *rank;
    best = &setting;
  }
  return best;
}

const Setting* RelatedSetting(std::string_view name, std::span<const Setting> table) {
  if (const Setting* meant = MeantSetting(name, table)) return meant;
  const std::set<std::string> typed = WordsOf(PlainName(name));
  for (const Setting& setting : table) {
    if (!typed.empty() && std::ranges::includes(WordsOf(PlainName(setting.key)), typed)) {
      return &setting;
    }
  }
  return nullptr;
}

bool Resembles(std::string_view typed, std::string_view name) {
  if (typed.size() > 2 * name.size()) return false;  // saves the comparison of a long text
  return EditDistance(typed, name) <= std::max<size_t>(typed.size() / 4, 1);
}

}  // namespace quern::internal
