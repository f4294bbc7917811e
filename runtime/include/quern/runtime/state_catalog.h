// A StateCatalog shows what a StateStore holds, without claiming anything, so that running grains
// are not disturbed. The functions in state_transfer.h use it to list, delete, export and import.
//
// SqliteStateStore is one; MemoryStateCatalog and cluster::ControlPlaneStateCatalog are those of the
// other stores. A store of your own works without one.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_STATE_CATALOG_H_
#define QUERN_RUNTIME_STATE_CATALOG_H_

#include <functional>
#include <string_view>

#include "quern/runtime/state_store.h"

namespace quern {

struct StoredState {
  GrainId id;
  Epoch epoch = {};     // a claim at this epoch succeeds; zero if there is no record
  bool exists = false;  // false: never saved, or cleared
  StateSnapshot snapshot = {};
};

class StateCatalog {
 public:
  using Visitor = std::function<Status(const StoredState&)>;

  virtual ~StateCatalog() = default;

  // Returns the store that it describes, which lives as long as this object.
  virtual StateStore& store() = 0;

  // Reads the record of one grain; a missing one is no error. Does not block, and calls back once,
  // on any thread.
  virtual void Find(const GrainId& id, Duration timeout,
                    std::function<void(StatusOr<StoredState>)> done) = 0;

  // Calls `visit` on this thread for each state that exists, in the order of the ids, and returns
  // the first error. An empty `kind` means all kinds. `timeout` is that of each read. States that
  // are saved meanwhile are seen before or after that. Blocks the thread.
  virtual Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) = 0;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_STATE_CATALOG_H_
