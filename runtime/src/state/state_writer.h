// A StateWriter writes states into a store. Each is a read, a claim at the epoch that it has found, and a save.
// That epoch never exceeds the one of the grain's next activation. For a single thread, which it blocks.

#ifndef QUERN_RUNTIME_SRC_STATE_STATE_WRITER_H_
#define QUERN_RUNTIME_SRC_STATE_STATE_WRITER_H_

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/erased_states.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/runtime/state_transfer.h"
#include "state/replaced_schedules.h"

namespace quern::internal {

// As StateCatalog::ForEach(), without the records that the store keeps about itself.
Status ForEachGrain(StateCatalog& catalog, const StateTransferOptions& options,
                    const StateCatalog::Visitor& visit);

class StateWriter {
 public:
  // `following` has grains whose kinds have events, and whose states will be added.
  StateWriter(StateCatalog& to, const StateTransferOptions& options,
              std::set<GrainId> following = {})
      : to_(to), options_(options), following_(std::move(following)) {}

  // Begins to write a state, or to delete it if it does not exist. Waits while kWritesMax are under
  // way. Returns the first error so far.
  Status Add(const StoredState& state);

  // Adds the records of an export, without the content of grains that the target has erased since. `source` may
  // be a part of `whole_export`.
  Status Import(const ErasedStates::Source& source, const ErasedStates::Source& whole_export);

  // As Add(), for a record that is known to be a state.
  Status AddState(const StoredState& state, bool merges = false);

  // Waits for all writes. `source` is the result of the reader that has called Add().
  StatusOr<ImportedStates> Finish(const Status& source);

  // Returns true if a write may have been applied. Call it after Finish().
  bool has_changed() const { return has_changed_; }
  // Returns true if the input of Import() stands for the whole target, and was not only added to it: the target has
  // kept no other value, and has had a value replaced or has no other grain. Call it after Finish().
  bool has_restored() const {
    return !has_kept_other_state_ && (has_replaced_ || states_met_ >= states_before_);
  }

 private:
  struct Write : StoredState {
    bool merges = false;       // it is a page of a shard that has pages in the target
    bool meets_state = false;  // one of `states_before_`
    int tries = 0;
  };
  using Next = std::shared_ptr<Write>;

  Status ReadMarks(const StateCatalog::Visitor& visit);
  Status CheckSchedules(const ErasedStates::Source& source);
  Status DistrustJson(const std::string& kind) const;
  bool MayMerge(const StoredState& state) const;
  Status AddPage(const StoredState& page);
  Status NoteMergedPages(size_t at_least);
  void KeepOrMerge(const Write& write, const StateSnapshot& stored);
  Status AddWithRows(const StoredState& state);
  Status AddPart(const StoredState& record);
  Status EmptyKind(const std::string& kind);
  Status NoteWaitingWork();
  bool MayLackWakeUp(const Write& write, bool written) const;
  Status FlushParts();
  void Begin(const Next& next);
  void EndOrRepeat(const Next& next, const Status& status, bool written);
  bool Keeps(const StoredState& next, bool exists, const StateSnapshot& stored) const;
  void OnFound(const Next& next, const StatusOr<StoredState>& found);
  void OnClaimed(const Next& next, const StatusOr<ClaimedState>& claimed);
  Status Prepare(Write& next, const ClaimedState& claimed);
  void End(const Write& write, const Status& status, bool written);
  void AwaitFewerThan(size_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  StateCatalog& to_;
  const StateTransferOptions& options_;
  std::set<GrainId> following_;
  std::atomic<bool> has_changed_ = false;
  std::atomic<bool> has_kept_other_state_ = false;
  std::atomic<bool> has_replaced_ = false;
  std::atomic<size_t> states_met_ = 0;
  size_t states_before_ = 0;        // of the program, in the target
  std::vector<HistoryPart> parts_;  // these four are only for the thread that calls Add()
  size_t part_bytes_ = 0;
  std::set<std::string> kinds_;
  std::map<std::string, bool> shards_with_pages_;  // before this import
  ReplacedSchedules schedules_;                    // constant from the first write on
  absl::Mutex mutex_;
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<ImportedWork::Page> merged_ ABSL_GUARDED_BY(mutex_);
  std::string unfinished_ ABSL_GUARDED_BY(mutex_);  // the data of the last save with rows
  std::vector<GrainId> waiting_ ABSL_GUARDED_BY(mutex_);
  ImportedStates counts_ ABSL_GUARDED_BY(mutex_);
  Status status_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_STATE_WRITER_H_
