// Proves that a process has exited, so that it can be evicted after about a second instead of after
// its whole lease. The proof: the session with the process ended by FIN or RST, and its address
// then refuses connections or another process answers there. If the view has three or more members,
// two of them must have observed that. On the same machine, the operating system's answer is proof
// enough.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_WITNESS_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_WITNESS_H_

#include <functional>
#include <map>
#include <string>

#include "membership/context.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class ExitWitness {
 public:
  // Called when an exit is proved. `evidence` is a text for logs.
  using Proved = std::function<void(const Member& member, const std::string& evidence)>;

  ExitWitness(MembershipContext& context, Proved proved)
      : context_(context), proved_(std::move(proved)) {}

  void OnSessionUp(const remoting::ProcessId& process) { cases_.erase(process); }
  void OnSessionDown(const remoting::SessionEnd& end);
  // Looks for the proof anew. A refusal alone remains no proof, because a firewall may have sent it.
  void OnSuspicion(const remoting::ProcessId& process);
  void OnWitness(const remoting::NodeIdentity& from, const v1::ExitWitnessed& message);

  // Forgets processes that have left the view.
  void OnView(const View& view);

  // Probes the process again, after an eviction based on this proof has failed.
  void Recheck(const remoting::ProcessId& process);

  // Returns true if the operating system reports that the member's process is gone.
  bool IsGone(const Member& member) const;

  // Returns true if this member has observed the exit, whether or not another one has.
  bool HasWitnessed(const remoting::ProcessId& process) const {
    const auto found = cases_.find(process);
    return found != cases_.end() && found->second.witnessed;
  }

  void Reset() { cases_.clear(); }

 private:
  struct Case {
    bool session_ended = false;
    bool witnessed = false;  // this member has observed the exit
    int probes = 0;
    std::map<remoting::ProcessId, Time> others;  // other witnesses, and when they last reported
  };

  const Member* Subject(const remoting::ProcessId& process) const;
  void Probe(const remoting::ProcessId& process);
  void OnProbed(const remoting::ProcessId& process, remoting::ProbeResult result);
  void Tell(const remoting::ProcessId& process);
  void Judge(const remoting::ProcessId& process);
  Duration pause() const { return context_.options.lease.renew_timeout / 10; }

  MembershipContext& context_;
  const Proved proved_;
  std::map<remoting::ProcessId, Case> cases_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_EXIT_WITNESS_H_
