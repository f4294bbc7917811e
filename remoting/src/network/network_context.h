// The objects that all parts of a Network use. NetworkImpl owns it, and creates it first.
//
// Any thread may use the clock, the executor, the outbox, the fence and the counters. All other
// members are for the executor only.

#ifndef QUERN_REMOTING_SRC_NETWORK_NETWORK_CONTEXT_H_
#define QUERN_REMOTING_SRC_NETWORK_NETWORK_CONTEXT_H_

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "connection/connection.h"
#include "flow/receive_window.h"
#include "network/outbox.h"
#include "network/pending_requests.h"
#include "quern/remoting/network.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

// Keeps a node without a lease from sending user messages. A message is checked when it is queued
// and again when it is written, because the process may have been paused in between. Thread-safe.
class SendFence {
 public:
  void SetEnd(Time end) { end_.store(end.time_since_epoch().count(), std::memory_order_relaxed); }

  bool ClosedAt(Time now) const {
    return now >= Time(Duration(end_.load(std::memory_order_relaxed)));
  }

  // Does not read the clock without a lease.
  bool IsClosed(Clock& clock) const {
    return ClosedAt(kNever - Duration(1)) && ClosedAt(clock.Now());
  }

 private:
  // Relaxed: the value is compared with the clock and guards no other data.
  std::atomic<Duration::rep> end_{kNever.time_since_epoch().count()};
};

// A counter that only the executor writes and any thread may read. Relaxed is enough: there is one
// writer, and readers need no order between counters.
class Counter {
 public:
  void Add(uint64_t n) { Set(Get() + n); }
  void Set(uint64_t n) { value_.store(n, std::memory_order_relaxed); }
  uint64_t Get() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_{0};
};

// The counters of a Network.
//
//   counters.frames_sent.Add(1);
//   counters.CountClosed(CloseReason::kIdle);
//   NetworkStats stats = counters.Read();
//
// Only the executor counts. Read() is thread-safe.
class NetworkCounters {
 public:
  Counter user_messages_sent;
  Counter user_messages_received;
  Counter user_messages_fenced;
  Counter frames_sent;
  Counter frames_received;
  Counter bytes_sent;
  Counter bytes_received;
  Counter user_messages_unsure;
  Counter chunks_sent;
  Counter connections;

  // Counts a closed or refused connection. kNone is not counted.
  void CountClosed(CloseReason reason) {
    if (reason == CloseReason::kNone) return;
    absl::MutexLock lock(&mutex_);
    ++closed_[reason];
  }

  NetworkStats Read() const {
    NetworkStats stats{.user_messages_sent = user_messages_sent.Get(),
                       .user_messages_received = user_messages_received.Get(),
                       .user_messages_fenced = user_messages_fenced.Get(),
                       .frames_sent = frames_sent.Get(),
                       .frames_received = frames_received.Get(),
                       .bytes_sent = bytes_sent.Get(),
                       .bytes_received = bytes_received.Get(),
                       .user_messages_unsure = user_messages_unsure.Get(),
                       .chunks_sent = chunks_sent.Get(),
                       .connections = connections.Get()};
    absl::MutexLock lock(&mutex_);
    stats.closed = closed_;
    return stats;
  }

 private:
  // Lets other threads copy the map while the executor changes it.
  mutable absl::Mutex mutex_;
  std::map<CloseReason, uint64_t> closed_ ABSL_GUARDED_BY(mutex_);
};

struct NetworkContext {
  // Returns the Hello of a new connection. It asks the peer to report when a quarter of the smallest
  // limit is handled, so that a sender to a quick receiver never runs out of credit.
  OwnHello NewHello(uint16_t lane, uint64_t generation = 0, const ProcessId& expected = {}) const {
    const size_t bytes =
        std::min({wire.receiver_bytes_max, wire.connection_bytes_max, wire.node_bytes_max});
    const auto quarter = [](size_t limit) {
      return static_cast<uint32_t>(std::min<size_t>(limit / 4, UINT32_MAX));
    };
    return {.lane = lane,
            .generation = generation,
            .expected = expected,
            .nonce = NewNonce(*random),
            .credits = {.window_bytes = budget->WindowFor(0),
                        .report_messages = quarter(wire.receiver_messages_max),
                        .report_bytes = quarter(bytes)},
            .compressors = local.compressors->names()};
  }

  Transport* transport;
  Executor& executor;
  Clock& clock;
  const std::unique_ptr<Random> random;
  NetworkHandler* const handler;
  Logger& logger;
  const Duration connect_timeout;
  const std::shared_ptr<Outbox> outbox;  // shared: a reply function may outlive the Network
  LocalNode local;
  const WireOptions& wire = outbox->options();
  const std::shared_ptr<ReceiveBudget> budget =
      std::make_shared<ReceiveBudget>(wire.connection_bytes_max, wire.node_bytes_max);
  SendFence fence{};
  NetworkCounters counters{};
  PendingRequests requests{executor, clock};
  support::Lifetime lifetime{};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_NETWORK_CONTEXT_H_
