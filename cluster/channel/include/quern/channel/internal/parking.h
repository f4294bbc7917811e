// Parking keeps the messages of a System that keep failing, until an operator replays or discards them
// (docs/internals/durable-work.md). They are dead letters in the System's DurableStore: a job stays with its
// durable channel, and all other messages share the queue kParkedQueue. Users never include this header.
//
// Thread-safe. Functions that are marked "Waits." block the thread, and are not for handlers.

#ifndef QUERN_CHANNEL_INTERNAL_PARKING_H_
#define QUERN_CHANNEL_INTERNAL_PARKING_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_service.h"

namespace quern {
class DurableStore;
class System;
}  // namespace quern

namespace quern::durable {

class ParkedQueues;

inline constexpr std::string_view kParkedQueue = "quern.parked";
inline constexpr std::string_view kParkedType = "quern.ParkedLetter";

// The source of a letter from an outbox is this, the grain, " to " and the receiver.
inline constexpr std::string_view kOutboxSource = "outbox of ";

// The value of a dead letter in kParkedQueue. This struct is a stored format: add fields only at its end.
struct ParkedLetter {
  std::string route = {};     // the name of the Route that replays it
  std::string source = {};    // describes its sender, for operators
  std::string receiver = {};  // the path of the actor or grain on which it has failed
  std::string type = {};
  std::string bytes = {};
  uint64_t stream = 0;    // of a message from a batch: identifies it to the store and to Marks
  std::string node = {};  // that has parked it
  internal::Sign sign = {};
};

// A parked message without its value.
struct ParkedEntry {
  uint64_t sequence = 0;
  std::string source = {};
  std::string node = {};  // empty for a job of a durable channel
  std::string type = {};
  int tries = 0;
  std::string why = {};
  WallTime parked_at = {};
  bool replayable = false;  // by this System
};

// The way from the parked messages of one source to their receiver.
struct Route {
  using Done = std::function<void(Status)>;

  std::string name;  // the same in each run of the program
  // Delivers the letter once, and passes the receiver's verdict to `done`. It may wait.
  std::function<void(const ParkedLetter& letter, Duration timeout, Done done)> deliver;
};
using RoutePtr = std::shared_ptr<const Route>;  // shared with the replays that use it

class Parking final : public SystemService {
 public:
  explicit Parking(System& system);

  // ---- For the hub of channels

  void SetStore(const std::shared_ptr<DurableStore>& store);
  // Adds the queue of a durable channel to Queues(), up to kChannelsMax of them.
  void NoteQueue(std::string_view name, std::string_view type);
  // Counts one of these queues in the gauge kDeliveryBlocked, for the time `lasting`.
  void NoteStalled(std::string_view name, Duration lasting);

  // ---- For sources of messages

  // Makes replays use the route for as long as the result is held.
  [[nodiscard]] RoutePtr Offer(Route route);
  // Keeps a route until the System stops, for a source that ends long before its messages are replayed.
  // It replaces a kept one of that name. At most kChannelsMax are kept.
  void Keep(Route route);

  // Stores the letter, and calls `done` on any thread. Never waits. Fails as DurableStore does, or with:
  //   FAILED_PRECONDITION  There is no store.
  void Park(ParkedLetter letter, int tries, const Status& why, const Route::Done& done);

  // ---- For an erasure

  // Removes the messages that are for the grain with this path or from its outbox, and returns their
  // number; 0 without a store. It reads all of kParkedQueue. Suspends; blocks a plain thread. Fails as
  // DurableStore does.
  StatusOr<size_t> DiscardOfGrain(const std::string& path, Time deadline);

  // ---- For operators. The last three fail as DurableStore does.

  // Adds the queues of the store that have dead letters to Queues(). Waits. Fails as DurableStore does.
  Status Discover(Duration timeout);
  // Returns the names of the queues that this System knows; none without a store.
  std::vector<std::string> Queues() const;
  // Returns the number of parked messages per queue, as far as it is known after `patience`. Waits.
  std::map<std::string, uint64_t> Count(Duration patience) const;
  // Returns the number of jobs and parked messages per queue that has any. Waits. Fails unless a count of
  // all queues has succeeded within kParkedCountInterval.
  StatusOr<std::map<std::string, uint64_t>> CountUnfinished(Duration patience) const;
  // Returns the named subscriptions that had unread messages at that count.
  std::vector<std::string> NamesWithUnread() const;

  // Returns up to `count` messages of a queue, and at most kBatchMax, from the sequence `from` on. Waits.
  StatusOr<std::vector<ParkedEntry>> List(const std::string& queue, uint64_t from, size_t count,
                                          Duration timeout) const;
  // Returns a job to its queue, or gives any other message to its receiver, which has `timeout` to handle
  // it. The message stays parked unless that succeeds. Waits. Fails as the receiver does, or with:
  //   NOT_FOUND            No such message is parked.
  //   FAILED_PRECONDITION  This System has no route for it. The grain of an outbox is active then, and its node has one.
  Status Replay(const std::string& queue, uint64_t sequence, Duration timeout);
  // Removes a message. Waits.
  //   NOT_FOUND  No such message is parked.
  Status Discard(const std::string& queue, uint64_t sequence);

  void Stop() override;
  void AddMetrics(MetricsSnapshot& snapshot) const override;

 private:
  friend class Blockage;

  RoutePtr Find(const std::string& route) const;
  Status Deliver(const ParkedLetter& letter, Duration timeout) const;

  System& system_;
  const std::shared_ptr<ParkedQueues> queues_;  // shared with the callbacks of the store
  std::atomic<int64_t> blocked_{0};

  mutable absl::Mutex mutex_;
  std::multimap<std::string, std::weak_ptr<const Route>> offered_ ABSL_GUARDED_BY(mutex_);
  size_t sweep_at_ ABSL_GUARDED_BY(mutex_) = 1;
  std::map<std::string, RoutePtr> kept_ ABSL_GUARDED_BY(mutex_);
};

// The share of one source in the gauge kDeliveryBlocked. It must not outlive its System. Owner only.
class Blockage {
 public:
  Blockage() = default;
  ~Blockage() { Clear(); }
  Blockage(const Blockage&) = delete;
  Blockage& operator=(const Blockage&) = delete;

  // Returns true if the source has just become blocked.
  bool Set(System& system, bool blocked);
  bool is_set() const { return counted_in_ != nullptr; }

 private:
  void Clear();

  Parking* counted_in_ = nullptr;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_INTERNAL_PARKING_H_
