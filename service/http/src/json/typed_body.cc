#include "json/typed_body.h"

#include <chrono>
#include <cmath>
#include <cstdint>
#include <optional>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_format.h>
#include <google/protobuf/descriptor.h>

#include "json/typed_values.h"
#include "quern/runtime/internal/duration_text.h"
#include "text/text.h"

// The text is scanned and not parsed into a tree, whose doubles would round 64-bit integers.

namespace quern::http {
namespace {

using Type = google::protobuf::Descriptor;
using Field = google::protobuf::FieldDescriptor;

constexpr size_t kShownBytesMax = 60;
constexpr char kWouldBeRounded[] =
    "would be rounded (write only the digits of a whole number of 64 bits)";

// Returns the field that a key of an object stands for, or null.
const Field* FieldOf(const Type& object, const std::string& key) {
  if (const Field* value = object.map_value()) return value;
  if (const Field* named = object.FindFieldByName(key)) return named;
  for (int i = 0; i < object.field_count(); ++i) {
    if (object.field(i)->json_name() == key) return object.field(i);
  }
  return nullptr;
}

// An object or an array that is open, or the whole text.
struct Scope {
  const Type* object = nullptr;  // the type whose fields are the keys, or the entry of a map
  const Field* field = nullptr;  // of the next value; null if it is unknown
  const Type* value = nullptr;   // of the next value; null unless it is a message
  bool is_list = false;
  bool is_object = false;
  bool expects_key = false;

