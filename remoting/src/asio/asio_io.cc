#include "quern/remoting/asio_io.h"

#include <exception>
#include <system_error>
#include <utility>
#include <vector>

#include "asio/asio_datagrams.h"
#include "asio/asio_transport.h"
#include "asio/event_loop.h"
#include "asio/io_limits.h"
#include "asio/websocket/websocket_transport.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::remoting {
namespace {

// The kernel shows 15 bytes of a thread's name, and the number must be among them.
constexpr size_t kNameBytesBeforeNumber = 12;

std::vector<std::unique_ptr<EventLoop>> StartSocketLoops(const AsioIo::Options& options) {
  const std::string prefix = options.name.substr(0, kNameBytesBeforeNumber) + "/";
  std::vector<std::unique_ptr<EventLoop>> loops;
  for (int i = 1; i < options.io_threads; ++i) {
    loops.push_back(std::make_unique<EventLoop>(prefix + std::to_string(i), options.spin));
  }
  return loops;
}

class AsioIoImpl final : public AsioIo {
 public:
  explicit AsioIoImpl(const Options& options)
      : socket_loops_(StartSocketLoops(options)),
        executor_(options.name, options.spin),
        transport_(executor_, {.beyond_loopback = options.beyond_loopback,
                               .sockets = options.sockets,
                               .socket_loops = socket_loops_}),
        with_websockets_(NewWebSocketTransport(
            transport_, executor_,
            {.websocket = options.websocket, .beyond_loopback = options.beyond_loopback})),
        datagrams_(executor_, options.beyond_loopback) {}

  ~AsioIoImpl() override { Stop(); }

  void Stop() override {
    executor_.Stop();
    for (const std::unique_ptr<EventLoop>& loop : socket_loops_) {
      loop->Run([] {});  // streams that were closed pass their last bytes to the kernel
      loop->Stop();
    }
  }

  void Post(Closure closure) override { executor_.Post(std::move(closure)); }
  TimerId PostAfter(Duration delay, Closure closure) override {
    return executor_.PostAfter(delay, std::move(closure));
  }
  bool Cancel(TimerId id) override { return executor_.Cancel(id); }
  bool IsCallerSerialized() const override { return executor_.IsCallerSerialized(); }
  bool Run(const std::function<void()>& closure) override { return executor_.Run(closure); }
  bool OnIoThread() const override { return executor_.OnIoThread(); }
  Transport& transport() override { return *with_websockets_; }
  DatagramTransport* datagrams() override { return &datagrams_; }

 private:
  // These outlive the executor, whose last handlers may own streams.
  const std::vector<std::unique_ptr<EventLoop>> socket_loops_;
  EventLoop executor_;
  AsioTransport transport_;
  const std::unique_ptr<Transport> with_websockets_;
  AsioDatagrams datagrams_;
};

Status CheckCount(const std::string& option, int count, int most) {
  if (count >= 1 && count <= most) return absl::OkStatus();
  return absl::InvalidArgumentError(option + " is " + std::to_string(count) +
                                    "; set it to a number from 1 to " + std::to_string(most));
}

}  // namespace

StatusOr<std::unique_ptr<AsioIo>> AsioIo::Start(Options options) {
  Status valid = CheckCount("io_threads", options.io_threads, limits::kIoThreadsMax);
  valid.Update(CheckCount("sockets.acceptors", options.sockets.acceptors, limits::kAcceptorsMax));
  if (!valid.ok()) return valid;
  // Asio and std::thread throw if no descriptor or thread is available.
  try {
    return std::make_unique<AsioIoImpl>(options);
  } catch (const std::system_error&) {  // Asio's errors have another type
    return quern::internal::NoThreadFor("I/O");
  } catch (const std::exception& error) {
    return absl::ResourceExhaustedError(
        "cannot start the I/O thread, probably because no file descriptor is left (ulimit -n): " +
        std::string(error.what()));
  }
}

}  // namespace quern::remoting
