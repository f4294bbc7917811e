#include "quern/support/url.h"

#include <algorithm>
#include <array>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include "quern/support/whole_number.h"

namespace quern::support {
namespace {

constexpr size_t kNone = std::string_view::npos;

// Returns the byte of the %XX at `at`.
std::optional<uint8_t> EscapeAt(std::string_view text, size_t at) {
  if (text[at] != '%' || at + 2 >= text.size()) return std::nullopt;
  return WholeNumber<uint8_t>(text.substr(at + 1, 2), 16);
}

// Removes and returns the end of `text`, from the first `mark` on.
std::string_view CutFrom(char mark, std::string_view& text) {
  const std::string_view end = text.substr(std::min(text.find(mark), text.size()));
  text.remove_suffix(end.size());
  return end;
}

// Like ConsumeScheme(), but removes the blanks and quotes in front as well.
std::string ConsumeQuotedScheme(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\"'"), text.size()));
  return ConsumeScheme(text);
}

// Returns the length of the first URL, whose scheme was removed, with its comma. A password may have
// commas and '@' in any order, so a comma ends a URL only before a scheme that lists use, or before
// the same credentials.
size_t UrlLength(std::string_view urls) {
  constexpr std::array kOfLists{"nats", "tls", "etcd", "etcds", "http", "https"};
  for (size_t comma = urls.find(','); comma != kNone; comma = urls.find(',', comma + 1)) {
    std::string_view rest = urls.substr(comma + 1);
    if (std::ranges::count(kOfLists, ConsumeQuotedScheme(rest)) > 0) return comma + 1;
    const size_t at = urls.rfind('@', comma);
    if (at != kNone && rest.starts_with(urls.substr(0, at + 1))) return comma + 1;
  }
  return urls.size();
}

std::string ReplaceSecrets(std::string_view urls, bool mark) {
  std::string shown;
  while (!urls.empty()) {
    const std::string_view whole = urls;
    ConsumeQuotedScheme(urls);
    shown += whole.substr(0, whole.size() - urls.size());
    std::string_view url = urls.substr(0, UrlLength(urls));
    urls.remove_prefix(url.size());
    const size_t query = url.find('?');
    if (const size_t at = url.rfind('@'); at != kNone) {
      if (mark) shown += "***@";
      // An '@' behind a path and a '?' may be part of the query, so the rest is no host.
      if (url.find('/') < query && query < at) return shown;
      url.remove_prefix(at + 1);
    }
    shown += url.substr(0, url.find('?'));
    if (url.find('?') != kNone) return mark ? shown + "?***" : shown;
  }
  return shown;
}

}  // namespace

Url Url::Split(std::string_view text, Password password) {
  Url url;
  url.scheme = ConsumeScheme(text);
  const size_t end = password == Password::kAnyText ? kNone : text.find_first_of("/?#");
  if (const size_t at = text.rfind('@', end); at != kNone) {
    url.credentials = text.substr(0, at);
    text.remove_prefix(at + 1);
  }
  CutFrom('#', text);
  url.query = CutFrom('?', text);
  url.path = CutFrom('/', text);
  if (const size_t colon = text.find_last_of(":]"); colon != kNone && text[colon] == ':') {
    url.port = text.substr(colon + 1);
    text = text.substr(0, colon);
  }
  url.bracketed = text.starts_with('[') && text.ends_with(']');
  url.host = url.bracketed ? text.substr(1, text.size() - 2) : text;
  return url;
}

std::optional<uint16_t> Url::PortOr(uint16_t absent) const {
  return port ? WholeNumber<uint16_t>(*port, 10) : absent;
}

std::string Url::ToString() const {
  return (scheme.empty() ? "" : scheme + "://") + WrittenHost() + (port ? ":" + *port : "") + path;
}

std::string ConsumeScheme(std::string_view& text) {
  const auto in_scheme = [](char c) {
    return absl::ascii_isalnum(c) || c == '+' || c == '-' || c == '.';
  };
  const std::string scheme(text.begin(), std::ranges::find_if_not(text, in_scheme));
  if (scheme.empty() || !text.substr(scheme.size()).starts_with("://")) return "";
  text.remove_prefix(scheme.size() + 3);
  return absl::AsciiStrToLower(scheme);
}

std::vector<std::string> SplitUrlList(std::string_view urls) {
  std::vector<std::string> entries =
      absl::StrSplit(absl::string_view(urls.data(), urls.size()), ',', absl::SkipWhitespace());
  for (std::string& entry : entries) absl::StripAsciiWhitespace(&entry);
  return entries;
}

std::string HideSecrets(std::string_view urls) { return ReplaceSecrets(urls, true); }
std::string RemoveSecrets(std::string_view urls) { return ReplaceSecrets(urls, false); }

std::string PercentDecoded(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    const std::optional<uint8_t> byte = EscapeAt(text, i);
    bytes += byte ? static_cast<char>(*byte) : text[i];
    if (byte) i += 2;
  }
  return bytes;
}

bool HasValidEscapes(std::string_view text) {
  for (size_t at = text.find('%'); at != kNone; at = text.find('%', at + 1)) {
    if (!EscapeAt(text, at)) return false;
  }
  return true;
}

bool IsUnreserved(char c) {
  return absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~';
}

std::string PercentEncoded(std::string_view text, bool (*is_plain)(char)) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c != '%' && is_plain(c)) {
      encoded += c;
    } else {
      encoded += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return encoded;
}

}  // namespace quern::support
