#include "quern/runtime/cron.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/time/civil_time.h>
#include <absl/time/time.h>

#include "quern/runtime/internal/cron_days.h"
#include "quern/runtime/internal/cron_steps.h"
#include "quern/support/whole_number.h"

namespace quern {
namespace {

using absl::CivilDay;
using absl::CivilSecond;

enum FieldIndex { kSecond, kMinute, kHour, kDay, kMonth, kWeekday, kFieldCount };

struct FieldRule {
  const char* name;
  int min;
  int max;
  std::string_view names;  // three letters each; the first one stands for `min`
};
constexpr FieldRule kRules[kFieldCount] = {
    {"second", 0, 59, ""},
    {"minute", 0, 59, ""},
    {"hour", 0, 23, ""},
    {"day of month", 1, 31, ""},
    {"month", 1, 12, "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC"},
    {"day of week", 0, 7, "SUNMONTUEWEDTHUFRISAT"},
};
constexpr int kLastYear = 2260;  // 63 bits of nanoseconds reach no further

absl::string_view View(std::string_view text) { return {text.data(), text.size()}; }

std::optional<int> ParseNumber(std::string_view text) {
  const std::optional<int> value = support::WholeNumber<int>(text);
  return value >= 0 ? value : std::nullopt;
}

// Parses a number or a name within the field's bounds.
std::optional<int> ParseValue(const FieldRule& rule, std::string_view text) {
  if (text.size() == 3) {
    const char upper[3] = {absl::ascii_toupper(text[0]), absl::ascii_toupper(text[1]),
                           absl::ascii_toupper(text[2])};
    for (size_t at = 0; at < rule.names.size(); at += 3) {
      if (rule.names.substr(at, 3) == std::string_view(upper, 3)) {
        return rule.min + static_cast<int>(at / 3);
      }
    }
  }
  const std::optional<int> value = ParseNumber(text);
  if (!value.has_value() || *value < rule.min || *value > rule.max) return std::nullopt;
  return value;
}

// Returns the bits of one list item, or nullopt if it is invalid.
std::optional<uint64_t> ParseItem(const FieldRule& rule, std::string_view item) {
  int step = 1;
  const size_t slash = item.find('/');
  if (slash != std::string_view::npos) {
    const std::optional<int> parsed = ParseNumber(item.substr(slash + 1));
    if (!parsed.has_value() || *parsed < 1) return std::nullopt;
    step = std::min(*parsed, 64);  // beyond every field, and the sum below cannot overflow
    item = item.substr(0, slash);
  }
  std::optional<int> first = rule.min;
  std::optional<int> last = rule.max;
  if (item != "*") {
    const size_t dash = item.find('-');
    first = ParseValue(rule, item.substr(0, dash));
    if (dash != std::string_view::npos) {
      last = ParseValue(rule, item.substr(dash + 1));
      if (rule.max == 7 && last == 0 && first != 0) last = 7;  // FRI-SUN, but not SUN-SUN
    } else if (slash == std::string_view::npos) {
      last = first;
    }
  }
  if (!first.has_value() || !last.has_value() || *first > *last) return std::nullopt;
  uint64_t bits = 0;
  for (int value = *first; value <= *last; value += step) bits |= uint64_t{1} << value;
  return bits;
}

// Returns what to write instead of an invalid list item.
std::string AdviceFor(const FieldRule& rule, std::string_view item) {
  const std::string_view range = item.substr(0, item.find('/'));
  if (const size_t dash = range.find('-'); dash != std::string_view::npos) {
    const int first = ParseValue(rule, range.substr(0, dash)).value_or(rule.min);
    const int last = ParseValue(rule, range.substr(dash + 1)).value_or(rule.max);
    if (first > last && range != item)
      return "a range with a step cannot wrap around; list its values";
    if (first > last) {
      return absl::StrCat("a range cannot wrap around; list its two parts, ", first, "-", rule.max,
                          ",", rule.min, "-", last);
    }
  }
  return absl::StrCat(rule.min, " to ", rule.max,
                      rule.names.empty() ? "" : " or a three-letter name",
                      ", as *, a, a-b, a/n or a list");
}

Status FieldError(std::string_view expression, int index, std::string_view field,
                  const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("cron \"", View(expression), "\": field ",
                                                 index + 1, " (", kRules[index].name, ") \"",
                                                 View(field), "\": ", why));
}

StatusOr<uint64_t> ParseField(std::string_view expression, int index, std::string_view field) {
  const FieldRule& rule = kRules[index];
  uint64_t bits = 0;
  if ((index == kDay || index == kWeekday) && field == "?") field = "*";
  const std::vector<std::string> items = absl::StrSplit(View(field), ',');
  for (const std::string& item : items) {
    const std::optional<uint64_t> parsed = ParseItem(rule, item);
    if (!parsed.has_value()) return FieldError(expression, index, field, AdviceFor(rule, item));
    bits |= *parsed;
  }
  if (index == kWeekday && (bits >> 7) != 0) bits = (bits | 1) & 0x7f;
  return bits;
}

bool IsAnyDay(std::string_view field) { return field == "*" || field == "?"; }

// Returns true if a field has a number that is not a step.
bool HasNumericValue(std::string_view field) {
  const std::vector<std::string> items = absl::StrSplit(View(field), ',');
  return std::ranges::any_of(items, [](std::string_view item) {
    return std::ranges::any_of(item.substr(0, item.find('/')), absl::ascii_isdigit);
  });
}

// Returns names of the tz database that may be meant by an unknown one.
std::vector<std::string> ZonesLike(std::string_view zone) {
  const std::string upper = absl::AsciiStrToUpper(View(zone));
  if (upper.size() > 4 && (upper.starts_with("UTC") || upper.starts_with("GMT")) &&
      (upper[3] == '+' || upper[3] == '-')) {
    const std::optional<int> hours = ParseNumber(std::string_view(upper).substr(4));
    if (!hours.has_value()) return {};
    // These names have the sign of POSIX, which counts westwards.
    return {absl::StrCat("Etc/GMT", upper[3] == '+' ? "-" : "+", *hours)};
  }
  std::string words;  // "america/new york" becomes "America/New_York"
  for (const char c : upper) {
    const bool begins_word = words.empty() || !absl::ascii_isalpha(words.back());
    if (!absl::ascii_isalpha(c) && (begins_word || (c != '/' && c != '_' && c != ' '))) return {};
    words += c == ' ' ? '_' : begins_word ? c : absl::ascii_tolower(c);
  }
  std::vector<std::string> names = {upper, words};
  for (const char* area : {"Africa", "America", "Asia", "Australia", "Europe", "Pacific"}) {
    names.push_back(absl::StrCat(area, "/", words));
  }
  return names;
}

std::string AdviceForZone(std::string_view zone) {
  absl::TimeZone loaded;
  for (const std::string& name : ZonesLike(zone)) {
    if (absl::LoadTimeZone(name, &loaded)) return absl::StrCat("did you mean \"", name, "\"?");
  }
  if (!absl::LoadTimeZone("Europe/Berlin", &loaded)) {
    return "this machine has no tz database: install tzdata, or check TZDIR; then, or if file "
           "descriptors had run out, restart the program";
  }
  return "write a name of the tz database, such as Europe/Berlin or UTC; a new or an old name may "
         "need a newer tzdata, or tzdata-legacy";
}

// Returns the lowest bit that is set at or above `from`, or -1.
int NextBit(uint64_t bits, int from) {
  if (from > 63) return -1;
  const uint64_t left = bits & (~uint64_t{0} << from);
  return left == 0 ? -1 : std::countr_zero(left);
}

}  // namespace

