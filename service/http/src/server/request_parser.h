// Reads one HTTP/1.1 request into an HttpRequest, whose memory it reuses. The bytes are not trusted. Owner only.

#ifndef QUERN_HTTP_SRC_SERVER_REQUEST_PARSER_H_
#define QUERN_HTTP_SRC_SERVER_REQUEST_PARSER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <boost/beast/http/basic_parser.hpp>

#include "server/http.h"

namespace quern::http {

class RequestParser final : private boost::beast::http::basic_parser<true> {
 public:
  struct Refusal {
    unsigned status;
    std::string why;
  };

  // Both must outlive it.
  RequestParser(const HttpServerOptions& options, HttpRequest& request);

  // Takes what it can from the front of `bytes`.
  std::optional<Refusal> Parse(std::string& bytes);

  using basic_parser::is_done;
  bool is_head() const { return is_head_; }
  bool keeps_alive() const { return is_http11_ && keep_alive(); }
  // Returns true if the client waits for the status 100 (RFC 9110, 10.1.1).
  bool awaits_continue() const { return expects_continue_ && is_header_done(); }

 private:
  using Text = boost::beast::string_view;
  using Error = boost::beast::error_code;

  // NOLINTBEGIN(readability-identifier-naming)
  void on_request_impl(boost::beast::http::verb verb, Text method, Text target, int version,
                       Error& error) override;
  void on_field_impl(boost::beast::http::field field, Text name, Text value, Error& error) override;
  void on_header_impl(Error& error) override;
  size_t on_body_impl(Text body, Error& error) override;
  size_t on_chunk_body_impl(uint64_t /*rest*/, Text body, Error& error) override {
    return on_body_impl(body, error);
  }
  void on_response_impl(int /*status*/, Text /*reason*/, int /*version*/,
                        Error& /*error*/) override {}
  void on_body_init_impl(const boost::optional<uint64_t>& /*length*/, Error& /*error*/) override {}
  void on_chunk_header_impl(uint64_t /*size*/, Text /*extensions*/, Error& /*error*/) override {}
  void on_finish_impl(Error& /*error*/) override {}
  // NOLINTEND(readability-identifier-naming)

  Refusal RefusalOf(const Error& error) const;

  const HttpServerOptions& options_;
  HttpRequest& request_;
  const char* mistake_ = nullptr;  // that Beast would accept
  size_t header_bytes_ = 0;
  size_t other_headers_ = 0;
  int hosts_ = 0;
  bool is_head_ = false;
  bool is_http11_ = false;
  bool expects_continue_ = false;
  bool has_header_ended_ = false;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_REQUEST_PARSER_H_
