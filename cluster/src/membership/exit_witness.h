// Knows which processes have certainly exited, so that they can be evicted without waiting for their
// leases. Only positive evidence counts: the goodbye of the process, the answer of its kernel, or the word of
// an operator. The end of a session is only a reason to ask the kernel.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_WITNESS_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_WITNESS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "membership/context.h"

namespace quern::cluster::internal {

class ExitWitness {
 public:
  // Called when an exit is proved. `evidence` is a text for logs.
  using Proved = std::function<void(const Member& member, const std::string& evidence)>;

  ExitWitness(MembershipContext& context, Proved proved)
      : context_(context), proved_(std::move(proved)) {}

  // Returns the evidence for the member's exit, if there is any.
  std::optional<std::string> ProofFor(const Member& member) const;

  // Looks for a proof now, and again and again for the length of a lease: a process closes its sockets a
  // little before the kernel counts it as ended.
  void Watch(const remoting::ProcessId& process);

  // Takes the word of the process itself or of an operator.
  void Declare(const remoting::ProcessId& process, std::string evidence);

  // Withdraws that word, because the process lives.
  void OnSessionUp(const remoting::ProcessId& process) { declared_.erase(process); }

  // Forgets processes that have left the view.
  void OnView(const View& view);

 private:
  struct Watching {
    Time until;
    int64_t looks = 0;
    Executor::TimerId timer = 0;
  };

  void Look(const remoting::ProcessId& process);

  MembershipContext& context_;
  const Proved proved_;
  std::map<remoting::ProcessId, Watching> watches_;
  std::map<remoting::ProcessId, std::string> declared_;  // with the evidence
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_WITNESS_H_
