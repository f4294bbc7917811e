// A StateCatalog that is also a RestoreTarget is notified when an import of all kinds has succeeded. A
// store that refuses grains after a loss of records serves them again from then on.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_RESTORE_TARGET_H_
#define QUERN_RUNTIME_INTERNAL_RESTORE_TARGET_H_

#include <string>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class RestoreTarget {
 public:
  virtual ~RestoreTarget() = default;

  // An error becomes that of the import. Blocks the thread.
  virtual Status OnRestored(Duration timeout) = 0;

  // Returns true for the catalog of a control plane, whose store keeps records of the kind quern.store as they are.
  virtual bool is_control_plane() const { return false; }
  // Returns how a loss has shown that the census of that plane notes, or "". Blocks the thread.
  virtual StatusOr<std::string> ReadLossInCensus(Duration /*timeout*/) { return std::string(); }
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RESTORE_TARGET_H_
