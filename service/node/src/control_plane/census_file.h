// The file in a data folder by which a node recognises its store after a restart. It has one line:
// "id=9f2c4a6b8d0e1f23 round=1 records=301 revision=977". The last word may be missing.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_CENSUS_FILE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_CENSUS_FILE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "control_plane/note_file.h"
#include "quern/cluster/store_guard.h"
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

  // Returns what Open() has read.
  const cluster::KnownCensus& found() const { return found_; }

  // Replaces the file on a thread of its own: at once for another store, and within a second for another
  // count. A failure is logged. Never waits.
  void Keep(const cluster::KnownCensus& census);

 private:
  CensusFile(cluster::KnownCensus found, std::unique_ptr<NoteWriter> writer)
      : found_(found), writer_(std::move(writer)) {}

  const cluster::KnownCensus found_;
  std::atomic<uint64_t> id_ = found_.id;  // of the last census
  std::atomic<uint64_t> round_ = found_.round;
  const std::unique_ptr<NoteWriter> writer_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_CENSUS_FILE_H_
