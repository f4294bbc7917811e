// A setting is an option of a ClusterNode that a file, a variable and a flag can set. Its three names
// follow from its key:
//
//   admin.token_file    QUERN_ADMIN_TOKEN_FILE    --admin-token-file
//
// Plain values and pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_SETTING_H_
#define QUERN_NODE_SRC_OPTIONS_SETTING_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quern {
struct AppSetting;
struct ClusterNodeOptions;
}  // namespace quern

namespace quern::internal {

// The form of a value in TOML.
enum class ValueKind : uint8_t {
  kText,
  kUrl,   // text that may contain secrets
  kWord,  // a choice, or a number with a unit
  kNumber,
  kYesOrNo,
  kList,
  kPairs,  // a list of KEY=VALUE, which may be written as a table
};

struct SettingValue {
  std::string text = {};                               // commas separate the items of a list
  std::optional<std::vector<std::string>> items = {};  // if set, it counts instead of `text`

  friend bool operator==(const SettingValue&, const SettingValue&) = default;
};

struct SettingType {
  ValueKind kind;
  std::string_view placeholder;  // in --help: "TIME"
  std::string_view advice;       // completes "write .." after an invalid value
};

struct SettingAccess {
  SettingType type;
  bool (*set)(const SettingValue& value, ClusterNodeOptions& options);  // false if it is invalid
  SettingValue (*get)(const ClusterNodeOptions& options);
};

struct Setting {
  std::string_view key;
  SettingAccess access;
  std::string_view help;
  std::string_view group = {};      // set in the first setting of each group of --help
  const AppSetting* own = nullptr;  // if the program has declared it; `access` then has only a type

  // Returns false if the value is invalid.
  bool Set(const SettingValue& value, ClusterNodeOptions& options) const;
  SettingValue Get(const ClusterNodeOptions& options) const;
  bool is_secret() const;
  ValueKind kind() const { return access.type.kind; }
  bool is_list() const { return kind() == ValueKind::kList || kind() == ValueKind::kPairs; }
  std::string variable() const;
  std::string flag() const;
};

// The key of the setting that names the file.
inline constexpr std::string_view kConfigKey = "config";

// Returns the table of Quern's settings, in the order in which they are listed.
std::span<const Setting> AllSettings();

// Returns a name in lower case, with '_' for each '.' and '-'. Names are compared in this form.
std::string PlainName(std::string_view name);

// Returns the setting of a name without "QUERN_" or "--", or null.
const Setting* FindSetting(std::string_view name, std::span<const Setting> table = AllSettings());

// Returns the setting that a misspelled name was probably meant to be (LISTN, log.level), or null.
const Setting* MeantSetting(std::string_view name, std::span<const Setting> table = AllSettings());

// As MeantSetting(), but also takes a part of a name (admin, token). For names that are wrong in any case.
const Setting* RelatedSetting(std::string_view name,
                              std::span<const Setting> table = AllSettings());

// Returns true if few typing errors turn one name into the other.
bool Resembles(std::string_view typed, std::string_view name);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_SETTING_H_
