// A file whose lock a node holds for as long as it exists. The kernel releases the lock when the process
// ends (flock(2)), so a node that shares the folder learns of that, even from another pid namespace.
//
// A copy of the file is not locked either, as in a backup or on a disk that has moved to another machine. So
// the file names the boot, the device and the inode for which it was locked, and counts only there.
//
// Thread-safe. Its methods block the thread for a few system calls.

#ifndef QUERN_CLUSTER_SRC_NODE_EXIT_LOCK_H_
#define QUERN_CLUSTER_SRC_NODE_EXIT_LOCK_H_

#include <string>

#include "process/process_identity.h"
#include "quern/cluster/view.h"
#include "quern/runtime/status.h"
#include "quern/support/fd.h"

namespace quern::cluster {

class ExitLock {
 public:
  // Creates the folder if it is missing, and locks the file of `self`. With an empty folder it does nothing.
  ExitLock(std::string folder, const remoting::ProcessId& self, const ProcessIdentity& own);

  // Returns why the lock is not held. Others then wait for this node's lease, which is safe.
  const Status& status() const { return status_; }

  // Returns true only if that process has held its lock in this folder and boot, and does not any more.
  bool ShowsExitOf(const remoting::ProcessId& process) const;

  // Returns true if any process holds its lock in that folder.
  static bool IsHeldIn(const std::string& folder);

  // Deletes the files of processes that have ended and are not in the view.
  void DeleteFilesOutside(const View& view) const;

 private:
  Status Lock(const remoting::ProcessId& self);
  std::string PathOf(const remoting::ProcessId& process) const;
  std::string StampOf(const support::Fd& file) const;

  const std::string folder_;
  const std::string boot_;  // empty: unknown
  support::Fd file_;
  const Status status_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_EXIT_LOCK_H_
