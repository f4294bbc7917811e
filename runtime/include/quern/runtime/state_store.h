// A StateStore keeps the state of grains, and fences stale owners. It has three operations; each is
// one compare-and-set that carries the epoch of the activation (docs/internals/runtime.md). Users reach
// it through State<T>.
//
//   store.Claim(id, epoch, 5s, [&store](quern::StatusOr<quern::ClaimedState> claimed) {
//     if (!claimed.ok()) return;  // ABORTED: a newer activation owns the record
//     quern::StateSnapshot next = claimed->snapshot;
//     next.data += "more";
//     store.Save(claimed->claim, next, 5s,
//                [](quern::StatusOr<quern::StateClaim> saved) { Report(saved.status()); });
//   });
//
//   Claim  Reads the record and rewrites it, with the data unchanged, the new epoch and a nonce,
//          until that succeeds. Only then may the activation serve. Refused if the record holds a
//          higher epoch.
//   Save   Writes at the revision of the claim. A conflict means that there is another owner: it is
//          never retried, and the message names the stored epoch. An unknown outcome is resolved by
//          the nonce before the callback: the write is applied or it is not, unless the store stays
//          silent.
//   Clear  Leaves a tombstone that keeps the epoch.
//
// A fourth operation, Retire, is optional: it deletes the tombstone of a grain that has ended.
//
// The first three fail with:
//
//   ABORTED            Another owner has claimed the record (reason stale_epoch).
//   UNAVAILABLE        Guaranteed not to have been written (reason storage_unavailable).
//   DEADLINE_EXCEEDED  The outcome is unknown; the activation must end.
//
// Thread-safe. Nothing blocks or suspends; each callback is called once, on any thread.

#ifndef QUERN_RUNTIME_STATE_STORE_H_
#define QUERN_RUNTIME_STATE_STORE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/row_write.h"
#include "quern/runtime/status.h"

namespace quern {

class HistoryStore;

namespace internal {
class RowStore;
}

// An event in the history of a grain (history.h).
struct StoredEvent {
  uint64_t number = 0;  // consecutive within its grain, from 1
  WallTime time = {};
  std::string type = {};  // the name of its Codec
  std::string data = {};
  std::string json = {};  // empty unless its kind keeps JSON
};

// The stored value of a grain. Its fields are always written together.
struct StateSnapshot {
  std::string data;  // encoded; empty if never saved, or cleared
  uint32_t schema_version = 0;
  std::map<std::string, uint64_t> marks;  // last sequence applied from each source

  // Only a store with a history() gets these in Save(), and Claim() does not return them.
  std::string json = {};                 // the value; empty: the record has none from now on
  std::vector<StoredEvent> events = {};  // to append
  uint64_t delete_events_to = 0;         // the number of the last event to delete

  // Only Quern's own stores get these (internal/row_store.h), and Claim() does not return them.
  std::optional<internal::RowWrite> rows = {};
  std::optional<WallTime> wake_at = {};
};

// The right to write a record: its revision after the owner's last write. Claim returns the first
// one, each Save and Clear the next.
struct StateClaim {
  GrainId id;
  Epoch epoch;
  uint64_t revision = 0;
};

struct ClaimedState {
  StateClaim claim;
  bool exists = false;  // false: never saved, or cleared
  StateSnapshot snapshot;
  bool keeps_rows = false;  // set only by Quern's own stores (internal/row_store.h)
};

// The share of one record in StateStore::SaveAll().
struct StateWrite {
  StateClaim claim;
  StateSnapshot snapshot;
};

class StateStore {
 public:
  virtual ~StateStore() = default;

  virtual void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                     std::function<void(StatusOr<ClaimedState>)> done) = 0;
  virtual void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                    std::function<void(StatusOr<StateClaim>)> done) = 0;
  virtual void Clear(const StateClaim& claim, Duration timeout,
                     std::function<void(StatusOr<StateClaim>)> done) = 0;

  // Calls `done` with a number above all that this store has given before. A system without a
  // cluster asks for one when it starts to use the store, and claims under epochs that begin with
  // it. So the system that started last is the owner, whatever the wall clock says. The default
  // gives 0: then the wall clock at the start of the system decides, and after that clock was set
  // back, claims are refused. Override it in a store that outlives its process. Codes as above.
  virtual void BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) {
    (void)timeout;
    done(uint64_t{0});
  }

  // Returns how many writes of this process have been refused since its start because a newer owner
  // had claimed the record.
  virtual uint64_t refused_writes() const = 0;

  // Returns false if no other process can see the data. In a cluster, the state of a kind that
  // other processes host as well is then refused (FAILED_PRECONDITION), because it would be lost
  // when its grain moves.
  virtual bool seen_by_other_processes() const { return true; }

  // May delete the record, now or later, if it has no state and is still at the revision of `claim`.
  // The runtime calls it when an activation ends without a state; in a cluster, only once its upgrade
  // is final. A store that deletes must refuse a Save or Clear that finds no record, and must never
  // give a later record of the grain a revision that the deleted one had.
  virtual void Retire(const StateClaim& claim) { (void)claim; }

  // Returns the part of this store that keeps events and JSON (history_store.h), or null if it cannot
  // write them in the commit of a state. It lives as long as the store.
  virtual HistoryStore* history() { return nullptr; }

  // For Quern's own stores. Any other one gets all parts of a grain within its snapshot.
  virtual internal::RowStore* row_store() { return nullptr; }

  // A store that overrides the next two functions supports transactions (transaction.h).

  // Returns a name for the records that SaveAll() can write together with this one, such as "SQLite".
  // All processes that share these records return the same name. An error says why there are none.
  virtual StatusOr<std::string> CommitScopeOf(const StateClaim& claim);

  // Saves distinct records of one scope in one compare-and-set: all of them, or none. The claims may be
  // those of other processes. Returns the next claims in the same order, or fails as Save() does; only
  // DEADLINE_EXCEEDED leaves the outcome open.
  virtual void SaveAll(std::vector<StateWrite> writes, Duration timeout,
                       std::function<void(StatusOr<std::vector<StateClaim>>)> done);
};

inline StatusOr<std::string> StateStore::CommitScopeOf(const StateClaim& /*claim*/) {
  return absl::UnimplementedError(
      "the program's own StateStore does not override CommitScopeOf() and SaveAll()");
}

inline void StateStore::SaveAll(std::vector<StateWrite> /*writes*/, Duration /*timeout*/,
                                std::function<void(StatusOr<std::vector<StateClaim>>)> done) {
  done(StateStore::CommitScopeOf({}).status());
}

}  // namespace quern

#endif  // QUERN_RUNTIME_STATE_STORE_H_