  void TakeKey(const std::string& key) {
    expects_key = false;
    field = object == nullptr ? nullptr : FieldOf(*object, key);
    value = field == nullptr ? nullptr : field->message_type();
  }
};

// Returns the scope that `bracket` opens inside `outer`.
Scope Open(char bracket, const Scope& outer) {
  if (bracket == '[') return {.field = outer.field, .value = outer.value, .is_list = true};
  const bool has_fields =
      outer.value != nullptr && outer.value->well_known_type() == Type::WELLKNOWNTYPE_UNSPECIFIED;
  return {.object = has_fields ? outer.value : nullptr, .is_object = true, .expects_key = true};
}

// Returns the position of the quote that ends the string at the start of `json`, or npos. Protobuf also
// takes single quotes.
size_t EndOfString(std::string_view json) {
  for (size_t i = 1; i < json.size(); i += json[i] == '\\' ? 2 : 1) {
    if (json[i] == json.front()) return i;
  }
  return std::string_view::npos;
}

Status Refusal(const Scope& scope, std::string_view text, const std::string& why) {
  return absl::InvalidArgumentError(
      (scope.field == nullptr ? "" : std::string(scope.field->name()) + ": ") + "\"" +
      CleanText(text, kShownBytesMax) + "\" " + why);
}

// Protobuf skips a null in a list, reads one in a map as zero, and joins lists within a list. `next` is
// the first character of a value.
Status CheckElement(char next, const Scope& scope) {
  const bool in_map = scope.object != nullptr && scope.object->map_value() != nullptr;
  if (scope.field == nullptr || (!scope.is_list && !in_map)) return absl::OkStatus();
  const Type::WellKnownType known =
      scope.value == nullptr ? Type::WELLKNOWNTYPE_UNSPECIFIED : scope.value->well_known_type();
  if (known == Type::WELLKNOWNTYPE_VALUE || known == Type::WELLKNOWNTYPE_LISTVALUE) {
    return absl::OkStatus();
  }
  const auto* enumeration = scope.field->enum_type();
  const bool takes_null =
      enumeration != nullptr && enumeration->full_name() == "google.protobuf.NullValue";
  if (next == 'n' && !takes_null) return Refusal(scope, "null", "cannot be an element");
  if (next == '[' && scope.is_list) return Refusal(scope, "[", "begins a list within a list");
  return absl::OkStatus();
}

bool IsWholeNumber(const Field* field) {
  if (field == nullptr) return false;
  const Field::CppType type = field->cpp_type();
  return type == Field::CPPTYPE_INT32 || type == Field::CPPTYPE_INT64 ||
         type == Field::CPPTYPE_UINT32 || type == Field::CPPTYPE_UINT64;
}

// Returns true if the next value is a whole number, bare or in a wrapper such as Int64Value.
bool ExpectsWholeNumber(const Scope& scope) {
  if (scope.value == nullptr) return IsWholeNumber(scope.field);
  const Type::WellKnownType known = scope.value->well_known_type();
  return known >= Type::WELLKNOWNTYPE_INT64VALUE && known <= Type::WELLKNOWNTYPE_UINT32VALUE;
}

// Returns the digits of a number without its exponent, and without zeros at either end.
std::string SignificantDigits(const std::string& number) {
  std::string digits = number.substr(0, number.find_first_of("eE"));
  std::erase_if(digits, [](char c) { return c == '-' || c == '.'; });
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits.erase(0, digits.find_first_not_of('0'));
}

// Returns true if protobuf would take `number` for another whole number. It reads a double if there is
// a point or an exponent, or if 64 bits are too few.
bool IsRounded(const std::string& number) {
  int64_t with_sign = 0;
  uint64_t without_sign = 0;
  if (absl::SimpleAtoi(number, &with_sign) || absl::SimpleAtoi(number, &without_sign)) return false;
  double real = 0;
  if (!absl::SimpleAtod(number, &real) || real != std::trunc(real)) return false;
  return SignificantDigits(absl::StrFormat("%.0f", real)) != SignificantDigits(number);
}

// From release 22 on, protobuf reads all 64 bits of a whole number only from digits between quotes.
std::string QuotedIfLong(const std::string& number) {
  double real = 0;
  if (!absl::SimpleAtod(number, &real) || std::abs(real) < 0x1p53) return number;
  const bool is_digits = number.find_first_of(".eE") == std::string::npos;
  return '"' + (is_digits ? number : absl::StrFormat("%.0f", real)) + '"';
}

StatusOr<std::string> NormalizeTime(std::string_view text, const Scope& scope,
                                    const TimeFields& times) {
  // Some writers of JSON escape the plus of a zone.
  std::string plain;
  if (!absl::CUnescape({text.data(), text.size()}, &plain)) return std::string(text);
  const StatusOr<absl::Time> time = ParseTypedTime(plain);
  if (!time.ok()) return std::string(text);
  const auto type =
      scope.field == nullptr ? times.end() : times.find(std::string(scope.field->full_name()));
  if (type != times.end()) {
    const Status fits = CheckTimeFits(*type->second, *time);
    if (!fits.ok()) return Refusal(scope, text, std::string(fits.message()));
  }
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E9SZ", *time, absl::UTCTimeZone());
}

// Returns the text of a string value as protobuf reads it.
StatusOr<std::string> NormalizeString(std::string_view text, const Scope& scope,
                                      const TimeFields& times) {
  if (IsWholeNumber(scope.field) && !text.empty() && absl::ascii_isalpha(text.front())) {
    return Refusal(scope, text, "is no whole number");
  }
  if (ExpectsWholeNumber(scope) && IsRounded(std::string(text))) {
    return Refusal(scope, text, kWouldBeRounded);
  }
  if (scope.value != nullptr && scope.value->well_known_type() == Type::WELLKNOWNTYPE_TIMESTAMP) {
    return NormalizeTime(text, scope, times);
  }
  const bool is_duration =
      scope.value != nullptr && scope.value->well_known_type() == Type::WELLKNOWNTYPE_DURATION;
  // Protobuf's own form may be negative, and longer than a Duration.
  const bool is_seconds = text.size() > 1 && text.ends_with('s') &&
                          text.find_first_not_of("-.0123456789") == text.size() - 1;
  const bool has_escapes = text.find('\\') != std::string_view::npos;
  // Protobuf wraps seconds above 2^63 around before it checks their range.
  if (double seconds = 0;
      is_duration && is_seconds &&
      absl::SimpleAtod(std::string(text.substr(0, text.size() - 1)), &seconds) &&
      std::abs(seconds) > 1e18) {
    return Refusal(scope, text, "is longer than 10,000 years");
  }
  if (is_duration && is_seconds) {  // protobuf takes nine decimals at most
    const size_t end = std::min(text.find('.'), text.size()) + 10;
    return std::string(text.substr(0, std::min(end, text.size() - 1))) + "s";
  }
  if (!is_duration || has_escapes) return std::string(text);
  const std::optional<Duration> duration = internal::ParseDuration(text);
  if (!duration) return Refusal(scope, text, "is no duration (write a number and ms, s, min or h)");
  constexpr std::chrono::seconds kSecond(1);
  return absl::StrFormat("%d.%09ds", *duration / kSecond,
                         *duration % kSecond / std::chrono::nanoseconds(1));
}

}  // namespace

bool HasUnknownEscape(std::string_view json) {
  for (size_t i = json.find('\\'); i != std::string_view::npos; i = json.find('\\', i + 2)) {
    if (json.substr(i + 1, 1).find_first_of("\"'\\/bfnrtu") != 0) return true;
  }
  return false;
}

StatusOr<std::string> NormalizeBody(std::string_view json, const Type& type,
                                    const TimeFields& times) {
  std::string out;
  std::vector<Scope> scopes = {{.value = &type}};
  while (!json.empty()) {
    const char next = json.front();
    if ((next == '-' || absl::ascii_isdigit(next)) && ExpectsWholeNumber(scopes.back())) {
      const std::string number(json.substr(0, json.find_first_not_of("+-.0123456789eE")));
      if (IsRounded(number)) return Refusal(scopes.back(), number, kWouldBeRounded);
      out += scopes.back().expects_key ? number : QuotedIfLong(number);
      json.remove_prefix(number.size());
      continue;
    }
    if (scopes.back().expects_key &&
        (absl::ascii_isalpha(next) || next == '_')) {  // without quotes
      const std::string key(json.substr(0, json.find_first_of(":,}] \t\r\n")));
      scopes.back().TakeKey(key);
      out += key;
      json.remove_prefix(key.size());
      continue;
    }
    if (next != '"' && next != '\'') {
      if (!scopes.back().expects_key) {
        if (Status checked = CheckElement(next, scopes.back()); !checked.ok()) return checked;
      }
      if (next == '{' || next == '[') scopes.push_back(Open(next, scopes.back()));
      if ((next == '}' || next == ']') && scopes.size() > 1) scopes.pop_back();
      if (next == ',') scopes.back().expects_key = scopes.back().is_object;
      out += next;
      json.remove_prefix(1);
      continue;
    }
    const size_t end = EndOfString(json);
    if (end == std::string_view::npos) break;
    StatusOr<std::string> text = std::string(json.substr(1, end - 1));
    if (HasUnknownEscape(*text)) {
      return Refusal(scopes.back(), *text, "has an unknown escape (write a backslash twice)");
    }
    if (scopes.back().expects_key) {
      scopes.back().TakeKey(*text);
    } else {
      text = NormalizeString(*text, scopes.back(), times);
      if (!text.ok()) return text;
    }
    out += next + *text + next;
    json.remove_prefix(end + 1);
  }
  return out.append(json);
}

}  // namespace quern::http