struct CronSchedule::Fields {
  uint64_t bits[kFieldCount];
  bool any_day;
  bool any_weekday;
  absl::TimeZone zone;
  std::string expression;
  std::string zone_name;

  bool every_hour() const { return bits[kHour] == (uint64_t{1} << 24) - 1; }
  bool FitsDay(CivilDay day) const;
  // Returns the first time at or after `at` on the same day; nullopt: none is left.
  std::optional<CivilSecond> NextInDay(CivilSecond at) const;
  // Returns the first local time at or after `at`; nullopt: it is beyond kLastYear.
  std::optional<CivilSecond> NextLocal(CivilSecond at) const;
  absl::Time NextOfFixedHours(absl::Time after) const;
  absl::Time NextOfEveryHour(absl::Time after) const;
};

bool CronSchedule::Fields::FitsDay(CivilDay day) const {
  // absl counts from Monday, cron from Sunday.
  const int weekday = (static_cast<int>(absl::GetWeekday(day)) + 1) % 7;
  const bool by_day = ((bits[kDay] >> day.day()) & 1) != 0;
  const bool by_weekday = ((bits[kWeekday] >> weekday) & 1) != 0;
  if (any_day) return by_weekday;
  return any_weekday ? by_day : by_day || by_weekday;
}

std::optional<CivilSecond> CronSchedule::Fields::NextInDay(CivilSecond at) const {
  const CivilDay day(at);
  int minute_from = at.minute();
  int second_from = at.second();
  for (int hour = NextBit(bits[kHour], at.hour()); hour >= 0;
       hour = NextBit(bits[kHour], hour + 1)) {
    if (hour != at.hour()) minute_from = second_from = 0;
    for (int minute = NextBit(bits[kMinute], minute_from); minute >= 0;
         minute = NextBit(bits[kMinute], minute + 1)) {
      if (minute != minute_from) second_from = 0;
      const int second = NextBit(bits[kSecond], second_from);
      if (second >= 0) {
        return CivilSecond(day.year(), day.month(), day.day(), hour, minute, second);
      }
    }
  }
  return std::nullopt;
}

