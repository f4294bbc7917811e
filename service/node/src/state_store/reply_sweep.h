// Finds the stored replies whose expiry no process remembers, where the store has no wake-ups for them
// (docs/internals/stores.md). The oldest host of a kind reads its records when it gets that role, and after
// another member has gone.
//
// For a single thread. It reads on a thread of its own. The System and the keeper must outlive it.

#ifndef QUERN_NODE_SRC_STATE_STORE_REPLY_SWEEP_H_
#define QUERN_NODE_SRC_STATE_STORE_REPLY_SWEEP_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "membership/membership_keeper.h"
#include "process/alarm.h"

namespace quern::internal {

class ReplySweep {
 public:
  // Starts no thread if no kind needs it. The node must have joined.
  ReplySweep(System& system, const MembershipKeeper& membership, std::string node);
  // Waits for the page that is being read. Blocks the thread.
  ~ReplySweep() { is_stopping_ = true; }
  ReplySweep(const ReplySweep&) = delete;
  ReplySweep& operator=(const ReplySweep&) = delete;

 private:
  struct Kind {
    std::string name;
    bool in_own = false;
    bool in_global = false;
    std::optional<uint64_t> departures =
        {};  // at the last look; none unless this node was the oldest
    Time sweep_at = kNever;
  };

  void LookAfter(Duration delay);
  void Look(Kind& kind);
  Status Sweep(const Kind& kind);

  System& system_;
  const MembershipKeeper& membership_;
  const std::string node_;
  std::vector<Kind> kinds_;
  std::atomic<bool> is_stopping_ = false;
  Alarm alarm_{"quern-replies"};  // last, because its function uses the others
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_REPLY_SWEEP_H_
