// An ExitProof lets other processes of this machine see that its owner has ended, by the same means as those of
// membership: the kernel's list of processes, and a file lock (docs/internals/cluster.md).
//
// Users never include this header. Thread-safe. Its methods block the thread for a few system calls.

#ifndef QUERN_CLUSTER_INTERNAL_EXIT_PROOF_H_
#define QUERN_CLUSTER_INTERNAL_EXIT_PROOF_H_

#include <memory>
#include <string>

namespace quern::cluster::internal {

class ExitProof {
 public:
  // `folder` is for these locks only. It may be empty.
  explicit ExitProof(std::string folder);
  ~ExitProof();

  // Returns the bytes by which others name the owner.
  std::string Describe() const;

  // Returns true only if the ExitProof with that description no longer exists.
  bool ShowsExitOf(const std::string& description) const;

 private:
  struct Parts;

  const std::unique_ptr<const Parts> parts_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_EXIT_PROOF_H_
