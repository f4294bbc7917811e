#include "otlp/collector.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include "quern/runtime/utf8_text.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"
#include "quern/version.h"

namespace quern::admin::otlp {
namespace {

constexpr char kTracesPath[] = "/v1/traces";
constexpr uint16_t kOtlpHttpPort = 4318;

// The URL is not quoted, because it may hold a secret.
Status BadEndpoint(absl::string_view why) {
  return absl::InvalidArgumentError(
      absl::StrCat("endpoint: ", why, "; write a URL such as http://localhost:4318"));
}

Status SetAuthority(const support::Url& url, Collector& collector) {
  if (url.credentials) {
    return BadEndpoint("the URL has a user or password, which belongs in the file of headers");
  }
  if (url.host.starts_with('[')) return BadEndpoint("the URL has a [ without its ]");
  if (url.host.empty()) return BadEndpoint("the URL has no host");
  const uint16_t usual = collector.http.tls ? 443 : 80;
  const uint16_t port = url.PortOr(url.scheme.empty() ? kOtlpHttpPort : usual).value_or(0);
  if (port == 0 || (!url.bracketed && absl::StrContains(url.host, ':'))) {
    return BadEndpoint("the port must be a number from 1 to 65535");
  }
  collector.http.host = url.host;
  collector.http.port = port;
  collector.authority = url.WrittenHost();
  if (port != usual) absl::StrAppend(&collector.authority, ":", port);
  return absl::OkStatus();
}

std::string TargetOf(const support::Url& url, bool exact) {
  absl::string_view path = url.path;
  if (exact) return absl::StrCat(path.empty() ? "/" : path, url.query);
  while (absl::EndsWith(path, "/")) path.remove_suffix(1);
  absl::ConsumeSuffix(&path, kTracesPath);
  return absl::StrCat(path, kTracesPath, url.query);
}

Status SetEndpoint(const OtlpOptions& options, Collector& collector) {
  const std::string text(absl::StripAsciiWhitespace(options.endpoint));
  if (text.size() > otlp_limits::kUrlBytesMax) {
    return BadEndpoint(absl::StrCat("the URL has over ", otlp_limits::kUrlBytesMax, " bytes"));
  }
  if (!std::ranges::all_of(text, absl::ascii_isgraph)) {
    return BadEndpoint("the URL has a space or a character outside of ASCII");
  }
  const support::Url url = support::Url::Split(text);
  collector.http.tls = url.scheme == "https";
  if (!collector.http.tls && url.scheme != "http" && !url.scheme.empty()) {
    return BadEndpoint("spans are sent by OTLP/HTTP, so the scheme must be http or https");
  }
  collector.target = TargetOf(url, options.exact_endpoint);
  return SetAuthority(url, collector);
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
  if (lower.size() + value.size() > otlp_limits::kHeadersFileBytesMax) {
    return absl::StrCat("has over ", otlp_limits::kHeadersFileBytesMax, " bytes");
  }
  for (const char* own :
       {"connection", "content-encoding", "content-length", "content-type", "transfer-encoding"}) {
    if (lower == own) return absl::StrCat("sets ", own, ", which the exporter decides");
  }
  collector.http.headers[lower] = std::string(value);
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
  const StatusOr<std::string> bytes = ReadHeadersFile(path);
  if (!bytes.ok()) return bytes.status();
  const StatusOr<std::string_view> text = Utf8Text(*bytes);
  if (!text.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("headers_file: ", path, ": ", text.status().message()));
  }
  int number = 0;
  for (absl::string_view line : absl::StrSplit(std::string(*text), '\n')) {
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

Status CheckClearText(const OtlpOptions& options, const Collector& collector) {
  const bool may_have_secrets = !options.headers.empty() || !options.headers_file.empty() ||
                                absl::StrContains(collector.target, '?');
  if (!may_have_secrets || collector.http.tls || options.allow_clear_text ||
      support::IsLoopbackHost(collector.http.host)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "endpoint: http would send its headers or its query to another machine in clear text: use "
      "https, or accept that with QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes "
      "(OtlpOptions::allow_clear_text)");
}

}  // namespace

StatusOr<Collector> Collector::Of(const OtlpOptions& options) {
  Collector collector;
  collector.http.body_bytes_max = otlp_limits::kAnswerBytesMax;
  collector.http.ca_file = options.ca_file;
  if (Status valid = SetEndpoint(options, collector); !valid.ok()) return valid;
  if (Status safe = CheckClearText(options, collector); !safe.ok()) return safe;
  collector.http.headers["host"] = collector.authority;
  collector.http.headers["user-agent"] = absl::StrCat(
      "Quern/", QUERN_VERSION_MAJOR, ".", QUERN_VERSION_MINOR, ".", QUERN_VERSION_PATCH);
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
  return absl::StrCat(http.tls ? "https://" : "http://", authority,
                      target.substr(0, target.find('?')));
}

}  // namespace quern::admin::otlp
