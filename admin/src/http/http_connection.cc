#include "http/http_connection.h"

#include <algorithm>
#include <array>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>

#include "quern/admin/limits.h"

namespace quern::admin {
namespace {

namespace http = boost::beast::http;
using boost::system::error_code;

HttpResponse Refusal(const error_code& error) {
  if (error == http::error::header_limit) {
    return {.status = 431,
            .body = "the headers exceed " + std::to_string(kHeaderBytesMax) + " bytes\n"};
  }
  if (error == http::error::body_limit) {
    return {.status = 413,
            .body = "the body exceeds " + std::to_string(kBodyBytesMax) + " bytes\n"};
  }
  return {.status = 400, .body = "this is no HTTP/1.1 request: " + error.message() + "\n"};
}

// Removes "http://HOST" from a target in absolute form, and returns HOST, which replaces the header
// Host (RFC 9112, 3.2.2). Returns nothing for other forms.
std::optional<std::string> TakeAuthority(std::string& target) {
  for (const std::string scheme : {"http://", "https://"}) {
    if (!boost::beast::iequals(target.substr(0, scheme.size()), scheme)) continue;
    const size_t end = std::min(target.find_first_of("/?", scheme.size()), target.size());
    if (end == scheme.size()) break;
    std::string authority = target.substr(scheme.size(), end - scheme.size());
    target.erase(0, end);
    if (!target.starts_with('/')) target.insert(target.begin(), '/');
    return authority;
  }
  return std::nullopt;
}

class Connection final : public HttpConnection, public std::enable_shared_from_this<Connection> {
 public:
  Connection(std::unique_ptr<SocketStream> stream, HttpClient client, const HttpHandler& handler)
      : stream_(std::move(stream)),
        client_(std::move(client)),
        handler_(handler),
        timer_(stream_->lowest_layer().get_executor()) {}

  void BeginRequest() {
    parser_.emplace();
    parser_->header_limit(kHeaderBytesMax);
    parser_->body_limit(kBodyBytesMax);
    is_head_ = keeps_alive_ = has_continued_ = false;
    header_bytes_ = 0;
    AwaitClient();
    Parse();
  }

  std::optional<std::chrono::steady_clock::time_point> deadline() const override {
    if (is_handled_) return std::nullopt;
    return timer_.expiry();
  }

  void Close() override {
    error_code ignored;
    stream_->lowest_layer().close(ignored);
  }

 private:
  void AwaitClient() {
    is_handled_ = false;
    timer_.expires_after(kConnectionPatience);
    timer_.async_wait([weak = weak_from_this()](const error_code& cancelled) {
      const auto self = weak.lock();
      if (self != nullptr && !cancelled && !self->is_handled_) self->Close();
    });
  }

  void Parse() {
    error_code error;
    while (!unparsed_.empty() && !parser_->is_done() && !error) {
      const bool in_header = !parser_->is_header_done();
      const size_t parsed = parser_->put(boost::asio::buffer(unparsed_), error);
      unparsed_.erase(0, parsed);
      // Beast's own limit forgets the lines that an earlier call has parsed.
      if (in_header && (header_bytes_ += parsed) > kHeaderBytesMax)
        error = http::error::header_limit;
    }
    // Beast limits neither the extensions of a chunk nor trailers.
    const bool incomplete = !error || error == http::error::need_more;
    if (!parser_->is_done() && unparsed_.size() > kHeaderBytesMax && incomplete) {
      return Write(Refusal(http::error::header_limit));
    }
    if (!incomplete) return Write(Refusal(error));
    if (parser_->is_done()) return Handle();
    const bool client_waits =
        parser_->is_header_done() &&
        boost::beast::iequals(parser_->get()[http::field::expect], "100-continue");
    if (client_waits && !std::exchange(has_continued_, true)) {  // RFC 9110, 10.1.1
      return stream_->Write("HTTP/1.1 100 Continue\r\n\r\n", Then(&Connection::Parse));
    }
    stream_->ReadSome(buffer_, [self = shared_from_this()](size_t bytes) {
      self->unparsed_.append(self->buffer_.data(), bytes);
      if (bytes != 0) self->Parse();
    });
  }

