// A Relay sends the stored messages of one activation. It does so in an actor of its own, because
// confirmations must not wait in the grain's mailbox behind the messages that fill the outbox.
// Owner only: the grain's turn.

#ifndef QUERN_DURABLE_SRC_OUTBOX_RELAY_H_
#define QUERN_DURABLE_SRC_OUTBOX_RELAY_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "outbox/lanes.h"
#include "quern/outbox/outbox_state.h"

namespace quern::outbox {

// The data that the grain and the actor share. Thread-safe.
struct SharedLanes {
  SharedLanes(uint64_t stream, std::optional<Era> era, const Clock& clock)
      : lanes(stream, era, delivery::WallOffset(clock)) {}

  absl::Mutex mutex;
  Lanes lanes ABSL_GUARDED_BY(mutex);
  uint64_t answers ABSL_GUARDED_BY(mutex) = 0;  // that the lanes have taken
};

struct Advance {};
struct AwaitAnswer {
  uint64_t seen = 0;  // SharedLanes::answers
};
using RelayApi = Protocol<void(Advance), void(AwaitAnswer)>;

class Relay {
 public:
  Relay(System& system, GrainId grain, const Epoch& epoch, std::vector<MessageType> types);
  ~Relay() { actor_.Stop(); }
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  // Calls `function` with the lanes, under their lock, and returns its result.
  template <typename Function>
  auto WithLanes(Function function) const {
    const absl::MutexLock lock(&shared_->mutex);
    return function(shared_->lanes);
  }

  // Makes the actor look at the lanes. The first call starts it. Returns false if the program or the
  // system has stopped it; the messages then wait for the wake-up entry. Never suspends.
  bool Notify();

  // Returns a function that lets the messages of a write be sent. Call it on any thread once that is stored.
  std::function<void()> ReleaseOf(uint64_t write);

  // Waits for room, at most for kOutboxRoomTimeout. Calls `write` if a lane cannot drain without a
  // write of the record. Fails as that call or Lanes::Fits() does. Suspends.
  Status AwaitRoom(const std::vector<Outgoing>& messages, const std::function<Status()>& write);

  // Makes the lanes park, and lets this System replay the messages of these types.
  void ParkAfter(Duration time);

  bool Sends(const std::string& type) const;

 private:
  // Returns false if the actor could not be spawned.
  bool Start();

  System& system_;
  const GrainId grain_;
  const std::vector<MessageType> types_;
  const std::shared_ptr<SharedLanes> shared_;  // the actor may end after the grain
  Ref<RelayApi> actor_;
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_RELAY_H_
