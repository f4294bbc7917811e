// The part of a workflow's record that has its grain woken for the next action, and for its expiry
// (docs/internals/durable-work.md). Owner only.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_WAKE_PART_H_
#define QUERN_DURABLE_SRC_WORKFLOW_WAKE_PART_H_

#include <functional>
#include <optional>

#include "quern/runtime/internal/record_part.h"
#include "quern/workflow/internal/record.h"

namespace quern::workflow {

class WakePart final : public internal::RecordPart {
 public:
  // `value` is that of the grain's State.
  WakePart(GrainBase* grain, const Record& value, std::function<Status()> on_wake);

  // Returns true if the grain is woken every few seconds, because no due time in its store is read.
  bool ticks() const { return has_entry_ || !keeps_rows(); }
  using RecordPart::keeps_rows;

  // Says whether the next saves leave the wake-up due. Returns true if that needs a save.
  bool SetStaysDue(bool stays) {
    stays_due_ = stays;
    return stays && due_ != kAlwaysDue;
  }

 private:
  static constexpr WallTime kAlwaysDue{};

  Status Load() override;
  StatusOr<internal::PartChange> Collect(bool clears) override;
  std::optional<WallTime> HasWork() const override { return due_; }
  StatusOr<bool> ArrangeWakeUp(bool in_commit) override;
  Status OnWake(bool /*is_busy*/) override { return on_wake_(); }

  const Record& value_;
  const std::function<Status()> on_wake_;
  std::optional<WallTime> due_;
  bool has_entry_ = false;
  bool stays_due_ = false;
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_WAKE_PART_H_
