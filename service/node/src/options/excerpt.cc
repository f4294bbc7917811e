#include "options/excerpt.h"

#include <algorithm>

#include <absl/strings/ascii.h>

#include "options/config_limits.h"
#include "options/shown_text.h"
#include "options/values.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

constexpr size_t kNotFound = std::string_view::npos;

bool BeginsCharacter(char byte) { return (byte & 0xC0) != 0x80; }

size_t Characters(std::string_view text) { return std::ranges::count_if(text, BeginsCharacter); }

// Returns the offset of a column, or the size of the line if that is shorter.
size_t OffsetOf(std::string_view line, size_t column) {
  for (size_t offset = 0; offset < line.size(); ++offset) {
    if (BeginsCharacter(line[offset]) && --column == 0) return offset;
  }
  return line.size();
}

std::string_view LineOf(std::string_view text, size_t line) {
  for (; line > 1; --line) {
    const size_t end = text.find('\n');
    if (end == kNotFound) return {};
    text.remove_prefix(end + 1);
  }
  return text.substr(0, text.find('\n'));
}

// Draws a line that is given as the parts before and from the caret.
std::string Draw(size_t line, std::string before, std::string from) {
  constexpr size_t kHalf = kShownCharactersMax / 2;
  for (std::string* part : {&before, &from}) {
    std::ranges::replace(*part, '\t', ' ');
    *part = Printable(*part);
  }
  if (Characters(before) > kHalf) {
    before = ".." + before.substr(OffsetOf(before, Characters(before) - kHalf + 1));
  }
  if (Characters(from) > kHalf) from = from.substr(0, OffsetOf(from, kHalf + 1)) + "..";
  const std::string number = "  " + std::to_string(line);
  return "\n" + number + " | " + before + from + "\n" + std::string(number.size(), ' ') + " | " +
         std::string(Characters(before), ' ') + "^";
}

// Returns the line up to `column`, without the values of an inline table that precede the key.
std::string LineBefore(std::string_view text, const TomlEntry& entry, size_t column) {
  const std::string_view line = LineOf(text, entry.key_begin.line);
  const size_t key = OffsetOf(line, entry.key_begin.column);
  const size_t end = std::max(OffsetOf(line, column), key);
  const size_t brace = line.substr(0, key).find('{');
  if (brace == kNotFound || line.substr(0, key).find(',') == kNotFound) {
    return std::string(line.substr(0, end));
  }
  return std::string(line.substr(0, brace)) + "{ .., " + std::string(line.substr(key, end - key));
}

// Returns the length of the name with which a line begins, with the blanks and brackets before it.
size_t NameLength(std::string_view line) {
  size_t end = std::min(line.find_first_not_of(" \t["), line.size());
  const auto in_name = [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '.' || c == '-';
  };
  while (end < line.size() && in_name(line[end])) ++end;
  return end;
}

// Keeps only the punctuation that TOML gives a meaning.
std::string Mask(std::string_view text) {
  std::string masked;
  for (const char byte : text) {
    if (!BeginsCharacter(byte)) continue;
    masked += std::string_view(" \t=\"'[]{},").find(byte) == kNotFound ? '*' : byte;
  }
  return masked;
}

// Returns true for a line that begins with the name of a setting, or is the header of a table.
bool IsKnownLine(std::string_view text, size_t line_number) {
  const std::string_view line = LineOf(text, line_number);
  std::string_view name = line.substr(0, NameLength(line));
  name.remove_prefix(std::min(name.find_first_not_of(" \t["), name.size()));
  if (name.empty() || line.find('{') != kNotFound) return false;
  if (TrimSpace(line).starts_with('[') && line.find_first_of("=\"'") == kNotFound) return true;
  const std::string plain = PlainName(name);
  const std::string_view key = std::string_view(plain).substr(plain.starts_with("quern_") ? 6 : 0);
  return std::ranges::any_of(AllSettings(), [key](const Setting& setting) {
    return PlainName(setting.key) == key || setting.key.substr(setting.key.find('.') + 1) == key;
  });
}

}  // namespace

std::string ExcerptOfValue(std::string_view text, const TomlEntry& entry) {
  if (entry.type == TomlEntry::Type::kOther) return ExcerptOfKey(text, entry);
  const std::string_view line = LineOf(text, entry.value_begin.line);
  const size_t begin = OffsetOf(line, entry.value_begin.column);
  const bool ends_here = entry.value_end.line == entry.value_begin.line;
  const size_t end = ends_here ? OffsetOf(line, entry.value_end.column) : begin + 1;
  return Draw(entry.value_begin.line, LineBefore(text, entry, entry.value_begin.column),
              support::HideSecrets(line.substr(begin, end - begin)) + (ends_here ? "" : ".."));
}

std::string_view ValueAsWritten(std::string_view text, const TomlEntry& entry) {
  const std::string_view line = LineOf(text, entry.value_begin.line);
  const size_t begin = OffsetOf(line, entry.value_begin.column);
  return line.substr(begin, OffsetOf(line, entry.value_end.column) - begin);
}

std::string ExcerptOfKey(std::string_view text, const TomlEntry& entry) {
  const std::string_view line = LineOf(text, entry.key_begin.line);
  const std::string_view from = line.substr(OffsetOf(line, entry.key_begin.column));
  const size_t end = from.find_first_of("=#");
  return Draw(
      entry.key_begin.line, LineBefore(text, entry, entry.key_begin.column),
      std::string(from.substr(0, end)) + (end != kNotFound && from[end] == '=' ? "= .." : ""));
}

std::string ExcerptOfError(std::string_view text, TextPlace place) {
  std::string line(LineOf(text, place.line));
  line.resize(std::min(line.find('#', OffsetOf(line, place.column) + 1), line.size()));
  if (!IsKnownLine(text, place.line)) {
    line = Mask(line);
  } else if (const std::string_view whole = LineOf(text, place.line);
             whole.find("://") != kNotFound || whole.find_first_of("@?") != kNotFound) {
    // The URL may be cut anywhere, so all of it is masked.
    const size_t scheme = line.find("://");
    const size_t begin = scheme < line.find('@') ? scheme + 3 : NameLength(line);
    line = line.substr(0, begin) + Mask(line.substr(begin));
  }
  const size_t caret = OffsetOf(line, place.column);
  return Draw(place.line, line.substr(0, caret), line.substr(caret));
}

}  // namespace quern::internal
