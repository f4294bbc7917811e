// A CrashStore holds the CrashLedger of a cluster, and the ProcessRecord of each of its processes. They are
// in the control plane. An embedded one ends with its process, so the state store takes its place.
//
// The functions block the thread, and fail as the store does. The ledger may be used on any thread; the
// records of processes on a single one.

#ifndef QUERN_NODE_SRC_QUARANTINE_CRASH_STORE_H_
#define QUERN_NODE_SRC_QUARANTINE_CRASH_STORE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

class CrashStore {
 public:
  virtual ~CrashStore() = default;

  // A missing ledger is empty. The write fails if another one has followed the read.
  virtual StatusOr<cluster::Record> ReadLedger() = 0;
  virtual Status WriteLedger(const cluster::Record& ledger) = 0;
  // Reports the changes of other processes, on any thread. May return null.
  virtual std::unique_ptr<cluster::WatchHandle> WatchLedger(
      std::function<void(const std::string& bytes)> on_change) = 0;

  virtual StatusOr<std::vector<cluster::Record>> ListProcesses() = 0;
  virtual Status DeleteProcess(const cluster::Record& record) = 0;
  // Replaces the record of this process. An empty value deletes it.
  virtual Status WriteOwn(const std::string& value) = 0;

  // Returns false if one process at a time uses the store.
  virtual bool is_shared() const = 0;
};

// `own` names the record of this node. The plane and the catalog must outlive the last call.
std::unique_ptr<CrashStore> CrashStoreIn(cluster::ControlPlane& plane, const std::string& cluster,
                                         const std::string& own);
std::unique_ptr<CrashStore> CrashStoreIn(StateCatalog& catalog);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_QUARANTINE_CRASH_STORE_H_
