// Makes a ByteStream a stream of Asio: it meets SyncReadStream, SyncWriteStream, AsyncReadStream
// and AsyncWriteStream, so asio::async_read(), read_until() and the like work on it (docs/use/streams.md).
//
//   error::eof                The peer has finished writing.
//   error::connection_reset   The stream was cut or abandoned; last_failure() has the reason.
//   error::timed_out          A deadline of stream() has passed.
//   error::operation_aborted  The operation was cancelled, or this object was destroyed.
//   error::shut_down          A write came after CloseWrite().
//
// A handler runs on its associated executor, or else on the given one, never inside the call.
// Operations support terminal, partial and total cancellation: a cancelled one has moved no bytes.
// As with a socket, one read and one write may be outstanding, the object is not thread-safe, and
// it must not outlive the executor's context.

#ifndef QUERN_REMOTING_ASIO_BYTE_STREAM_H_
#define QUERN_REMOTING_ASIO_BYTE_STREAM_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/compose.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/system/system_error.hpp>
#include <boost/throw_exception.hpp>

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/remoting/byte_stream.h"
#include "quern/runtime/fiber_sync.h"

namespace quern::remoting {

class AsioByteStream {
 public:
  using executor_type = boost::asio::any_io_executor;
  using ErrorCode = boost::system::error_code;

  AsioByteStream(const executor_type& executor, ByteStream stream)
      : executor_(executor), state_(std::make_shared<State>(executor, std::move(stream))) {}
  AsioByteStream(AsioByteStream&&) noexcept = default;
  AsioByteStream& operator=(AsioByteStream&&) noexcept = default;

  executor_type get_executor() const noexcept { return executor_; }

  // Returns the stream, for CloseWrite(), Abort(), the deadlines and the addresses.
  ByteStream& stream() { return state_->stream; }

  const Status& last_failure() const { return state_->last_failure; }

  // Cancels the outstanding operations. The stream stays usable.
  void cancel() {
    ++state_->cancels;
    state_->readable->Ring();
    state_->writable->Ring();
  }

  template <typename Buffers>
  size_t read_some(const Buffers& buffers, ErrorCode& error) {
    const auto bytes = FirstOf<std::span<char>>(buffers);
    return state_->Convert(stream().ReadSome(bytes), bytes.size(), error);
  }

  template <typename Buffers>
  size_t write_some(const Buffers& buffers, ErrorCode& error) {
    const auto bytes = FirstOf<std::string_view>(buffers);
    return state_->Convert(stream().WriteSome(bytes), bytes.size(), error);
  }

  // These two throw boost::system::system_error, as Asio's requirements demand.
  template <typename Buffers>
  size_t read_some(const Buffers& buffers) {
    ErrorCode error;
    return OrThrow(read_some(buffers, error), error);
  }
  template <typename Buffers>
  size_t write_some(const Buffers& buffers) {
    ErrorCode error;
    return OrThrow(write_some(buffers, error), error);
  }

  template <typename Buffers, typename Token>
  auto async_read_some(const Buffers& buffers, Token&& token) {
    return boost::asio::async_compose<Token, void(ErrorCode, size_t)>(
        Operation<std::span<char>>{executor_, state_, FirstOf<std::span<char>>(buffers)}, token,
        executor_);
  }

  template <typename Buffers, typename Token>
  auto async_write_some(const Buffers& buffers, Token&& token) {
    return boost::asio::async_compose<Token, void(ErrorCode, size_t)>(
        Operation<std::string_view>{executor_, state_, FirstOf<std::string_view>(buffers)}, token,
        executor_);
  }

 private:
  // A timer that any thread may end early. The stream's wake-up function shares it.
  class Alarm {
   public:
    explicit Alarm(const executor_type& executor) : timer_(executor) {}

    template <typename Handler>
    void Wait(Duration timeout, Handler&& handler) {
      const internal::TinyLockHolder lock(lock_);
      timer_->expires_after(std::exchange(rung_, false) ? Duration::zero() : timeout);
      timer_->async_wait(std::forward<Handler>(handler));
    }
    void Ring() {
      const internal::TinyLockHolder lock(lock_);
      rung_ = timer_.has_value() && timer_->cancel() == 0;
    }
    // Ends the wait. Later rings do not touch the executor's context, which may be gone.
    void Retire() {
      const internal::TinyLockHolder lock(lock_);
      timer_.reset();
    }

