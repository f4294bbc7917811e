// Turns TOML into a flat list of keys and values. This is the only door to toml++. A pure function.

#ifndef QUERN_NODE_SRC_OPTIONS_TOML_READER_H_
#define QUERN_NODE_SRC_OPTIONS_TOML_READER_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "options/setting.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Lines and columns count from 1, columns in characters.
struct TextPlace {
  size_t line = 1;
  size_t column = 1;

  friend auto operator<=>(const TextPlace&, const TextPlace&) = default;
};

struct TomlEntry {
  enum class Type : uint8_t {
    kText,  // a string or an integer
    kWord,  // a float or a boolean, which may be spelled otherwise in the file
    kDate,  // a date, a time or both, without a value
    kList,  // an array of strings and integers
    kOther,
  };

  std::string table;  // the dotted path, or empty
  std::string key;
  Type type = Type::kOther;
  SettingValue value = {};
  TextPlace key_begin = {};
  TextPlace value_begin = {};
  TextPlace value_end = {};  // behind its last character
};

struct TomlDocument {
  struct Error {
    std::string what;
    TextPlace place;
  };

  std::vector<TomlEntry> entries;  // in the order of the text
  std::optional<Error> error;      // if the text is not TOML
};

// `text` is UTF-8. UNIMPLEMENTED if Quern was built without toml++.
StatusOr<TomlDocument> ReadToml(std::string_view text);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_TOML_READER_H_
