// Reads times, delays and airport codes as people, programs and spreadsheets write them.

#ifndef QUERN_SAMPLES_FLIGHTS_CELLS_H_
#define QUERN_SAMPLES_FLIGHTS_CELLS_H_

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>
#include <absl/time/time.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace flights {

// Returns `cell` in capitals, without blanks around it, and with ASCII in place of typographic
// spaces and minus signs. The functions below expect that form.
inline std::string Normalize(std::string_view cell) {
  std::string text(cell);
  if (!std::ranges::all_of(text, absl::ascii_isascii)) {
    absl::StrReplaceAll({{"\u00A0", " "}, {"\u202F", " "}, {"\u2212", "-"}, {"\u2013", "-"}},
                        &text);
  }
  absl::StripAsciiWhitespace(&text);
  absl::AsciiStrToUpper(&text);
  return text;
}

// Returns true for three or four capitals or digits.
inline bool IsAirportCode(const std::string& text) {
  return (text.size() == 3 || text.size() == 4) && std::ranges::all_of(text, absl::ascii_isalnum);
}

// Reads 13, +13, -13, 13-, (13), 13.0, 13,0, 1.3E+01, 1 300 or 13 MIN. Returns nothing for any other
// text, such as a fraction.
inline std::optional<int32_t> ReadMinutes(std::string text) {
  if (int32_t minutes = 0; absl::SimpleAtoi(text, &minutes)) return minutes;

  if (text.ends_with("MIN")) text.resize(text.size() - 3);
  absl::StripAsciiWhitespace(&text);
  if (text.starts_with('(') && text.ends_with(')')) text = "-" + text.substr(1, text.size() - 2);
  if (text.ends_with('-')) text = "-" + text.substr(0, text.size() - 1);
  if (text.size() > 4 && text[text.size() - 4] == ' ') text.erase(text.size() - 4, 1);
  std::ranges::replace(text, ',', '.');
  double number = 0;
  const bool is_whole = absl::SimpleAtod(text, &number) && number == std::trunc(number);
  if (!is_whole || std::abs(number) > INT32_MAX) return std::nullopt;
  return static_cast<int32_t>(number);
}

// Returns true for 1.234 or 1,234, whose mark may separate thousands or decimals.
inline bool IsAmbiguousNumber(const std::string& text) {
  constexpr char kDigits[] = "0123456789";
  const size_t first = text.find_first_of(kDigits);
  const size_t mark = text.find_first_of(".,");
  if (mark == text.npos || first >= mark || mark - first > 3 || text[first] == '0') return false;
  const size_t end = std::min(text.find_first_not_of(kDigits, mark + 1), text.size());
  return end - mark == 4 && !text.contains('E');
}

// Returns true for 01/02/2001, whose day and month may be swapped.
inline bool IsAmbiguousDate(const std::string& text) {
  if (text.find_first_of("/-") > 2) return false;
  int first = 0, second = 0;
  return std::sscanf(text.c_str(), "%2d%*[/-]%2d", &first, &second) == 2 && first != second &&
         first <= 12 && second <= 12;
}

// The parts of the formats of absl::ParseTime. A space matches any number of spaces, or none.
inline constexpr const char* kDates[] = {
    "%E4Y-%m-%d%ET", "%E4Y-%m-%d ", "%E4Y/%m/%d ",  "%E4Y.%m.%d ",  "%d.%m.%Y ",
    "%m/%d/%Y ",     "%d/%m/%Y ",   "%m-%d-%Y ",    "%d-%m-%Y ",    "%d-%b-%Y ",
    "%d %b %Y ",     "%b %d %Y ",   "%a %d %b %Y ", "%a %b %d %Y ", ""};
inline constexpr const char* kTimes[] = {"%H:%M", "%H:%M:%E*S", "%I:%M %p", "%I:%M:%S %p"};
inline constexpr const char* kOtherFormats[] = {"%E4Y%m%d%ET%H%M", "%E4Y%m%d%ET%H%M%S",
                                                "%d.%m.%Y %H.%M"};
inline constexpr const char* kZones[] = {" %Ez", "", " UTC", " GMT"};

// Reads the times that are written as one number. Their number of digits tells them apart.
inline std::optional<int32_t> HourOfNumber(std::string text) {
  std::ranges::replace(text, ',', '.');
  double number = 0;
  if (text.find_first_not_of(".0123456789") != text.npos || !absl::SimpleAtod(text, &number)) {
    return std::nullopt;
  }
  const bool is_whole = !text.contains('.');
  if (is_whole && (text.size() == 3 || text.size() == 4) && number < 2400 && text.end()[-2] < '6') {
    return static_cast<int32_t>(number) / 100;  // HHMM, from which a spreadsheet drops the zero
  }
  if (is_whole && text.size() >= 9 && text[0] != '0' && number < 1.9e9) {  // others may be dates
    return static_cast<int32_t>(std::llround(number) / 3600 % 24);         // seconds since 1970
  }
  if (text.find('.') == 5) {
    return static_cast<int32_t>(std::llround(number * 86400) / 3600 % 24);  // a spreadsheet's days
  }
  return std::nullopt;
}

// Reads the hour of a point in time; in UTC if the text has an offset. Owner only.
class HourReader {
 public:
  HourReader() {
    for (const std::string zone : kZones) {
      for (const std::string date : kDates) {
        for (const char* time : kTimes) formats_.push_back(date + time + zone);
      }
      for (const char* format : kOtherFormats) formats_.push_back(format + zone);
    }
  }

  // Returns 0 to 23, or nothing if the text is no valid time or only a date.
  std::optional<int32_t> Read(const std::string& text) {
    if (text == last_text_) return last_hour_;  // this is common, because files are sorted by time
    last_text_ = text;
    last_hour_ = HourOfNumber(text);
    const std::string without_commas = absl::StrReplaceAll(text, {{", ", " "}});
    for (size_t i = 0; !last_hour_ && i < formats_.size(); ++i) {
      absl::Time time;
      if (!absl::ParseTime(formats_[i], without_commas, &time, nullptr)) continue;
      formats_[i].swap(formats_.front());  // the next row is likely to have the same format
      last_hour_ = absl::ToCivilHour(time, absl::UTCTimeZone()).hour();
    }
    return last_hour_;
  }

 private:
  std::vector<std::string> formats_;
  std::string last_text_;
  std::optional<int32_t> last_hour_;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_CELLS_H_
