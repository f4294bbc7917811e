// The stream below a Beast WebSocket: it reads from and writes to memory, and queues completion
// handlers until Run(). That turns Beast's asynchronous operations into a state machine which makes
// no system call and works above any Transport. One thread at a time uses it.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_BEAST_PIPE_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_BEAST_PIPE_H_

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include <absl/functional/any_invocable.h>
#include <boost/asio/buffer.hpp>
#include <boost/asio/execution.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/beast/core/buffers_range.hpp>
#include <boost/beast/core/error.hpp>
#include <boost/beast/core/role.hpp>

namespace quern::remoting {

class BeastPipe {
 public:
  explicit BeastPipe(boost::asio::execution_context& context) : context_(context) {}

  // Runs handlers, and gives `input` to reads, until nothing is left to do. The rest of `input` is
  // dropped if no read waits for it.
  void Run(std::string_view input = {}) {
    RunReady();
    while (reader_ != nullptr && !input.empty()) {
      const size_t bytes = input.copy(static_cast<char*>(room_.data()), room_.size());
      input.remove_prefix(bytes);
      std::exchange(reader_, nullptr)(boost::beast::error_code(), bytes);
      RunReady();
    }
  }

  std::string& output() { return output_; }

  // NOLINTBEGIN(readability-identifier-naming): Asio and Beast require these names.
  struct executor_type {
    BeastPipe* pipe;

    boost::asio::execution_context& query(boost::asio::execution::context_t) const noexcept {
      return pipe->context_;
    }
    static constexpr boost::asio::execution::blocking_t::never_t query(
        boost::asio::execution::blocking_t) noexcept {
      return boost::asio::execution::blocking_t::never;
    }
    template <typename Function>
    void execute(Function function) const {
      pipe->ready_.emplace_back(std::move(function));
    }
    bool operator==(const executor_type&) const noexcept = default;
  };

  executor_type get_executor() noexcept { return {this}; }

  template <typename Buffers, typename Handler>
  void async_read_some(const Buffers& buffers, Handler&& handler) {
    for (const boost::asio::mutable_buffer buffer : boost::beast::buffers_range_ref(buffers)) {
      if (buffer.size() == 0) continue;
      room_ = buffer;
      reader_ = std::forward<Handler>(handler);
      return;
    }
    Complete(std::forward<Handler>(handler), size_t{0});
  }

  template <typename Buffers, typename Handler>
  void async_write_some(const Buffers& buffers, Handler&& handler) {
    const size_t before = output_.size();
    for (const boost::asio::const_buffer buffer : boost::beast::buffers_range_ref(buffers)) {
      output_.append(static_cast<const char*>(buffer.data()), buffer.size());
    }
    Complete(std::forward<Handler>(handler), output_.size() - before);
  }

  // Beast calls these two to close the connection, which is the job of the pipe's owner.
  template <typename Handler>
  friend void async_teardown(boost::beast::role_type, BeastPipe& pipe, Handler&& handler) {
    pipe.Complete(std::forward<Handler>(handler));
  }
  friend void beast_close_socket(BeastPipe&) {}
  // NOLINTEND(readability-identifier-naming)

 private:
  template <typename Handler, typename... Results>
  void Complete(Handler handler, Results... results) {
    ready_.emplace_back([handler = std::move(handler), results...]() mutable {
      handler(boost::beast::error_code(), results...);
    });
  }

  void RunReady() {
    for (; !ready_.empty(); ready_.pop_front()) ready_.front()();
  }

  boost::asio::execution_context& context_;
  std::deque<absl::AnyInvocable<void()>> ready_;
  absl::AnyInvocable<void(boost::beast::error_code, size_t)> reader_;
  boost::asio::mutable_buffer room_;  // of reader_
  std::string output_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_BEAST_PIPE_H_
