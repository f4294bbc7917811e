// The places outside a state store that remember how far it has come: a file in the data folder, and a record of
// the control plane (docs/internals/stores.md). Both are written within about a second. Thread-safe.

#ifndef QUERN_NODE_SRC_STATE_STORE_STORE_WITNESSES_H_
#define QUERN_NODE_SRC_STATE_STORE_STORE_WITNESSES_H_

#include <memory>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "control_plane/census_file.h"
#include "quern/cluster/control_plane.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/internal/store_audit.h"

namespace quern::internal {

class StoreWitnesses {
 public:
  struct Options {
    std::string path;              // empty without a data folder
    cluster::ControlPlane* plane;  // may be null
    std::string key;
    Duration timeout;  // of the first read
    Duration read_every;
    Logger& logger;
  };

  // Reads both places. Fails as CensusFile::Open(), or with the error of the control plane. Blocks the thread.
  static StatusOr<std::unique_ptr<StoreWitnesses>> Open(Options options);

  // Writes what is pending. Blocks the thread.
  ~StoreWitnesses();
  StoreWitnesses(const StoreWitnesses&) = delete;
  StoreWitnesses& operator=(const StoreWitnesses&) = delete;

  // Returns the marks that Open() has read, and at later calls the last one of another node, if it is new.
  std::vector<StoreMark> TakeNews();

  // Never waits.
  void Keep(const StoreMark& mark);

 private:
  explicit StoreWitnesses(Options options);

  Status OpenPlane();
  void ExchangeLater();
  void Exchange(bool is_due);

  const Options options_;
  std::unique_ptr<CensusFile> file_;
  absl::Mutex mutex_;
  std::vector<StoreMark> news_ ABSL_GUARDED_BY(mutex_);
  StoreMark kept_ ABSL_GUARDED_BY(mutex_);

  // Used by the thread only.
  StoreMark written_;
  StoreMark last_seen_;
  Time read_at_ = SystemClock().Now();

  std::unique_ptr<remoting::AsioIo> thread_;  // null without a control plane
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_STORE_WITNESSES_H_