  void Handle() {
    http::request<http::string_body> parsed = parser_->release();
    is_head_ = parsed.method() == http::verb::head;
    keeps_alive_ = parsed.keep_alive() && parsed.version() == 11;
    is_handled_ = true;
    client_.has_certificate = stream_->has_certificate();
    std::string target(parsed.target());
    const std::optional<std::string> authority = TakeAuthority(target);
    const size_t question = std::min(target.find('?'), target.size());
    HttpRequest request{.client = client_,
                        .method = is_head_ ? "GET" : std::string(parsed.method_string()),
                        .path = target.substr(0, question),
                        .query = target.substr(std::min(question + 1, target.size())),
                        .body = std::move(parsed.body()),
                        .host = authority.value_or(std::string(parsed[http::field::host])),
                        .origin = std::string(parsed[http::field::origin]),
                        .authorization = std::string(parsed[http::field::authorization]),
                        .content_type = std::string(parsed[http::field::content_type]),
                        .upgrade = std::string(parsed[http::field::upgrade])};
    // The reference moves back to this thread, so that no other one destroys the connection.
    handler_(std::move(request), [self = shared_from_this()](HttpResponse response) mutable {
      const auto executor = self->timer_.get_executor();
      boost::asio::post(executor,
                        [self = std::move(self), response = std::move(response)]() mutable {
                          self->Write(std::move(response));
                        });
    });
  }

  void Write(HttpResponse response) {
    http::response<http::string_body> message(static_cast<http::status>(response.status), 11);
    message.set(http::field::content_type, response.content_type);
    for (const auto& [name, value] : response.headers) message.set(name, value);
    message.keep_alive(keeps_alive_);
    message.content_length(response.body.size());
    std::ostringstream head;
    head << message.base();
    output_ = std::move(head).str().append(is_head_ ? "" : response.body);
    AwaitClient();
    stream_->Write(output_, Then(&Connection::OnWritten));
  }

  void OnWritten() {
    std::string().swap(output_);
    if (keeps_alive_) return BeginRequest();
    stream_->Finish([self = shared_from_this()] {
      error_code ignored;
      self->stream_->lowest_layer().shutdown(Socket::shutdown_send, ignored);
      self->Discard();
    });
  }

  // A socket that closes with unread bytes sends a reset, which may destroy the response before the client
  // has read it (RFC 9112, 9.6).
  void Discard() {
    stream_->lowest_layer().async_read_some(
        boost::asio::buffer(buffer_), [self = shared_from_this()](const error_code& error, size_t) {
          if (!error) self->Discard();
        });
  }

  SocketStream::Done Then(void (Connection::*next)()) {
    return [self = shared_from_this(), next](size_t bytes) {
      if (bytes != 0) (*self.*next)();
    };
  }

  const std::unique_ptr<SocketStream> stream_;
  HttpClient client_;
  const HttpHandler& handler_;
  boost::asio::steady_timer timer_;
  std::optional<http::request_parser<http::string_body>> parser_;
  std::array<char, 4096> buffer_{};
  size_t header_bytes_ = 0;  // parsed so far
  std::string unparsed_;
  std::string output_;
  // These describe the present request.
  bool is_head_ = false;
  bool keeps_alive_ = false;
  bool has_continued_ = false;
  bool is_handled_ = false;
};

}  // namespace

std::weak_ptr<HttpConnection> HttpConnection::Start(std::unique_ptr<SocketStream> stream,
                                                    HttpClient client, const HttpHandler& handler) {
  const auto connection =
      std::make_shared<Connection>(std::move(stream), std::move(client), handler);
  connection->BeginRequest();
  return connection;
}

}  // namespace quern::admin
