// The types of the table of settings. Each has a description, a function that parses a value into a field
// and returns false if it is invalid, and a function that formats the field.

#ifndef QUERN_NODE_SRC_OPTIONS_SETTING_TYPES_H_
#define QUERN_NODE_SRC_OPTIONS_SETTING_TYPES_H_

#include <algorithm>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>

#include "options/byte_size.h"
#include "options/setting.h"
#include "options/values.h"
#include "quern/cluster_node.h"
#include "quern/runtime/log_levels.h"

namespace quern::internal::setting_types {

template <typename Field, typename Value>
bool Assign(Field& field, const std::optional<Value>& value) {
  if (value) field = static_cast<Field>(*value);
  return value.has_value();
}

struct Text {
  static constexpr SettingType kType = {ValueKind::kText, "TEXT", "text in quotes"};
  static bool Parse(const std::string& text, std::string& field) {
    field = text;
    return true;
  }
  static std::string Format(const std::string& field) { return field; }
};

struct Path : Text {
  static constexpr SettingType kType = {ValueKind::kText, "PATH", "a path in quotes"};
};

struct Address : Text {
  static constexpr SettingType kType = {ValueKind::kText, "ADDRESS", "an address in quotes"};
};

// Names one event that an operator accepts. A word, so that `false` in a file names none.
struct Id : Text {
  static constexpr SettingType kType = {ValueKind::kWord, "ID", "the id that the refusal names"};
  static bool Parse(const std::string& text, std::string& field) {
    field = ParseYesOrNo(text) == false ? "" : text;
    return true;
  }
};

struct Url : Text {
  static constexpr SettingType kType = {ValueKind::kUrl, "URL",
                                        "one text in quotes, with commas between several servers"};
};

// WireOptions::Validate() checks the name, because the program may add algorithms.
struct Compression : Text {
  static constexpr SettingType kType = {ValueKind::kWord, "NAME",
                                        "zstd, brotli, gzip, snappy, none or auto"};
  static bool Parse(const std::string& text, std::string& field) {
    field = ParseYesOrNo(text) == false ? "none" : absl::AsciiStrToLower(text);
    return true;
  }
};

struct List {
  static constexpr SettingType kType = {ValueKind::kList, "A,B", "a list such as [\"a\", \"b\"]"};
  static bool Accepts(std::string_view) { return true; }
};

// "a b" and "none" would each be the name of one datacenter, to which nothing could fail over.
struct Successors {
  static constexpr SettingType kType = {
      ValueKind::kList, "A,B",
      "names of datacenters with commas between them (for none, set failover_after to never)"};
  static bool Accepts(std::string_view item) {
    return item.find_first_of(" \t") == item.npos &&
           absl::AsciiStrToLower(std::string(item)) != "none";
  }
};

struct Labels : List {
  static constexpr SettingType kType = {ValueKind::kPairs, "KEY=VALUE,..",
                                        "a list such as [\"zone=a\", \"gpu=yes\"]"};
};

template <int kMin>
struct CountFrom {
  static constexpr SettingType kType = {
      ValueKind::kNumber, "N", kMin == 0 ? "a whole number from 0" : "a whole number from 1"};
  template <typename Field>
  static bool Parse(const std::string& text, Field& field) {
    const std::optional<int64_t> count = ParseInteger(text);
    return count >= kMin && count <= std::numeric_limits<int>::max() && Assign(field, count);
  }
  static std::string Format(auto field) { return std::to_string(field); }
};
using Count = CountFrom<1>;
using CountOrZero = CountFrom<0>;

struct Size {
  static constexpr SettingType kType = {
      ValueKind::kWord, "SIZE",
      "a number of bytes, or a number and KiB, MiB or GiB, for example 16MiB"};
  static bool Parse(const std::string& text, size_t& field) {
    return Assign(field, ParseByteSize(text));
  }
  static std::string Format(size_t field) { return FormatByteSize(field); }
};

struct Span {
  static constexpr SettingType kType = {ValueKind::kWord, "TIME",
                                        "a number and ms, s, min or h, for example 20s"};
  static bool Parse(const std::string& text, Duration& field) {
    const std::optional<Duration> time = ParseDuration(text);
    return time > Duration::zero() && Assign(field, time);
  }
  static std::string Format(Duration field) { return FormatDuration(field); }
};

struct SpanOrZero : Span {
  static constexpr SettingType kType = {ValueKind::kWord, "TIME",
                                        "0, or a number and ms, s, min or h, for example 10min"};
  static bool Parse(const std::string& text, Duration& field) {
    return Assign(field, ParseDuration(ParseYesOrNo(text) == false ? "0" : text));
  }
};

// "off" means that the wait never ends, not that there is none.
struct SpanOrNever : Span {
  static constexpr SettingType kType = {
      ValueKind::kWord, "TIME", "0, never, or a number and ms, s, min or h, for example 2min"};
  static bool Parse(const std::string& text, Duration& field) {
    const std::optional<Duration> time = ParseDuration(text);
    const bool is_off = ParseYesOrNo(text) == false ||
                        absl::AsciiStrToLower(std::string(TrimSpace(text))) == "manual";
    return Assign(field, time || !is_off ? time : Duration::max());
  }
};

struct Share {
  static constexpr SettingType kType = {ValueKind::kNumber, "SHARE",
                                        "a share from 0 to 1, for example 0.01 or 1%"};
  static bool Parse(const std::string& text, double& field) {
    return Assign(field, ParseShare(ParseYesOrNo(text) == false ? "0" : text));
  }
  static std::string Format(double field) { return FormatNumber(field); }
};

struct YesOrNo {
  static constexpr SettingType kType = {ValueKind::kYesOrNo, "", "yes or no"};
  static bool Parse(const std::string& text, bool& field) {
    return Assign(field, ParseYesOrNo(text));
  }
  static std::string Format(bool field) { return field ? "true" : "false"; }
};

// The base of a type whose `kChoices` lists names with their values.
template <typename Type, typename Value>
struct Choice {
  using Named = std::pair<std::string_view, Value>;

