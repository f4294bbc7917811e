// Infers from the network that a process has exited, for members that have opted into that
// (MembershipOptions::trust_connection_resets): the session with the process ended by FIN or RST, and its
// address then refuses connections or another process answers there. If the view has three or more
// members, two of them must have observed that. A firewall or a proxy can fake all of it.

#ifndef QUERN_CLUSTER_SRC_MEMBERSHIP_RESET_WITNESS_H_
#define QUERN_CLUSTER_SRC_MEMBERSHIP_RESET_WITNESS_H_

#include <functional>
#include <map>
#include <string>

#include "membership/context.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

class ResetWitness {
 public:
  // Called when enough members have observed it. `evidence` is a text for logs.
  using Proved = std::function<void(const Member& member, const std::string& evidence)>;

  ResetWitness(MembershipContext& context, Proved proved)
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

#endif  // QUERN_CLUSTER_SRC_MEMBERSHIP_RESET_WITNESS_H_
