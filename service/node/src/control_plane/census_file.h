// The file in a data folder by which a node recognises its store after a restart. It has one line:
// "id=9f2c4a6b8d0e1f23 round=1 records=301 revision=977". The last word may be missing.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_CENSUS_FILE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_CENSUS_FILE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "quern/cluster/store_guard.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// The inverse of cluster::CensusIdText(). Returns nothing if `text` is no id.
std::optional<uint64_t> ParseCensusId(std::string_view text);

class CensusFile {
 public:
  // Reads the file, which may be missing. Blocks the thread.
  //   DATA_LOSS          It is corrupt.
  //   PERMISSION_DENIED  It may not be read.
  static StatusOr<std::unique_ptr<CensusFile>> Open(std::string path, Logger& logger);

  // Writes what is pending. Blocks the thread.
  ~CensusFile();
  CensusFile(const CensusFile&) = delete;
  CensusFile& operator=(const CensusFile&) = delete;

  // Returns what Open() has read.
  const cluster::KnownCensus& found() const { return found_; }

  // Replaces the file on a thread of its own: at once for another store, and within a second for another
  // count. A failure is logged. Never waits.
  void Keep(const cluster::KnownCensus& census);

 private:
  CensusFile(std::string path, cluster::KnownCensus found, Logger& logger,
             std::unique_ptr<remoting::AsioIo> thread);

  void WritePending();

  const std::string path_;
  const cluster::KnownCensus found_;
  Logger& logger_;

  // Used by the thread only.
  cluster::KnownCensus written_ = found_;
  cluster::KnownCensus pending_ = found_;
  bool is_scheduled_ = false;
  bool has_warned_ = false;

  const std::unique_ptr<remoting::AsioIo> thread_;  // last: it uses all members above
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_CENSUS_FILE_H_
