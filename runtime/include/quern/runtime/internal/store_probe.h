// A StoreProbe is the side of a database that shows its server, and the revisions of records without claiming
// them. With it, a StoreAudit also notices the loss of the very last commit.
//
// Users never include this header. Thread-safe. Nothing blocks; the callback is called once, on any thread.

#ifndef QUERN_RUNTIME_INTERNAL_STORE_PROBE_H_
#define QUERN_RUNTIME_INTERNAL_STORE_PROBE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "quern/runtime/internal/row_store.h"

namespace quern::internal {

class StoreProbe {
 public:
  struct Sight {
    uint64_t server = 0;  // changes with each start of a server
    // One per id. The revisions of a record rise, and a missing one has 0.
    std::vector<StateClaim> records = {};
    bool has_only_async_standbys = false;
  };

  // Returns null if the store has none.
  static StoreProbe* Of(StateStore& store) { return dynamic_cast<StoreProbe*>(store.row_store()); }

  virtual ~StoreProbe() = default;

  virtual void Probe(std::vector<GrainId> ids, bool reads_standbys, Duration timeout,
                     std::function<void(StatusOr<Sight>)> done) = 0;

  // Returns a number that rises before another server answers any call; nothing if a pooler hides that.
  virtual std::optional<uint64_t> connections_opened() const = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STORE_PROBE_H_
