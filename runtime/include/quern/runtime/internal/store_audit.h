// A StoreAudit finds out whether a state store has gone back, was emptied or is another one. It needs only
// Claim() and Save(), so it works on every store (docs/internals/stores.md).
//
// Each process raises a number in a record of its own, its pulse. A store that lacks an acknowledged pulse has
// lost state. The audit then writes that into the store's identity, where all processes see it until one accepts it.
//
// Users never include this header. For a single thread, which it blocks, unless stated otherwise.

#ifndef QUERN_RUNTIME_INTERNAL_STORE_AUDIT_H_
#define QUERN_RUNTIME_INTERNAL_STORE_AUDIT_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// The store of a kind may ignore the kind of a record, but no grain has a key with this character.
inline constexpr char kImpossibleKeyPrefix = '\x7f';

// One pulse. A witness keeps it outside the store. Stored, so new fields go to the end.
struct StoreMark {
  static constexpr int kPulseBits = 40;

  uint64_t run() const { return position >> kPulseBits; }
  bool operator==(const StoreMark&) const = default;

  uint64_t id = 0;        // of the store; 0: none is known
  uint64_t round = 0;     // rises with each acceptance of a loss or a restore
  uint64_t position = 0;  // the number of a process's run, followed by that of its pulse
};

// Notes that an import has filled the store, so that the next audit accepts it as it is. Thread-safe.
Status MarkAsRestored(StateStore& store, Duration timeout);

// Returns how a loss has shown that an audit has noted, and that nothing has ended; or "". It only reads. Thread-safe.
StatusOr<std::string> ReadNotedLoss(StateCatalog& catalog, Duration timeout);

class StoreAudit {
 public:
  struct Request {
    std::vector<StoreMark> witnessed = {};       // pulses that the store has acknowledged before
    bool accepts_loss = false;                   // whichever it is
    std::vector<std::string> accepted_ids = {};  // of losses (loss_id.h)
    bool reads_identity = true;                  // false: a report of another process may be missed
    Duration timeout = std::chrono::seconds(20);  // of each call
  };

  // Without a `catalog`, reads are claims, and imports are not recognised. `keeps_waiting` is called often during a
  // slow call, and may end it.
  explicit StoreAudit(StateStore& store, StateCatalog* catalog = nullptr,
                      std::function<bool()> keeps_waiting = nullptr);
  ~StoreAudit();
  StoreAudit(const StoreAudit&) = delete;
  StoreAudit& operator=(const StoreAudit&) = delete;

  // Audits the store. Returns how a loss had shown if this call has accepted one, or "". Fails as the store does.
  //   ABORTED  The audit of another process has come between.
  StatusOr<std::string> Run(const Request& request);

  // Returns true if the store has an import that no audit has seen.
  StatusOr<bool> IsNewlyRestored(Duration timeout);

  // Returns how a loss has shown that is not accepted, or "".
  const std::string& loss() const;
  // Returns the last pulse. It follows all writes that were acknowledged before its Run().
  const StoreMark& mark() const;
  bool has_only_async_standbys() const;

  // Note an acknowledged write, and a Retire() before it begins. Thread-safe.
  void NoteWrite(const StateClaim& written);
  void NoteRetirement(const GrainId& id);
  // Returns true if a claim of the grain could hide the loss of a write from the next Run(). Thread-safe.
  bool HasUncheckedWrite(const GrainId& id) const;

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STORE_AUDIT_H_
