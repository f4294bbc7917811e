#include "quern/remoting/memory_network.h"

#include <atomic>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "quern/remoting/internal/address.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/lifetime.h"
#include "quern/support/scoped_executor.h"
#include "transport/memory_pipe.h"

namespace quern::remoting {

// The listeners of a MemoryNetwork, by address. Thread-safe.
class MemoryPorts {
 public:
  struct Port {
    std::shared_ptr<support::ScopedExecutor> executor;
    std::weak_ptr<const Transport::AcceptCallback> on_accept;  // expires with the listener
  };

  // Returns the bound address, or nothing if it is taken.
  std::optional<std::string> Bind(Address address, const Port& port) {
    const absl::MutexLock lock(&mutex_);
    const bool any = address.port == 0;
    for (int tries = any ? kPortMax : 1; tries > 0; --tries) {
      if (any) address.port = last_port_ = static_cast<uint16_t>(last_port_ % kPortMax + 1);
      const auto [entry, added] = ports_.try_emplace(address.ToString(), port);
      if (added) return entry->first;
    }
    return std::nullopt;
  }

  void Release(const std::string& address) {
    const absl::MutexLock lock(&mutex_);
    ports_.erase(address);
  }

  std::optional<Port> Find(const std::string& address) {
    const absl::MutexLock lock(&mutex_);
    const auto found = ports_.find(address);
    return found == ports_.end() ? std::nullopt : std::optional(found->second);
  }

  uint64_t NewDialId() { return ++last_dial_; }

 private:
  static constexpr int kPortMax = std::numeric_limits<uint16_t>::max();

  std::atomic<uint64_t> last_dial_ = 0;
  absl::Mutex mutex_;
  uint16_t last_port_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Port> ports_ ABSL_GUARDED_BY(mutex_);
};

namespace {

using ConnectDone = std::function<void(StatusOr<std::unique_ptr<Stream>>)>;

Status Refused(const std::string& address) {
  return absl::UnavailableError("cannot reach " + address + ": connection refused");
}

class MemoryListener final : public Listener {
 public:
  MemoryListener(MemoryPorts& ports, std::string address,
                 std::shared_ptr<const Transport::AcceptCallback> on_accept)
      : ports_(ports), address_(std::move(address)), on_accept_(std::move(on_accept)) {}
  ~MemoryListener() override { ports_.Release(address_); }

  std::string bound_address() const override { return address_; }

 private:
  MemoryPorts& ports_;
  const std::string address_;
  const std::shared_ptr<const Transport::AcceptCallback> on_accept_;
};

class MemoryTransport final : public Transport {
 public:
  MemoryTransport(std::shared_ptr<MemoryPorts> ports, Executor& executor)
      : ports_(std::move(ports)),
        executor_(executor),
        for_peers_(std::make_shared<support::ScopedExecutor>(executor)) {}
  ~MemoryTransport() override { for_peers_->Stop(); }

  StatusOr<std::unique_ptr<Listener>> Listen(const std::string& address,
                                             AcceptCallback on_accept) override {
    const StatusOr<Address> parsed = Address::Parse(address);
    if (!parsed.ok()) return parsed.status();
    auto callback = std::make_shared<const AcceptCallback>(std::move(on_accept));
    const auto bound = ports_->Bind(*parsed, {.executor = for_peers_, .on_accept = callback});
    if (bound) return std::make_unique<MemoryListener>(*ports_, *bound, std::move(callback));
    return WithCause(
        absl::UnavailableError("cannot listen on " + address +
                               ": the port is taken; choose another, or :0 for a free one"),
        quern::internal::ErrorCause::kOption, "listen");
  }

  void Connect(const std::string& address, Duration timeout, StreamEvents* events,
               ConnectDone done) override {
    const uint64_t id = ports_->NewDialId();
    PendingDial& dial = dials_[id] = {.events = events, .done = std::move(done)};
    const auto finish = lifetime_.Guard([this, id](const Status& status) { Finish(id, status); });
    const auto answer = [finish, dialler = for_peers_](const Status& status) {
      dialler->PostUnguarded([finish, status] { finish(status); });
    };
    const StatusOr<Address> parsed = Address::Parse(address);
    if (!parsed.ok()) return answer(parsed.status());
    const std::optional<MemoryPorts::Port> port = ports_->Find(parsed->ToString());
    if (!port) return answer(Refused(address));

    dial.pipe = std::make_shared<MemoryPipe>(
        std::array{MemoryPipe::Place{for_peers_, "memory-" + std::to_string(id)},
                   MemoryPipe::Place{port->executor, parsed->ToString()}});
    dial.stream = dial.pipe->NewStream(MemoryPipe::kDialler);
    dial.timer = executor_.PostAfter(timeout, [finish, address] {
      finish(absl::DeadlineExceededError("cannot reach " + address + ": no answer in time"));
    });
    port->executor->PostUnguarded([answer, address, pipe = dial.pipe, listener = port->on_accept] {
      const auto on_accept = listener.lock();
      if (on_accept == nullptr) return answer(Refused(address));
      answer(absl::OkStatus());  // first, so that it precedes what on_accept writes
      pipe->Start(MemoryPipe::kAcceptor, (*on_accept)(pipe->NewStream(MemoryPipe::kAcceptor)));
    });
  }

 private:
  struct PendingDial {
    StreamEvents* events = nullptr;
    ConnectDone done{};
    std::shared_ptr<MemoryPipe> pipe{};
    std::unique_ptr<Stream> stream{};  // its destructor notifies the peer of an abandoned dial
    Executor::TimerId timer = 0;
  };

  void Finish(uint64_t id, const Status& status) {
    const auto entry = dials_.extract(id);
    if (entry.empty()) return;  // an answer after the timeout
    PendingDial& dial = entry.mapped();
    executor_.Cancel(dial.timer);
    if (!status.ok()) return dial.done(status);
    dial.pipe->Start(MemoryPipe::kDialler, dial.events);
    dial.done(std::move(dial.stream));
  }

  const std::shared_ptr<MemoryPorts> ports_;
  Executor& executor_;
  const std::shared_ptr<support::ScopedExecutor> for_peers_;
  std::map<uint64_t, PendingDial> dials_;
  support::Lifetime lifetime_;
};

}  // namespace

MemoryNetwork::MemoryNetwork() : ports_(std::make_shared<MemoryPorts>()) {}

std::unique_ptr<Transport> MemoryNetwork::NewTransport(Executor& executor) {
  return std::make_unique<MemoryTransport>(ports_, executor);
}

}  // namespace quern::remoting