  static bool Parse(std::string_view text, Value& field) {
    const std::string name = absl::AsciiStrToLower(std::string(TrimSpace(text)));
    const auto* choice = std::ranges::find(Type::kChoices, name, &Named::first);
    if (choice == std::end(Type::kChoices)) return false;
    field = choice->second;
    return true;
  }
  static std::string Format(Value field) {
    const auto* choice = std::ranges::find(Type::kChoices, field, &Named::second);
    return choice == std::end(Type::kChoices) ? "unknown" : std::string(choice->first);
  }
};

struct Eviction : Choice<Eviction, AfterEviction> {
  static constexpr SettingType kType = {ValueKind::kWord, "rejoin|exit", "rejoin or exit"};
  static constexpr Named kChoices[] = {{"rejoin", AfterEviction::kRejoin},
                                       {"exit", AfterEviction::kExit}};
};

struct LineFormat : Choice<LineFormat, LogFormat> {
  static constexpr SettingType kType = {ValueKind::kWord, "text|json", "text or json"};
  static constexpr Named kChoices[] = {{"text", LogFormat::kText}, {"json", LogFormat::kJson}};
};

struct Level {
  static constexpr SettingType kType = {ValueKind::kWord, "LEVEL",
                                        "trace, debug, info, warn, error or off"};
  static bool Parse(std::string_view text, LogLevel& field) {
    const StatusOr<LogLevel> level = ParseLogLevel(TrimSpace(text));
    if (level.ok()) field = *level;
    return level.ok();
  }
  static std::string Format(LogLevel field) { return std::string(LogLevelName(field)); }
};

struct Levels {
  static constexpr SettingType kType = {
      ValueKind::kPairs, "KIND=LEVEL,..",
      "KIND=LEVEL, for example cart=debug, with trace, debug, info, warn, error or off"};
  static bool Accepts(std::string_view item) {
    const size_t equals = item.rfind('=');
    LogLevel level{};
    return equals != 0 && equals != item.npos && Level::Parse(item.substr(equals + 1), level);
  }
};

struct GossipProfile {
  static constexpr SettingType kType = {ValueKind::kWord, "local|lan|wan", "local, lan or wan"};
  template <typename Field>
  static bool Parse(const std::string& text, Field& field) {
    const StatusOr<gossip::Timing> timing = gossip::Timing::Profile(text);
    if (timing.ok()) field = *timing;
    return timing.ok();
  }
  static std::string Format(const gossip::Timing& field) {
    for (const char* name : {"local", "lan", "wan"}) {
      if (*gossip::Timing::Profile(name) == field) return name;
    }
    return "custom";
  }
};

}  // namespace quern::internal::setting_types

#endif  // QUERN_NODE_SRC_OPTIONS_SETTING_TYPES_H_
