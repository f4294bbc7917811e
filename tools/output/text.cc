#include "tools/output/text.h"

#include <locale.h>
#include <wchar.h>

#include <algorithm>
#include <cmath>
#include <cstdint>

#include <absl/strings/ascii.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_replace.h>

#include "quern/runtime/internal/utf8.h"

namespace quern::tools {
namespace {

// One code point, or one byte that is not UTF-8.
struct Character {
  uint32_t code = 0;
  size_t bytes = 1;
  bool valid = true;
};

Character FirstOf(std::string_view text) {
  const auto lead = static_cast<uint8_t>(text.front());
  if (lead < 0x80) return {lead};
  const size_t bytes = quern::internal::Utf8Length(text);
  if (bytes == 0) return {lead, 1, false};
  uint32_t code = lead & (0x7fu >> bytes);
  for (const char byte : text.substr(1, bytes - 1)) code = (code << 6) | (byte & 0x3f);
  return {code, bytes};
}

// Returns true for C0, DEL, C1, the separators of lines and paragraphs, and Unicode's Bidi_Control.
bool IsControl(uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) || code == 0x61c || code == 0x200e ||
         code == 0x200f || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

std::string Escape(Character c) {
  if (c.code == '\n') return "\\n";
  if (c.code == '\r') return "\\r";
  if (c.code == '\t') return "\\t";
  return c.bytes == 1 ? absl::StrFormat("\\x%02x", c.code) : absl::StrFormat("\\u%04x", c.code);
}

template <typename Replace>
std::string ReplaceControls(std::string_view text, Replace replace) {
  std::string result;
  while (!text.empty()) {
    const Character c = FirstOf(text);
    if (c.valid && !IsControl(c.code)) {
      result += text.substr(0, c.bytes);
    } else {
      result += replace(c);
    }
    text.remove_prefix(c.bytes);
  }
  return result;
}

size_t WidthOf(Character c) {
  if (c.code < 0x300) return 1;
  static const locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (utf8 == nullptr) return 1;
  const locale_t before = uselocale(utf8);
  const int width = wcwidth(static_cast<wchar_t>(c.code));
  uselocale(before);
  return width < 0 ? 1 : static_cast<size_t>(width);
}

// Returns the length of the longest beginning of `text` that fits; at least one character.
size_t BytesThatFit(std::string_view text, size_t columns) {
  size_t bytes = 0;
  for (size_t used = 0; bytes < text.size();) {
    const Character c = FirstOf(text.substr(bytes));
    used += WidthOf(c);
    if (used > columns && bytes > 0) break;
    bytes += c.bytes;
  }
  return bytes;
}

}  // namespace

std::string Printable(std::string_view text) { return ReplaceControls(text, Escape); }

std::string PrintableLines(std::string_view text) {
  return ReplaceControls(text, [](Character c) { return c.code == '\n' ? "\n" : Escape(c); });
}

std::string PrintableJson(std::string_view json) {
  return ReplaceControls(json, [](Character c) -> std::string {
    // JSON has these three only between its tokens.
    if (c.code == '\n') return "\n";
    if (c.code == '\r' || c.code == '\t') return " ";
    return absl::StrFormat("\\u%04x", c.valid ? c.code : 0xfffd);
  });
}

std::string IndentedJson(std::string_view json) {
  std::string text;
  size_t depth = 0;
  const auto new_line = [&] { text.append("\n").append(2 * depth, ' '); };
  bool in_string = false;
  for (size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    const std::string_view two = json.substr(i, 2);
    if (in_string ? c == '\\' : two == "{}" || two == "[]") {
      text += two;
      ++i;
      continue;
    }
    in_string ^= c == '"';
    if (!in_string && (c == '}' || c == ']') && depth > 0) {
      --depth;
      new_line();
    }
    text += c;
    if (in_string) continue;
    if (c == '{' || c == '[') ++depth;
    if (c == '{' || c == '[' || c == ',') new_line();
    if (c == ':') text += ' ';
  }
  return text;
}

size_t ColumnsOf(std::string_view text) {
  size_t columns = 0;
  while (!text.empty()) {
    const Character c = FirstOf(text);
    columns += WidthOf(c);
    text.remove_prefix(c.bytes);
  }
  return columns;
}

std::vector<std::string> Wrap(std::string_view text, size_t columns) {
  std::vector<std::string> lines;
  do {
    const size_t fit = columns == 0 ? text.size() : BytesThatFit(text, columns);
    const size_t space = fit == text.size() ? std::string_view::npos : text.rfind(' ', fit);
    const bool at_space = space != std::string_view::npos && space > 0;
    lines.emplace_back(text.substr(0, at_space ? space : fit));
    text.remove_prefix(at_space ? space + 1 : fit);
  } while (!text.empty());
  return lines;
}

std::string Paragraph(std::string_view lead, std::string_view text, size_t columns) {
  const size_t indent = ColumnsOf(lead);
  std::string result;
  for (const std::string& line : Wrap(text, columns > indent ? columns - indent : 0)) {
    result += (result.empty() ? std::string(lead) : std::string(indent, ' ')) + line + "\n";
  }
  return result;
}

std::string ShellWord(std::string_view word) {
  const std::string text(word);
  const bool plain = !text.empty() && std::ranges::all_of(text, [](char c) {
    return absl::ascii_isalnum(c) || std::string_view("_-+./:@,").find(c) != std::string_view::npos;
  });
  return plain ? text : "'" + absl::StrReplaceAll(text, {{"'", "'\\''"}}) + "'";
}

std::string CountText(double count) { return absl::StrFormat("%.0f", count); }

std::string CountText(double count, std::string_view noun) {
  return CountText(count) + " " + std::string(noun) + (count == 1 ? "" : "s");
}

std::string MillisText(double milliseconds) {
  if (milliseconds <= 0) return "0ms";
  if (milliseconds < 0.1) return absl::StrFormat("%.3gus", milliseconds * 1000);
  if (milliseconds < 10) return absl::StrFormat("%.2gms", milliseconds);
  if (milliseconds < 999.5) return absl::StrFormat("%.0fms", milliseconds);
  if (milliseconds < 59'950) return absl::StrFormat("%.1fs", milliseconds / 1000);
  const auto seconds = std::llround(std::min(milliseconds, 1e15) / 1000);
  if (seconds < 3600) return absl::StrFormat("%dm%02ds", seconds / 60, seconds % 60);
  if (seconds < 86'400) return absl::StrFormat("%dh%02dm", seconds / 3600, seconds / 60 % 60);
  return absl::StrFormat("%dd%02dh", seconds / 86'400, seconds / 3600 % 24);
}

std::string BytesText(double bytes) {
  if (bytes < 1 << 10) return absl::StrFormat("%.0fB", bytes);
  if (bytes < 1 << 20) return absl::StrFormat("%.1fKiB", bytes / (1 << 10));
  if (bytes < 1 << 30) return absl::StrFormat("%.1fMiB", bytes / (1 << 20));
  return absl::StrFormat("%.1fGiB", bytes / (1 << 30));
}

}  // namespace quern::tools