std::optional<CivilSecond> CronSchedule::Fields::NextLocal(CivilSecond at) const {
  CivilDay day(at);
  while (day.year() <= kLastYear) {
    if (((bits[kMonth] >> day.month()) & 1) == 0) {
      day = CivilDay(absl::CivilMonth(day) + 1);
      continue;
    }
    if (FitsDay(day)) {
      const CivilSecond from = std::max(at, CivilSecond(day));
      if (std::optional<CivilSecond> found = NextInDay(from)) return found;
    }
    ++day;
  }
  return std::nullopt;
}

// For schedules that name hours. Each local time happens once: a time that a change of the offset
// skips moves to the change, and one that it repeats counts the first time.
absl::Time CronSchedule::Fields::NextOfFixedHours(absl::Time after) const {
  CivilSecond local = zone.At(after).cs;
  for (;;) {
    const std::optional<CivilSecond> next = NextLocal(local + 1);
    if (!next.has_value()) return absl::InfiniteFuture();
    const absl::TimeZone::TimeInfo info = zone.At(*next);
    const absl::Time at = info.kind == absl::TimeZone::TimeInfo::SKIPPED ? info.trans : info.pre;
    if (at > after) return at;
    local = *next;
  }
}

// For schedules that include every hour, which follow real time. Searches from one change of the
// offset to the next: in between, local time runs as real time does.
absl::Time CronSchedule::Fields::NextOfEveryHour(absl::Time after) const {
  absl::Time from = after;
  bool from_counts = false;
  for (;;) {
    const CivilSecond local = zone.At(from).cs;
    const std::optional<CivilSecond> next = NextLocal(from_counts ? local : local + 1);
    if (!next.has_value()) return absl::InfiniteFuture();
    const absl::Time at = from + absl::Seconds(*next - local);
    absl::TimeZone::CivilTransition change;
    if (!zone.NextTransition(from, &change)) return at;
    const absl::Time changed = zone.At(std::min(change.from, change.to)).trans;
    if (at < changed || changed <= from) return at;
    from = changed;
    from_counts = true;
  }
}

