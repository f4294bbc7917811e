// The numbers of a grain's events, and the events that wait for its next save. It does no I/O. Owner only.

#ifndef QUERN_RUNTIME_SRC_GRAIN_NEW_EVENTS_H_
#define QUERN_RUNTIME_SRC_GRAIN_NEW_EVENTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/internal/record_marks.h"
#include "quern/runtime/state_store.h"

namespace quern::internal {

class NewEvents {
 public:
  // Takes its marks out of a record.
  void Load(StateSnapshot& stored) {
    const auto take = [&stored](std::string_view name) {
      const auto mark = stored.marks.extract(std::string(name));
      return mark ? mark.mapped() : 0;
    };
    saved_ = take(kLastEventMark);
    deleted_ = take(kDeletedEventsMark);
    after_snapshot_ = std::min(take(kReplayMark), saved_);
  }

  uint64_t saved() const { return saved_; }
  uint64_t last() const { return saved_ + events_.size(); }
  uint64_t deleted() const { return deleted_; }
  uint64_t after_snapshot() const { return after_snapshot_; }

  void Add(StoredEvent event) {
    event.number = last() + 1;
    events_.push_back(std::move(event));
  }
  void Fail(const Status& why) { next_.mistake.Update(why); }
  void DeleteUpTo(uint64_t number) {
    next_.delete_to = std::max(next_.delete_to, std::min(number, last()));
  }
  void SetAfterSnapshot(uint64_t count) { after_snapshot_ = count; }

  // Note and restore what the next save would write.
  void BeginUndo() {
    count_before_ = events_.size();
    before_ = next_;
  }
  void Undo() {
    events_.resize(count_before_);
    next_ = before_;
  }

  // Moves the new events into `changes`, with the marks. From then on they count as saved.
  Status MoveTo(StateSnapshot& changes) {
    if (!next_.mistake.ok()) return next_.mistake;
    saved_ = last();
    changes.events = std::exchange(events_, {});
    if (next_.delete_to > deleted_) changes.delete_events_to = deleted_ = next_.delete_to;
    AddMarks(changes);
    return absl::OkStatus();
  }

  void AddMarks(StateSnapshot& snapshot) const {
    for (const auto& [name, number] :
         {std::pair(kLastEventMark, saved_), std::pair(kDeletedEventsMark, deleted_),
          std::pair(kReplayMark, after_snapshot_)}) {
      if (number != 0) snapshot.marks.emplace(name, number);
    }
  }

 private:
  struct Next {
    uint64_t delete_to = 0;
    Status mistake;
  };

  uint64_t saved_ = 0;
  uint64_t deleted_ = 0;
  uint64_t after_snapshot_ = 0;
  std::vector<StoredEvent> events_;
  Next next_;
  // Both as they were when the running Update() began.
  size_t count_before_ = 0;
  Next before_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_NEW_EVENTS_H_
