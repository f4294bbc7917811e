// A RecordHost gives a record its store, and ends the activation after a failure. It outlives the record.
// Its functions run on the turns of the grain, or on the fiber of its HeldSaves.

#ifndef QUERN_RUNTIME_SRC_RECORD_RECORD_HOST_H_
#define QUERN_RUNTIME_SRC_RECORD_RECORD_HOST_H_

#include <cstddef>
#include <span>
#include <vector>

#include "cell/mailbox_cell.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/history_store.h"
#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/internal/row_store.h"

namespace quern::internal {

class HeldSaves;

class RecordHost {
 public:
  virtual MailboxCell& cell() const = 0;
  virtual const GrainOptions& options() const = 0;
  virtual WallTime WallNow() const = 0;
  // Returns the time by which replies expire. It follows a forward step of the clock only after keep_replies.
  virtual WallTime ExpiryNow() const = 0;
  // Returns the memory of the grain's object, and the place of its GrainBase there.
  virtual std::span<const std::byte> object_bytes() const = 0;
  virtual const GrainBase* grain() const = 0;
  // Has PartSet::OnHandlerEnd() called from now on.
  virtual void NoteMaps() = 0;
  // Return this program's version of the kind, and what its store knew of the others when that began.
  virtual const KindRelease& release() const = 0;
  virtual const KindDescription& description() const = 0;
  // Notes that the next write sets a unique field, so that it must wait for the index.
  virtual void NoteUniqueChange() = 0;

  // Waits until the store is ready for the next write, as Write() does by itself. Suspends.
  virtual Status BeforeWrite() = 0;
  // Moves the snapshot to the store, or clears the record if it is null. Fails as State::Save() does.
  // Suspends.
  virtual StatusOr<StateClaim> Write(const StateClaim& claim, StateSnapshot* snapshot) = 0;
  // Acts as Write(), but repeats a write that is guaranteed not to have been applied, while the grain is its owner.
  virtual StatusOr<StateClaim> WriteOwed(const StateClaim& claim,
                                         const StateSnapshot* snapshot) = 0;
  // Have the contracts of the stores' functions. Suspend.
  virtual StatusOr<RowPage> ReadRows(const StateClaim& claim, const RowRange& range) = 0;
  virtual StatusOr<std::vector<StoredEvent>> ReadEvents(const StateClaim& claim,
                                                        EventRange range) = 0;

  // Notes that the grain no longer owns its stored state. Afterwards no handler begins, and the
  // asks being handled are answered with `why`.
  virtual void LoseState(const Status& why) = 0;
  virtual const Status& state_lost() const = 0;

  // Returns the saves for which handlers do not wait. The first call creates them, with their gate.
  virtual HeldSaves& MakeHeldSaves() = 0;
  // Waits for these saves, and loses the state if one has failed. Returns state_lost(). Suspends.
  virtual Status AwaitHeldSaves() = 0;
  // Ends the activation. Thread-safe.
  virtual void OnHeldSaveFailed(const Status& why) = 0;

 protected:
  ~RecordHost() = default;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_RECORD_HOST_H_
