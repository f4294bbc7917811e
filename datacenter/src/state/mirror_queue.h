// Copies the states of mirrored grains to the global control plane. It keeps only the latest state of
// each grain, and has at most one copy of a grain under way.
//
// Two rules keep an older state from replacing a newer one. A copy claims the global record under the
// epoch of its activation, which fails after any later activation has claimed it. And it writes only
// over a lower SaveVersion. So a copy may be repeated at any time, by any node.
//
// A record with waiting work is copied only after its wake-up is stored.
//
// Executor only, except for stats().

#ifndef QUERN_DATACENTER_SRC_STATE_MIRROR_QUEUE_H_
#define QUERN_DATACENTER_SRC_STATE_MIRROR_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "state/home_record.h"
#include "state/state_context.h"
#include "state/work_notes.h"

namespace quern::datacenter {

class MirrorQueue {
 public:
  using Done = std::function<void(const Status&)>;

  struct Copy {
    GrainId id;
    Epoch epoch;        // under which the working copy was read or written
    HomeRecord record;  // has a version
    // The state was found in the own store. It has probably been copied, so a read comes first.
    bool found = false;
  };

  explicit MirrorQueue(StateContext& context) : context_(context) {}

  // Begins the copy within `mirror_every`. With `done`, it begins at once, and `done` gets the result of
  // the next attempt, never within this call.
  void Add(Copy copy, Done done = nullptr);

  // Begins the pending copies of a term, or of all terms. Calls `done` when they have ended, or when one
  // has failed.
  void Flush(std::optional<uint64_t> term, Done done);

  // Notes that the global record holds `version` at the revision of `claim`.
  void Remember(const StateClaim& claim, const SaveVersion& version);

  bool full() const;
  MirrorStats stats() const;

 private:
  struct Waiter {
    uint64_t change;  // waits until the entry has been copied with this one
    Done done;
  };
  struct Entry {
    std::shared_ptr<const Copy> copy;  // shared with the attempt that is under way
    uint64_t change = 0;               // counts the replacements of `copy`
    Time since;                        // of the oldest change that is not copied
    Time next_since = kNever;          // of the oldest change since the attempt began
    Time due = kNever;                 // of the next attempt
    bool running = false;
    bool failed = false;  // the last attempt
    std::vector<Waiter> waiters = {};
  };
  struct Attempt {
    std::shared_ptr<const Copy> copy;
    uint64_t change;
  };
  struct Known {
    Epoch epoch;
    uint64_t revision;
    SaveVersion version;
  };
  enum class Outcome : uint8_t { kCopied, kPresent, kSuperseded };

  void Replace(Entry& entry, Copy copy);
  void DueBy(Entry& entry, Time due);
  void StartDue();
  void ArmTimer();

  // The steps of an attempt.
  void Begin(const Attempt& attempt);
  void Read(const Attempt& attempt);
  void Claim(const Attempt& attempt);
  void Confirm(const Attempt& attempt, const Status& refusal);
  void AwaitWakeUp(const Attempt& attempt, uint64_t revision);
  void Write(const Attempt& attempt, uint64_t revision);
  void End(const Attempt& attempt, const StatusOr<Outcome>& outcome);

  void Count(const GrainId& id, const StatusOr<Outcome>& outcome);
  void Publish();

  StateContext& context_;
  WorkNotes notes_{context_};
  std::map<GrainId, Entry> entries_;
  std::set<std::pair<Time, GrainId>> due_;  // the entries that are not running
  std::multiset<Time> ages_;                // Entry::since of each entry
  std::unordered_map<GrainId, Known, GrainIdHash> known_;
  size_t bytes_ = 0;
  size_t running_ = 0;
  Executor::TimerId timer_ = 0;
  Time timer_at_ = kNever;
  Time warn_again_ = Time::min();

  mutable absl::Mutex mutex_;
  MirrorStats stats_ ABSL_GUARDED_BY(mutex_);
  Time oldest_ ABSL_GUARDED_BY(mutex_) = kNever;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_MIRROR_QUEUE_H_
