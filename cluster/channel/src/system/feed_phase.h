// A FeedPhase says whether the actor of a feed runs, rests without a fiber, or has a message on its
// way that makes it run. It lets exactly one of a new value and a stop decide what happens to an actor
// that rests, so that this message never becomes a dead letter.
//
// Thread-safe. All changes are read-modify-writes of one word, and so have one order.

#ifndef QUERN_CHANNEL_SRC_SYSTEM_FEED_PHASE_H_
#define QUERN_CHANNEL_SRC_SYSTEM_FEED_PHASE_H_

#include <atomic>
#include <cstdint>

namespace quern::channel {

class FeedPhase {
 public:
  // These are for the actor. They return false if the feed has been stopped.
  bool Run() { return Change(kCalled, kRunning); }
  bool Rest() { return Change(kRunning, kResting); }

  // Returns true if the actor rests. The caller must then send the message, or be the actor.
  bool Call() { return Change(kResting, kCalled); }

  // Returns true if the caller must stop the actor. Otherwise its message is on the way, and it
  // ends by itself.
  bool Stop() {
    const Phase former = phase_.exchange(kStopped);
    return former == kRunning || former == kResting;
  }
  bool stopped() const { return phase_.load() == kStopped; }

 private:
  enum Phase : uint8_t { kCalled, kRunning, kResting, kStopped };

  bool Change(Phase from, Phase to) { return phase_.compare_exchange_strong(from, to); }

  std::atomic<Phase> phase_{kCalled};
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_SYSTEM_FEED_PHASE_H_
