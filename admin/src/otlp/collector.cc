#include "otlp/collector.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

namespace quern::admin::otlp {
namespace {

constexpr char kTracesPath[] = "/v1/traces";
constexpr uint16_t kOtlpHttpPort = 4318;

// The URL is not quoted, because it may hold a secret.
Status BadEndpoint(absl::string_view why) {
  return absl::InvalidArgumentError(
      absl::StrCat("endpoint: ", why, "; write a URL such as http://localhost:4318"));
}

// Takes HOST, HOST:PORT or [ADDRESS]:PORT. `collector.port` has the default.
Status SetAuthority(absl::string_view authority, Collector& collector) {
  if (absl::StrContains(authority, '@')) {
    return BadEndpoint("the URL has a user or password, which belongs in the file of headers");
  }
  const bool bracketed = absl::StartsWith(authority, "[");
  const size_t end = authority.find(bracketed ? ']' : ':');
  if (bracketed && end == authority.npos) return BadEndpoint("the URL has a [ without its ]");
  const absl::string_view host = authority.substr(0, bracketed ? end + 1 : end);
  collector.host = std::string(bracketed ? host.substr(1, host.size() - 2) : host);
  if (collector.host.empty()) return BadEndpoint("the URL has no host");
  if (absl::string_view rest = authority.substr(host.size()); !rest.empty()) {
    uint32_t port = 0;
    if (!absl::ConsumePrefix(&rest, ":") || !absl::SimpleAtoi(rest, &port) || port == 0 ||
        port > UINT16_MAX) {
      return BadEndpoint("the port must be a number from 1 to 65535");
    }
    collector.port = static_cast<uint16_t>(port);
  }
  collector.authority = std::string(host);
  if (collector.port != (collector.tls ? 443 : 80)) {
    absl::StrAppend(&collector.authority, ":", collector.port);
  }
  return absl::OkStatus();
}

std::string TargetOf(absl::string_view rest, bool exact) {
  rest = rest.substr(0, rest.find('#'));
  absl::string_view path = rest.substr(0, rest.find('?'));
  const absl::string_view query = rest.substr(path.size());
  if (exact) return absl::StrCat(path.empty() ? "/" : path, query);
  while (absl::EndsWith(path, "/")) path.remove_suffix(1);
  absl::ConsumeSuffix(&path, kTracesPath);
  return absl::StrCat(path, kTracesPath, query);
}

Status SetEndpoint(const OtlpOptions& options, Collector& collector) {
  absl::string_view url = absl::StripAsciiWhitespace(options.endpoint);
  if (url.size() > otlp_limits::kUrlBytesMax) {
    return BadEndpoint(absl::StrCat("the URL has over ", otlp_limits::kUrlBytesMax, " bytes"));
  }
  if (!std::ranges::all_of(url, absl::ascii_isgraph)) {
    return BadEndpoint("the URL has a space or a character outside of ASCII");
  }
  collector.port = kOtlpHttpPort;
  if (const size_t end = url.find("://"); end != url.npos) {
    collector.tls = absl::EqualsIgnoreCase(url.substr(0, end), "https");
    if (!collector.tls && !absl::EqualsIgnoreCase(url.substr(0, end), "http")) {
      return BadEndpoint("spans are sent by OTLP/HTTP, so the scheme must be http or https");
    }
    collector.port = collector.tls ? 443 : 80;
    url.remove_prefix(end + 3);
  }
  const absl::string_view authority = url.substr(0, url.find_first_of("/?#"));
  collector.target = TargetOf(url.substr(authority.size()), options.exact_endpoint);
  return SetAuthority(authority, collector);
}

// Returns what is wrong with the header, or "" if it was added.
std::string AddHeader(absl::string_view name, absl::string_view value, Collector& collector) {
  const std::string lower = absl::AsciiStrToLower(absl::StripAsciiWhitespace(name));
  value = absl::StripAsciiWhitespace(value);
  const auto in_token = [](char c) {  // RFC 9110, 5.6.2
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           absl::StrContains("!#$%&'*+-.^_`|~", c);
  };
  if (lower.empty() || !std::ranges::all_of(lower, in_token) || value.empty() ||
      std::ranges::any_of(value, absl::ascii_iscntrl)) {
    return "is not a header such as \"Authorization: Bearer TOKEN\"";
  }
  if (lower.size() + value.size() > otlp_limits::kHeadersFileBytesMax) {  // Beast throws at 64 KiB
    return absl::StrCat("has over ", otlp_limits::kHeadersFileBytesMax, " bytes");
  }
  for (const char* own :
       {"connection", "content-encoding", "content-length", "content-type", "transfer-encoding"}) {
    if (lower == own) return absl::StrCat("sets ", own, ", which the exporter decides");
  }
  collector.headers[lower] = std::string(value);
  return "";
}

StatusOr<std::string> ReadHeadersFile(const std::string& path) {
  const auto close = [](FILE* open) { std::fclose(open); };
  const std::unique_ptr<FILE, decltype(close)> file(std::fopen(path.c_str(), "re"));
  std::string text(otlp_limits::kHeadersFileBytesMax + 1, '\0');
  if (file != nullptr) text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  if (file == nullptr || std::ferror(file.get()) != 0) {
    const std::string why = std::generic_category().message(errno);
    return absl::InvalidArgumentError(absl::StrCat("headers_file: cannot read ", path, ": ", why));
  }
  if (text.size() <= otlp_limits::kHeadersFileBytesMax) return text;
  return absl::InvalidArgumentError(absl::StrCat("headers_file: ", path, " has over ",
                                                 otlp_limits::kHeadersFileBytesMax, " bytes"));
}

// Accepts "name=value" as well, which is how vendors show their keys.
Status AddHeadersOfFile(const std::string& path, Collector& collector) {
  const StatusOr<std::string> text = ReadHeadersFile(path);
  if (!text.ok()) return text.status();
  int number = 0;
  for (absl::string_view line : absl::StrSplit(absl::StripPrefix(*text, "\xEF\xBB\xBF"), '\n')) {
    ++number;
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line.front() == '#') continue;
    const size_t end = line.find_first_of(":=");
    const std::string wrong =
        AddHeader(line.substr(0, end), end == line.npos ? "" : line.substr(end + 1), collector);
    if (wrong.empty()) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("headers_file: line ", number, " of ", path, " ", wrong));
  }
  return absl::OkStatus();
}

}  // namespace

StatusOr<Collector> Collector::Of(const OtlpOptions& options) {
  Collector collector;
  collector.ca_file = options.ca_file;
  if (Status valid = SetEndpoint(options, collector); !valid.ok()) return valid;
  int number = 0;
  for (const auto& [name, value] : options.headers) {
    ++number;
    const std::string wrong = AddHeader(name, value, collector);
    if (wrong.empty()) continue;
    return absl::InvalidArgumentError(absl::StrCat("headers: entry ", number, " ", wrong));
  }
  if (options.headers_file.empty()) return collector;
  if (Status read = AddHeadersOfFile(options.headers_file, collector); !read.ok()) return read;
  return collector;
}

std::string Collector::Url() const {
  return absl::StrCat(tls ? "https://" : "http://", authority, target.substr(0, target.find('?')));
}

}  // namespace quern::admin::otlp
