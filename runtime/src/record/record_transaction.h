// A RecordTransaction is the share of one record in a transaction (docs/internals/stores.md). It closes
// the output gate, and defers the saves until Prepare(), so that an abort has only memory to restore. A write
// that is made by then, or by a Clear(), is staged instead of stored. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_RECORD_TRANSACTION_H_
#define QUERN_RUNTIME_SRC_RECORD_RECORD_TRANSACTION_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "record/record.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

// While it lives, what the calling handler sends passes a gate that waits for a transaction, and has no key.
class PastTransaction {
 public:
  PastTransaction();
  ~PastTransaction();
  PastTransaction(const PastTransaction&) = delete;
  PastTransaction& operator=(const PastTransaction&) = delete;

 private:
  ScheduledTurn* turn_ = nullptr;  // null unless it has such a gate
  const std::atomic<OutputGate*>* output_ = nullptr;
  CallKeys* keys_ = nullptr;
};

class RecordTransaction {
 public:
  explicit RecordTransaction(Record& record) : record_(record) {}
  RecordTransaction(const RecordTransaction&) = delete;
  RecordTransaction& operator=(const RecordTransaction&) = delete;

  // Waits for the held saves. If it succeeds, exactly one of the four ends must follow. Suspends.
  Status Begin();

  // For the record. DefersSave() returns true if it has noted the save for Prepare().
  bool DefersSave(bool clears);
  void Stage(WriteQueue::Write& write, WriteMode mode);

  bool has_saved() const { return owes_save_ || has_staged(); }
  bool has_staged() const { return !checkpoint_.has_value(); }
  bool has_sent() const { return gate_->held() != 0; }
  // Returns true if the staged write may fail for a unique field, so that no other call may share it.
  bool must_wait() const { return must_wait_; }

  // Returns the write, once. Without a save it has only the mark of the running call with a key. Fails as
  // State::Save() does. Suspends.
  StatusOr<StateSnapshot> Prepare();

  // The ends. `revision` is that of the prepared write, if there was one.
  void Confirm(uint64_t revision);
  // Restores the memory, or loses the state if a write was staged. Never suspends.
  void Abort();
  // Loses the state unless the grain was only read, because the commit may be stored. Never suspends.
  void Abandon(const Status& why);
  // Holds the prepared write as a save of the calling handler, for `joint` to store. Suspends.
  Status Hold(StateSnapshot prepared, std::unique_ptr<JointWrite> joint, WriteMode mode);

 private:
  void ForgoUndo();
  // Returns false if the memory cannot be restored.
  bool Undo();
  void Detach();

  Record& record_;
  OutputGate* gate_ = nullptr;
  uint64_t number_ = 0;  // at the gate
  std::optional<RecordValue::Checkpoint> checkpoint_;
  std::optional<StateSnapshot> staged_;
  bool owes_save_ = false;
  bool prepares_ = false;
  bool must_wait_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_RECORD_TRANSACTION_H_
