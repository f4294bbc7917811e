// The objects that all parts of a Network use. NetworkImpl owns it, and creates it first.
//
// Any thread may use the clock, the executor, the outbox, the fence and the counters. All other
// members are for the executor only. Each lent LaneSet has a context of its own, which `lock` guards.

#ifndef QUERN_REMOTING_SRC_NETWORK_NETWORK_CONTEXT_H_
#define QUERN_REMOTING_SRC_NETWORK_NETWORK_CONTEXT_H_

#include <algorithm>
#include <atomic>
#include <cstring>
#include <map>
#include <memory>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "connection/connection.h"
#include "flow/receive_window.h"
#include "network/outbox.h"
#include "network/pending_requests.h"
#include "quern/remoting/internal/worker_lanes.h"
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

// A counter that one thread at a time writes and any thread may read. Relaxed is enough: there is one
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
// One thread at a time counts. Read() is thread-safe.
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

  // Adds the counts of traffic to `stats`.
  void AddTo(NetworkStats* stats) const {
    stats->user_messages_sent += user_messages_sent.Get();
    stats->user_messages_received += user_messages_received.Get();
    stats->user_messages_fenced += user_messages_fenced.Get();
    stats->frames_sent += frames_sent.Get();
    stats->frames_received += frames_received.Get();
    stats->bytes_sent += bytes_sent.Get();
    stats->bytes_received += bytes_received.Get();
    stats->user_messages_unsure += user_messages_unsure.Get();
  }

  NetworkStats Read() const {
    NetworkStats stats{.chunks_sent = chunks_sent.Get(), .connections = connections.Get()};
    AddTo(&stats);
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

  // Returns the position in `lent`, which is not empty, of the set for a lane to a process.
  size_t LentIndexOf(const ProcessId& process, uint16_t lane) const {
    uint64_t bits = 0;
    std::memcpy(&bits, process.data(), sizeof bits);
    return (bits + lane) & (lent.size() - 1);
  }

  // Returns the context whose outbox takes the messages of a lane. It is that of the lane's channel,
  // if the address tells so much. Thread-safe.
  NetworkContext& OriginOf(const PeerAddress& peer, uint16_t lane) {
    if (lent.empty() || IsZero(peer.process_id)) return *this;
    return *lent[LentIndexOf(peer.process_id, lane)];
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
  const std::shared_ptr<SendFence> fence = std::make_shared<SendFence>();

  // These four are set for a lent set.
  LaneLoop* const loop = nullptr;
  ShortLock* const lock = nullptr;
  LaneHandler* const lane_handler = nullptr;
  const size_t reader = 0;

  std::vector<NetworkContext*> lent{};  // set before the first message
  NetworkCounters counters{};
  PendingRequests requests{executor, clock, lock};
  support::Lifetime lifetime{};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_NETWORK_CONTEXT_H_
