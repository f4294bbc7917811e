#include "server/request_parser.h"

#include <algorithm>
#include <string_view>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include "quern/http/limits.h"

namespace quern::http {
namespace {

namespace beast_http = boost::beast::http;

// Removes "http://HOST" from a target in absolute form, and returns HOST, which replaces the header
// Host (RFC 9112, 3.2.2).
std::string_view TakeAuthority(std::string_view& target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!boost::beast::iequals(target.substr(0, scheme.size()), scheme)) continue;
    const size_t end = std::min(target.find_first_of("/?", scheme.size()), target.size());
    const std::string_view authority = target.substr(scheme.size(), end - scheme.size());
    if (!authority.empty()) target.remove_prefix(end);
    return authority;
  }
  return {};
}

}  // namespace

RequestParser::RequestParser(const HttpServerOptions& options, HttpRequest& request)
    : options_(options), request_(request) {
  header_limit(kHttpHeaderBytesMax);
  body_limit(options.body_bytes_max);
  for (std::string* text : {&request.body, &request.host, &request.origin, &request.authorization,
                            &request.content_type, &request.upgrade}) {
    text->clear();
  }
}

std::optional<RequestParser::Refusal> RequestParser::Parse(std::string& bytes) {
  Error error;
  size_t parsed = 0;
  while (parsed < bytes.size() && !is_done() && !error) {
    const bool in_header = !is_header_done();
    const size_t more = put(boost::asio::buffer(bytes) + parsed, error);
    parsed += more;
    // Beast's own limit forgets the lines that an earlier call has parsed.
    if (in_header && (header_bytes_ += more) > kHttpHeaderBytesMax)
      error = beast_http::error::header_limit;
  }
  bytes.erase(0, parsed);
  if (error && error != beast_http::error::need_more) return RefusalOf(error);
  // Beast limits neither the extensions of a chunk nor trailers.
  if (!is_done() && bytes.size() > kHttpHeaderBytesMax)
    return RefusalOf(beast_http::error::header_limit);
  return std::nullopt;
}

RequestParser::Refusal RequestParser::RefusalOf(const Error& error) const {
  if (error == beast_http::error::header_limit)
    return {431, absl::StrCat("the headers exceed ", kHttpHeaderBytesMax, " bytes")};
  if (error == beast_http::error::body_limit)
    return {413, absl::StrCat("the body exceeds ", options_.body_bytes_max, " bytes")};
  return {400,
          "this is no HTTP/1.1 request: " + (mistake_ != nullptr ? mistake_ : error.message())};
}

void RequestParser::on_request_impl(beast_http::verb verb, Text method, Text whole_target,
                                    int version, Error& /*error*/) {
  is_head_ = verb == beast_http::verb::head;
  is_http11_ = version == 11;
  request_.method = is_head_ ? "GET" : std::string_view(method);
  std::string_view target = whole_target;
  if (!target.starts_with('/')) request_.host = TakeAuthority(target);
  const size_t question = std::min(target.find('?'), target.size());
  request_.path = question == 0 && !request_.host.empty() ? "/" : target.substr(0, question);
  request_.query = target.substr(std::min(question + 1, target.size()));
}

void RequestParser::on_field_impl(beast_http::field field, Text name, Text value,
                                  Error& /*error*/) {
  using enum beast_http::field;
  if (has_header_ended_ || field == content_length) return;  // a trailer must not pose as a header
  if (field == host && ++hosts_ > 1) mistake_ = "it has the header Host twice";
  // Beast takes a request with another coding for one without a body (RFC 9112, 6.3 demands 400).
  if (field == transfer_encoding && !boost::beast::iequals(value, "chunked"))
    mistake_ = "its Transfer-Encoding is not chunked";
  if (field == expect) expects_continue_ = boost::beast::iequals(value, "100-continue");
  std::string* const known = field == host            ? &request_.host
                             : field == origin        ? &request_.origin
                             : field == authorization ? &request_.authorization
                             : field == content_type  ? &request_.content_type
                             : field == upgrade       ? &request_.upgrade
                                                      : nullptr;
  if (known != nullptr) {
    if (known->empty()) known->assign(value.data(), value.size());
    return;
  }
  if (other_headers_ == request_.headers.size()) request_.headers.emplace_back();
  auto& header = request_.headers[other_headers_++];
  absl::AsciiStrToLower(&header.first.assign(name.data(), name.size()));
  header.second.assign(value.data(), value.size());
}

void RequestParser::on_header_impl(Error& error) {
  has_header_ended_ = true;
  request_.headers.resize(other_headers_);
  if (hosts_ == 0 && is_http11_ && options_.needs_host) mistake_ = "it lacks the header Host";
  if (mistake_ != nullptr) error = beast_http::error::bad_value;
}

size_t RequestParser::on_body_impl(Text body, Error& /*error*/) {
  request_.body.append(body.data(), body.size());
  return body.size();
}

}  // namespace quern::http
