#include "server/http_connection.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "quern/http/limits.h"
#include "server/output_queue.h"
#include "server/request_parser.h"

namespace quern::http {
namespace {

using boost::system::error_code;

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
        timer_(executor()),
        client_(std::move(client)) {}

  void BeginRequest() {
    parser_.emplace(set->options(), request_);
    is_head_ = keeps_alive_ = has_continued_ = false;
    request_bytes_ = unparsed_.size();
    const bool is_idle = phase_ != Phase::kNew && unparsed_.empty();
    AwaitClient(is_idle                 ? Phase::kIdle
                : phase_ == Phase::kNew ? phase_
                                        : Phase::kReading,
                is_idle ? set->options().idle_timeout : kHttpPatience);
    if (!is_idle) return Parse();
    // Asio tries a read at once. After the other connections it more often finds the next request.
    boost::asio::post(executor(), [self = shared_from_this()] { self->Read(); });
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

  // When the buffers are full, the streams that have stood still make room first.
  void Send(SharedText text) override {
    const size_t backlog = output_.size();
    const auto stood =
        is_writing_ && backlog != 0 ? Clock::now() - last_progress_ : Clock::duration();
    const size_t scale = stood > std::chrono::seconds(1) ? 1 : 2;
    if (backlog > kHttpStreamBacklogMax || stood > kHttpStreamStallMax ||
        (backlog > kUncountedBytes && !HasRoom(scale, {})))
      return Close();
    output_.Add(std::move(text));
    SetBuffered(output_.overhead());
    FlushSoon();
  }

  void WhenWritten(std::function<void()> next) override {
    when_written_ = std::move(next);
    FlushSoon();
  }

  const HttpClient& client() override {
    stream_->Describe(client_);
    return client_;
  }

 private:
  enum class Phase : uint8_t { kNew, kIdle, kReading, kHandling, kWriting, kStreaming, kEnding };
  using Clock = boost::asio::steady_timer::clock_type;

  static constexpr char kStopping[] = "this node is shutting down: try another one";

  // A client that reads this much per kHttpPatience keeps its connection.
  static constexpr size_t kWriteBytesMax = 64 << 10;

  Socket::executor_type executor() { return stream_->lowest_layer().get_executor(); }

  bool HasRoom(size_t scale, Budget::Holders holders) const {
    const auto& buffers = set->options().buffers;
    return buffers == nullptr || buffers->HasRoom(holders, 0, scale);
  }

  void SetBuffered(size_t bytes) {
    const auto& buffers = set->options().buffers;
    room_ = buffers == nullptr || bytes <= kUncountedBytes
                ? Credit()
                : buffers->Take({.client = client_.holder}, bytes - kUncountedBytes);
  }

  // The timer is set only if it would fire too late, because that takes a system call.
  void AwaitClient(Phase phase, Duration patience) {
    phase_ = phase;
    SetWaiting(true);
    deadline_ = Clock::now() + std::min<Duration>(patience, std::chrono::hours(24 * 365));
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
    if (phase_ <= Phase::kReading && request_bytes_ != 0)
      return SayGoodbye(408, "the request has come too slowly");
    Close();
  }

  // The read that is under way discards what still comes.
  void SayGoodbye(unsigned status, const std::string& why) {
    if (set->options().refusal == nullptr) return Close();
    HttpResponse response = set->options().refusal(status, why);
    output_.AddResponse(response, /*keeps_alive=*/false, /*is_head=*/false, nullptr, 0);
    AwaitClient(Phase::kEnding, std::chrono::seconds(1));
    FlushSoon();
  }

  void Refuse(unsigned status, const std::string& why) {
    const auto refusal = set->options().refusal;
    keeps_alive_ = false;
    std::string().swap(unparsed_);
    Write(refusal != nullptr ? refusal(status, why)
                             : HttpResponse{.status = status, .body = why + "\n"});
  }

  void Parse() {
    if (const auto refusal = parser_->Parse(unparsed_))
      return Refuse(refusal->status, refusal->why);
    SetBuffered(request_bytes_ + (request_bytes_ > kUncountedBytes
                                      ? request_.headers.size() * sizeof(request_.headers[0])
                                      : 0));
    // Slow clients with large requests do not keep small ones out.
    if (request_bytes_ != 0 &&
        !(request_bytes_ <= kUncountedBytes ? HasRoom(2, {}) : HasRoom(1, {client_.holder}))) {
      return Refuse(429, "too many large requests and responses are under way: try again");
    }
    if (parser_->is_done()) return Handle();
    if (request_bytes_ != 0 && phase_ == Phase::kIdle) {
      AwaitClient(Phase::kReading, std::min(kHttpPatience, set->options().idle_timeout));
    }
    if (parser_->awaits_continue() && !std::exchange(has_continued_, true)) {
      is_writing_ = true;
      return stream_->Write("HTTP/1.1 100 Continue\r\n\r\n",
                            [self = shared_from_this()](size_t bytes) {
                              self->is_writing_ = false;
                              if (bytes != 0)
                                self->phase_ == Phase::kEnding ? self->Flush() : self->Read();
                            });
    }
    Read();
  }

  void Read() {
    stream_->ReadSome(buffer_, [self = shared_from_this()](size_t bytes) { self->OnRead(bytes); });
  }

  void OnRead(size_t bytes) {
    if (bytes == 0) return phase_ == Phase::kStreaming ? Close() : void();
    if (phase_ >= Phase::kStreaming) return Read();
    if (request_bytes_ != 0) {  // these bytes earn time, as with Apache's mod_reqtimeout
      deadline_ =
          std::min(deadline_ + Duration(std::chrono::seconds(bytes)) / int64_t{kHttpUploadRateMin},
                   Clock::now() + kHttpPatience);
    }
    unparsed_.append(buffer_.data(), bytes);
    request_bytes_ += bytes;
    Parse();
  }

  void Handle() {
    if (set->drains()) return Refuse(503, kStopping);
    is_head_ = parser_->is_head();
    keeps_alive_ = parser_->keeps_alive();
    phase_ = Phase::kHandling;
    SetWaiting(false);
    request_.client = client();
    is_in_handler_ = true;
    // The reference moves back to this thread, so that no other one destroys the connection.
    set->handler()(std::move(request_), [self = shared_from_this()](HttpResponse response) mutable {
      const auto executor = self->executor();
      if (executor.running_in_this_thread()) return self->Write(std::move(response));
      boost::asio::post(executor,
                        [self = std::move(self), response = std::move(response)]() mutable {
                          self->Write(std::move(response));
                        });
    });
    is_in_handler_ = false;
    ForgetLargeRequest();
  }

  void ForgetLargeRequest() {
    if (request_bytes_ > kUncountedBytes && !is_in_handler_) std::exchange(request_, {});
  }

  void Write(HttpResponse response) {
    keeps_alive_ = keeps_alive_ && !set->drains() && response.on_stream == nullptr;
    if (set->options().on_response != nullptr) set->options().on_response(response.status);
    ForgetLargeRequest();
    SetBuffered(0);
    output_.AddResponse(response, keeps_alive_, is_head_, set->options().buffers.get(),
                        client_.holder);
    if (response.on_stream == nullptr || is_head_ || set->drains()) {
      AwaitClient(Phase::kWriting, kHttpPatience);
      // The next request must not begin within the handler of this one.
      return is_in_handler_ || !unparsed_.empty() ? FlushSoon() : Flush();
    }
    phase_ = Phase::kStreaming;
    FlushSoon();
    subscription_ = response.on_stream(*this);
    Read();
  }

  void FlushSoon() {
    if (std::exchange(is_writing_, true)) return;
    last_progress_ = Clock::now();
    boost::asio::post(executor(), [self = shared_from_this()] { self->Flush(); });
  }

  void Flush() {
    for (std::string_view bytes = output_.Next(); !bytes.empty(); bytes = output_.Next()) {
      if (const size_t written = stream_->WriteNow(bytes); written != 0) {
        output_.Consume(written);
        continue;
      }
      is_writing_ = true;
      return stream_->Write(bytes.substr(0, kWriteBytesMax),
                            [self = shared_from_this()](size_t written) {
                              if (written == 0) return;
                              self->output_.Consume(written);
                              self->last_progress_ = Clock::now();
                              if (self->phase_ == Phase::kWriting)
                                self->deadline_ = self->last_progress_ + kHttpPatience;
                              self->Flush();
                            });
    }
    is_writing_ = false;
    OnWritten();
  }

  void OnWritten() {
    SetBuffered(0);
    if (phase_ == Phase::kEnding) return EndSending();
    if (phase_ == Phase::kStreaming)
      return when_written_ == nullptr ? void() : std::exchange(when_written_, nullptr)();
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

  const std::unique_ptr<SocketStream> stream_;
  boost::asio::steady_timer timer_;
  HttpClient client_;
  Phase phase_ = Phase::kNew;
  Clock::time_point deadline_;  // for the client to act
  bool has_timer_ = false;
  Credit room_;  // in the buffers

  std::array<char, 4096> buffer_{};
  std::string unparsed_;
  HttpRequest request_;
  std::optional<RequestParser> parser_;
  size_t request_bytes_ = 0;  // read so far
  bool is_head_ = false;
  bool keeps_alive_ = false;
  bool has_continued_ = false;
  bool is_in_handler_ = false;

  OutputQueue output_;
  bool is_writing_ = false;  // or a Flush() is posted
  Clock::time_point last_progress_;
  std::function<void()> when_written_;
  std::shared_ptr<void> subscription_;
};

}  // namespace

void StartConnection(std::unique_ptr<SocketStream> stream, HttpClient client,
                     std::shared_ptr<ConnectionSet> set) {
  std::make_shared<Connection>(std::move(stream), std::move(client), std::move(set))
      ->BeginRequest();
}

}  // namespace quern::http