StatusOr<CronSchedule> CronSchedule::Parse(std::string_view expression, std::string_view zone) {
  auto fields = std::make_shared<Fields>();
  fields->expression = std::string(expression);
  fields->zone_name = std::string(zone);
  const std::vector<std::string> parts = absl::StrSplit(View(expression), ' ', absl::SkipEmpty());
  if (parts.size() != kFieldCount) {
    return absl::InvalidArgumentError(
        absl::StrCat("cron \"", View(expression), "\": ", parts.size(),
                     " fields instead of six: second minute hour day-of-month month day-of-week"));
  }
  for (int i = 0; i < kFieldCount; ++i) {
    StatusOr<uint64_t> bits = ParseField(expression, i, parts[static_cast<size_t>(i)]);
    if (!bits.ok()) return bits.status();
    fields->bits[i] = *bits;
  }
  fields->any_day = IsAnyDay(parts[kDay]);
  fields->any_weekday = IsAnyDay(parts[kWeekday]);
  if (!fields->NextLocal(CivilSecond(2000)).has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat("cron \"", View(expression), "\": no month of field 5 (month) has a day of ",
                     "field 4 (day of month): it would never happen"));
  }
  if (!absl::LoadTimeZone(View(zone), &fields->zone)) {
    return absl::InvalidArgumentError(absl::StrCat("cron \"", View(expression),
                                                   "\": there is no time zone \"", View(zone),
                                                   "\"; ", AdviceForZone(zone)));
  }
  return CronSchedule(std::move(fields));
}

WallTime CronSchedule::Next(WallTime after) const {
  // Local times are whole seconds: a fraction belongs to the second that it began in.
  const absl::Time from = absl::FromUnixSeconds(
      std::chrono::floor<std::chrono::seconds>(after).time_since_epoch().count());
  const absl::Time next =
      fields_->every_hour() ? fields_->NextOfEveryHour(from) : fields_->NextOfFixedHours(from);
  return absl::ToChronoTime(next);  // the infinite future becomes WallTime::max()
}

const std::string& CronSchedule::expression() const { return fields_->expression; }
const std::string& CronSchedule::zone() const { return fields_->zone_name; }

Status internal::CheckCronSteps(std::string_view expression) {
  const std::vector<std::string> parts = absl::StrSplit(View(expression), ' ', absl::SkipEmpty());
  if (parts.size() != kFieldCount) return absl::OkStatus();
  for (int i = 0; i < kFieldCount; ++i) {
    const std::string& field = parts[static_cast<size_t>(i)];
    const int values = i == kWeekday ? 7 : kRules[i].max - kRules[i].min + 1;
    const std::vector<std::string> items = absl::StrSplit(field, ',');
    for (const std::string_view item : items) {
      const size_t slash = item.find('/');
      if (slash == std::string_view::npos) continue;
      if (ParseNumber(item.substr(slash + 1)).value_or(0) <= values) continue;
      return FieldError(expression, i, field,
                        absl::StrCat("a step counts within its field, so it is at most ", values,
                                     "; for a longer period, use Every()"));
    }
  }
  return absl::OkStatus();
}

Status internal::CheckCronDays(std::string_view expression) {
  const std::vector<std::string> parts = absl::StrSplit(View(expression), ' ', absl::SkipEmpty());
  if (parts.size() != kFieldCount) return absl::OkStatus();
  if (parts[kDay] == "?" && HasNumericValue(parts[kWeekday])) {
    return FieldError(
        expression, kWeekday, parts[kWeekday],
        "1 is Monday here, but Sunday in Quartz; beside ?, write names such as MON-FRI");
  }
  if (IsAnyDay(parts[kDay]) || IsAnyDay(parts[kWeekday])) return absl::OkStatus();
  for (const FieldIndex i : {kDay, kWeekday}) {
    if (!parts[i].starts_with('*')) continue;
    return FieldError(
        expression, i, parts[i],
        absl::StrCat("a day has to match both day fields in crontab, but only one here; "
                     "write a plain * to ignore this field, or ",
                     kRules[i].min, "-", kRules[i].max, parts[i].substr(1),
                     " if one match is enough"));
  }
  return absl::OkStatus();
}

}  // namespace quern
