// WorkNotes have grains woken without the help of a shard, which may not run while its home moves. They put the
// grains on the lists of waiting work in the global store (quern/runtime/internal/imported_work.h). Executor only.

#ifndef QUERN_DATACENTER_SRC_STATE_WORK_NOTES_H_
#define QUERN_DATACENTER_SRC_STATE_WORK_NOTES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>

#include "quern/runtime/internal/imported_work.h"
#include "state/state_context.h"

namespace quern::datacenter {

class WorkNotes {
 public:
  using Done = std::function<void(const Status&)>;

  explicit WorkNotes(StateContext& context) : context_(context) {}

  // Calls `done` when the grain is on a list, never within this call. Grains that wait share the writes.
  //   ABORTED  Another node has written the lists at the same time.
  void Add(GrainId grain, Done done);

 private:
  struct Note {
    GrainId grain;
    Done done;
  };
  using Work = quern::internal::ImportedWork;

  // The steps of one round, which takes notes from the front.
  void Append(uint32_t list);
  void Announce(uint32_t list, size_t count);
  void Finish(size_t count, const Status& status);

  // Both end the round after an error.
  void Claim(uint32_t number, std::function<void(const StateClaim&, Work)> next);
  void Save(const StateClaim& claim, const Work& work, std::function<void()> next);

  StateContext& context_;
  std::deque<Note> notes_;  // a round is under way unless it is empty
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_WORK_NOTES_H_