   private:
    internal::TinyLock lock_;
    std::optional<boost::asio::steady_timer> timer_;
    bool rung_ = false;  // while no handler was waiting
  };

  struct State {
    State(const executor_type& executor, ByteStream owned)
        : stream(std::move(owned)),
          readable(std::make_shared<Alarm>(executor)),
          writable(std::make_shared<Alarm>(executor)) {}
    ~State() {
      readable->Retire();
      writable->Retire();
    }

    size_t Convert(const StatusOr<size_t>& count, size_t wanted, ErrorCode& error) {
      error = ErrorOf(count.status().code());
      if (error) last_failure = count.status();
      if (!error && *count == 0 && wanted > 0) error = boost::asio::error::eof;
      return count.value_or(0);
    }

    ByteStream stream;
    const std::shared_ptr<Alarm> readable;
    const std::shared_ptr<Alarm> writable;
    uint64_t cancels = 0;
    Status last_failure;
  };

  // A read into a span, or a write of a view: it tries, and waits, until there is a result.
  template <typename Bytes>
  struct Operation {
    template <typename Self>
    void operator()(Self& self, ErrorCode /*of the timer*/ = {}) {
      std::shared_ptr<State> state = owner.lock();
      if (!cancels_before.has_value()) {
        cancels_before = state != nullptr ? state->cancels : 0;
        self.reset_cancellation_state(boost::asio::enable_total_cancellation());
        return boost::asio::post(executor_type(executor), std::move(self));
      }
      ErrorCode error = boost::asio::error::operation_aborted;
      size_t count = 0;
      if (state != nullptr && state->cancels == *cancels_before && !self.cancelled()) {
        const std::optional<StatusOr<size_t>> result = TryOrWait(*state, bytes, self);
        if (!result.has_value()) return;
        count = state->Convert(*result, bytes.size(), error);
      }
      state.reset();  // the handler may destroy the stream
      self.complete(error, count);
    }

    executor_type executor;
    std::weak_ptr<State> owner;
    Bytes bytes;
    std::optional<uint64_t> cancels_before{};  // set when the operation starts
  };

  template <typename Self>
  static auto TryOrWait(State& state, std::span<char> bytes, Self& self)
      -> std::optional<StatusOr<size_t>> {
    if (auto result = state.stream.TryRead(bytes)) return result;
    state.stream.WhenReadable([alarm = state.readable] { alarm->Ring(); });
    state.readable->Wait(state.stream.read_time_left(), std::move(self));
    return std::nullopt;
  }

  template <typename Self>
  static auto TryOrWait(State& state, std::string_view bytes, Self& self)
      -> std::optional<StatusOr<size_t>> {
    if (auto result = state.stream.TryWrite(bytes)) return result;
    state.stream.WhenWritable([alarm = state.writable] { alarm->Ring(); });
    state.writable->Wait(state.stream.write_time_left(), std::move(self));
    return std::nullopt;
  }

  // Returns the first buffer of a sequence that is not empty.
  template <typename Bytes, typename Buffers>
  static Bytes FirstOf(const Buffers& buffers) {
    namespace asio = boost::asio;
    using Buffer = std::conditional_t<std::is_same_v<Bytes, std::string_view>, asio::const_buffer,
                                      asio::mutable_buffer>;
    const auto end = asio::buffer_sequence_end(buffers);
    for (auto at = asio::buffer_sequence_begin(buffers); at != end; ++at) {
      const Buffer buffer(*at);
      if (buffer.size() > 0)
        return {static_cast<decltype(Bytes().data())>(buffer.data()), buffer.size()};
    }
    return {};
  }

  static ErrorCode ErrorOf(absl::StatusCode code) {
    namespace error = boost::asio::error;
    if (code == absl::StatusCode::kOk) return {};
    if (code == absl::StatusCode::kDeadlineExceeded) return error::timed_out;
    if (code == absl::StatusCode::kCancelled) return error::operation_aborted;
    if (code == absl::StatusCode::kFailedPrecondition) return error::shut_down;
    return error::connection_reset;
  }

  static size_t OrThrow(size_t count, const ErrorCode& error) {
    if (error) boost::throw_exception(boost::system::system_error(error));
    return count;
  }

  executor_type executor_;
  std::shared_ptr<State> state_;  // operations refer to it weakly
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_ASIO_BYTE_STREAM_H_
