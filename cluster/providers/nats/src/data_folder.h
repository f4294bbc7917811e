// The data folder of a nats-server, locked against use by a second server.
//
// Two servers on one folder would overwrite each other's records. The lock is a flock() on a file
// in the folder, so different paths and symbolic links do not matter. The server inherits the
// descriptor, so the kernel releases the lock only when the supervising process and its server have
// both ended, however they end.
//
// For a single thread.

#ifndef QUERN_CLUSTER_SRC_DATA_FOLDER_H_
#define QUERN_CLUSTER_SRC_DATA_FOLDER_H_

#include <cstdint>
#include <string>
#include <utility>

#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"
#include "quern/support/fd.h"

namespace quern::cluster {

class DataFolder {
 public:
  // Creates the folder if it is missing, closes it to other users, and locks it. If the file system
  // does not support locks, that is logged and accepted. Blocks for up to 1 s if another process holds the lock, and up to
  // 5 s while the server of a killed process ends.
  //   ALREADY_EXISTS      Another server uses the folder.
  //   RESOURCE_EXHAUSTED  Its disk is full.
  //   PERMISSION_DENIED   It cannot be created or written to.
  static StatusOr<DataFolder> Lock(const std::string& path, Logger& logger);

  // True while a server uses the folder. Never blocks.
  static bool IsInUse(const std::string& path);

  // As HasRoom(), for a folder locked by another process.
  static bool HasRoomIn(const std::string& path);

  // Releases the lock, even if other processes have inherited the descriptor. Idempotent.
  void Unlock();

  const std::string& path() const { return path_; }
  int lock_fd() const { return lock_.get(); }  // for the server to inherit

  // Returns the token of this folder's servers, which the first call generates. Fails as Lock().
  StatusOr<std::string> Token() const;

  // Returns false if the disk is too full to save anything useful.
  bool HasRoom() const;

  // Returns how many bytes a server may store here in total: the size of its files plus three
  // quarters of the free space.
  uint64_t Capacity() const;

 private:
  DataFolder(std::string path, support::Fd lock) : path_(std::move(path)), lock_(std::move(lock)) {}

  std::string path_;
  support::Fd lock_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_DATA_FOLDER_H_
