#include "http/http_connection.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include "quern/admin/http_limits.h"
#include "quern/admin/limits.h"

namespace quern::admin {
namespace {

namespace http = boost::beast::http;
using boost::system::error_code;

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

HttpRequest ToRequest(http::request<http::string_body> parsed, const HttpClient& client) {
  std::string target(parsed.target());
  std::optional<std::string> authority =
      target.starts_with('/') ? std::nullopt : TakeAuthority(target);
  const size_t question = std::min(target.find('?'), target.size());
  HttpRequest request{
      .client = client,
      .method = parsed.method() == http::verb::head ? "GET" : std::string(parsed.method_string()),
      .query = target.substr(std::min(question + 1, target.size())),
      .body = std::move(parsed.body())};
  request.path = std::move(target.erase(question));
  for (const auto& field : parsed) {
    const http::field name = field.name();
    std::string* const known = name == http::field::host            ? &request.host
                               : name == http::field::origin        ? &request.origin
                               : name == http::field::authorization ? &request.authorization
                               : name == http::field::content_type  ? &request.content_type
                               : name == http::field::upgrade       ? &request.upgrade
                                                                    : nullptr;
    if (known == nullptr && name != http::field::content_length) {
      request.headers.emplace_back(field.name_string(), field.value());
      absl::AsciiStrToLower(&request.headers.back().first);
    } else if (known != nullptr && known->empty()) {
      *known = std::string(field.value());
    }
  }
  if (authority.has_value()) request.host = *std::move(authority);
  return request;
}

void AppendHead(const HttpResponse& response, bool keeps_alive, std::string& out) {
  const auto reason = http::obsolete_reason(static_cast<http::status>(response.status));
  absl::StrAppend(&out, "HTTP/1.1 ", response.status, " ",
                  absl::string_view(reason.data(), reason.size()), "\r\n");
  if (response.status != 204)
    absl::StrAppend(&out, "Content-Type: ", response.content_type, "\r\n");
  for (const auto& [name, value] : response.headers)
    absl::StrAppend(&out, name, ": ", value, "\r\n");
  if (!keeps_alive) out += "Connection: close\r\n";
  if (response.status != 204 && response.on_stream == nullptr) {
    absl::StrAppend(&out, "Content-Length: ", response.body.size(), "\r\n");
  }
  out += "\r\n";
}

// Keeps the set alive for longer than a base class that follows this one.
struct SetOwner {
  std::shared_ptr<ConnectionSet> set;
};

class Connection final : private SetOwner,
                         public ConnectionSet::Member,
                         public HttpStream,
                         public std::enable_shared_from_this<Connection> {
 public:
  Connection(std::unique_ptr<SocketStream> stream, HttpClient client,
             std::shared_ptr<ConnectionSet> its_set)
      : SetOwner{std::move(its_set)},
        Member(*set),
        stream_(std::move(stream)),
        client_(std::move(client)),
        timer_(stream_->lowest_layer().get_executor()) {}

  void BeginRequest() {
    parser_.emplace();
    parser_->header_limit(kHeaderBytesMax);
    parser_->body_limit(set->options().body_bytes_max);
    is_head_ = keeps_alive_ = has_continued_ = false;
    header_bytes_ = 0;
    request_bytes_ = unparsed_.size();
    const bool is_idle = phase_ != Phase::kNew && unparsed_.empty();
    AwaitClient(is_idle                 ? Phase::kIdle
                : phase_ == Phase::kNew ? phase_
                                        : Phase::kReading,
                is_idle ? set->options().idle_timeout : kConnectionPatience);
    Parse();
  }

  void Close() override {
    error_code ignored;
    stream_->lowest_layer().close(ignored);
  }

  // A new connection may be in its handshake, and a request that has begun gets its own refusal.
  void Drain() override {
    if (phase_ == Phase::kStreaming) Close();
    if (phase_ == Phase::kIdle) SayGoodbye(503, kStopping);
  }

  void Send(std::string_view bytes) override {
    const size_t backlog = output_.size() + unsent_.size();
    if (backlog > kHttpStreamBacklogMax || (backlog != 0 && !set->HasRoomFor(backlog)))
      return Close();
    unsent_.append(bytes);
    SetBuffered(backlog + bytes.size());
    if (output_.empty()) SendNext();
  }

 private:
  enum class Phase : uint8_t { kNew, kIdle, kReading, kHandling, kWriting, kStreaming, kEnding };
  using Clock = boost::asio::steady_timer::clock_type;

  static constexpr char kStopping[] = "this node is shutting down: try another one";

  // The timer is set only if it would fire too late, because that takes a system call.
  void AwaitClient(Phase phase, Duration patience) {
    phase_ = phase;
    SetWaiting(true);
    deadline_ = Clock::now() + patience;
    if (!has_timer_ || deadline_ < timer_.expiry()) SetTimer();
  }

  void SetTimer() {
    has_timer_ = true;
    timer_.expires_at(deadline_);
    timer_.async_wait([weak = weak_from_this()](const error_code& cancelled) {
      if (const auto self = weak.lock(); self != nullptr && !cancelled) self->OnTimer();
    });
  }

  void OnTimer() {
    has_timer_ = false;
    if (phase_ == Phase::kHandling || phase_ == Phase::kStreaming) return;
    if (Clock::now() < deadline_) return SetTimer();
    if (phase_ == Phase::kIdle) return SayGoodbye(408, "the connection was idle");
    Close();
  }

  // The read that is under way discards what still comes.
  void SayGoodbye(unsigned status, const std::string& why) {
    if (set->options().refusal == nullptr) return Close();
    const HttpResponse response = set->options().refusal(status, why);
    AppendHead(response, /*keeps_alive=*/false, output_);
    AwaitClient(Phase::kEnding, std::chrono::seconds(1));
    stream_->Write(output_.append(response.body), Then(&Connection::EndSending));
  }

  void Refuse(unsigned status, const std::string& why) {
    const auto refusal = set->options().refusal;
    keeps_alive_ = false;
    parser_.reset();
    std::string().swap(unparsed_);
    Write(refusal != nullptr ? refusal(status, why)
                             : HttpResponse{.status = status, .body = why + "\n"});
  }

  void Refuse(const error_code& error) {
    if (error == http::error::header_limit) {
      return Refuse(431, absl::StrCat("the headers exceed ", kHeaderBytesMax, " bytes"));
    }
    if (error == http::error::body_limit) {
      return Refuse(413,
                    absl::StrCat("the body exceeds ", set->options().body_bytes_max, " bytes"));
    }
    Refuse(400, "this is no HTTP/1.1 request: " + error.message());
  }

  void Parse() {
    error_code error;
    size_t parsed = 0;
    while (parsed < unparsed_.size() && !parser_->is_done() && !error) {
      const bool in_header = !parser_->is_header_done();
      const size_t more = parser_->put(boost::asio::buffer(unparsed_) + parsed, error);
      parsed += more;
      // Beast's own limit forgets the lines that an earlier call has parsed.
      if (in_header && (header_bytes_ += more) > kHeaderBytesMax) error = http::error::header_limit;
    }
    unparsed_.erase(0, parsed);
    // Beast limits neither the extensions of a chunk nor trailers.
    const bool incomplete = !error || error == http::error::need_more;
    if (!parser_->is_done() && unparsed_.size() > kHeaderBytesMax && incomplete) {
      return Refuse(http::error::header_limit);
    }
    if (!incomplete) return Refuse(error);
    SetBuffered(request_bytes_);
    if (request_bytes_ != 0 && !set->HasRoomFor(request_bytes_)) {
      return Refuse(429, "too many large requests and responses are under way: try again");
    }
    if (parser_->is_done()) return Handle();
    if (request_bytes_ != 0 && phase_ == Phase::kIdle) {
      AwaitClient(Phase::kReading, std::min(kConnectionPatience, set->options().idle_timeout));
    }
    const bool client_waits =
        parser_->is_header_done() &&
        boost::beast::iequals(parser_->get()[http::field::expect], "100-continue");
    if (client_waits && !std::exchange(has_continued_, true)) {  // RFC 9110, 10.1.1
      return stream_->Write("HTTP/1.1 100 Continue\r\n\r\n", Then(&Connection::Parse));
    }
    Read();
  }

  void Read() {
    stream_->ReadSome(buffer_, [self = shared_from_this()](size_t bytes) {
      if (bytes == 0) return self->phase_ == Phase::kStreaming ? self->Close() : void();
      if (self->phase_ >= Phase::kStreaming) return self->Read();
      self->unparsed_.append(self->buffer_.data(), bytes);
      self->request_bytes_ += bytes;
      self->Parse();
    });
  }

  void Handle() {
    if (set->drains()) return Refuse(503, kStopping);
    is_head_ = parser_->get().method() == http::verb::head;
    keeps_alive_ = parser_->get().keep_alive() && parser_->get().version() == 11;
    phase_ = Phase::kHandling;
    SetWaiting(false);
    client_.has_certificate = stream_->has_certificate();
    HttpRequest request = ToRequest(parser_->release(), client_);
    // The reference moves back to this thread, so that no other one destroys the connection.
    set->handler()(std::move(request), [self = shared_from_this()](HttpResponse response) mutable {
      const auto executor = self->stream_->lowest_layer().get_executor();
      if (executor.running_in_this_thread()) return self->Write(std::move(response));
      boost::asio::post(executor,
                        [self = std::move(self), response = std::move(response)]() mutable {
                          self->Write(std::move(response));
                        });
    });
  }

  void Write(HttpResponse response) {
    keeps_alive_ = keeps_alive_ && !set->drains() && response.on_stream == nullptr;
    if (set->options().on_response != nullptr) set->options().on_response(response.status);
    AppendHead(response, keeps_alive_, output_);
    if (!is_head_) output_ += response.body;
    SetBuffered(output_.size());
    if (response.on_stream == nullptr || is_head_ || set->drains()) {
      AwaitClient(Phase::kWriting, kConnectionPatience);
      return stream_->Write(output_, Then(&Connection::OnWritten));
    }
    phase_ = Phase::kStreaming;
    parser_.reset();
    stream_->Write(output_, Then(&Connection::SendNext));
    subscription_ = response.on_stream(*this);
    Read();
  }

  void SendNext() {
    std::string().swap(output_);
    output_.swap(unsent_);
    SetBuffered(output_.size());
    if (!output_.empty()) stream_->Write(output_, Then(&Connection::SendNext));
  }

  void OnWritten() {
    output_.clear();
    if (output_.capacity() > buffer_.size()) output_.shrink_to_fit();
    SetBuffered(0);
    if (keeps_alive_) {
      BeginRequest();
      return set->drains() ? Drain() : void();
    }
    stream_->Finish([self = shared_from_this()] {
      self->EndSending();
      self->Discard();
    });
  }

  void EndSending() {
    error_code ignored;
    stream_->lowest_layer().shutdown(Socket::shutdown_send, ignored);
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
  Phase phase_ = Phase::kNew;
  boost::asio::steady_timer timer_;
  Clock::time_point deadline_;  // for the client to act
  bool has_timer_ = false;
  std::optional<http::request_parser<http::string_body>> parser_;
  std::array<char, 4096> buffer_{};
  std::string unparsed_;
  std::string output_;  // is being written
  std::string unsent_;  // of a stream
  std::shared_ptr<void> subscription_;
  // These describe the present request.
  size_t header_bytes_ = 0;   // parsed so far
  size_t request_bytes_ = 0;  // read so far
  bool is_head_ = false;
  bool keeps_alive_ = false;
  bool has_continued_ = false;
};

}  // namespace

void StartConnection(std::unique_ptr<SocketStream> stream, HttpClient client,
                     std::shared_ptr<ConnectionSet> set) {
  std::make_shared<Connection>(std::move(stream), std::move(client), std::move(set))
      ->BeginRequest();
}

}  // namespace quern::admin
