#include "membership/reset_witness.h"

#include <algorithm>
#include <utility>

#include "fault_injection.h"
#include "quern/cluster/protocol_message.h"
#include "view/view_record.h"

namespace quern::cluster::internal {
namespace {

// Returns true if the end of the session suggests that the process has exited. A connection closed
// for any reason other than shutdown says nothing about the process.
bool EndsAProcess(const remoting::SessionEnd& end) {
  if (Injected(ProtocolFault::kRefusalIsExit)) return true;
  const bool by_peer =
      end.how == remoting::StreamEnd::kFin || end.how == remoting::StreamEnd::kReset;
  return by_peer && (end.reason == remoting::CloseReason::kNone ||
                     end.reason == remoting::CloseReason::kShutdown);
}

}  // namespace

// Returns the member if its exit can be proved at all, else nullptr.
const Member* ResetWitness::Subject(const remoting::ProcessId& process) const {
  const bool trusts =
      context_.options.trust_connection_resets || Injected(ProtocolFault::kRefusalIsExit);
  if (!trusts || !context_.options.proof_of_exit || context_.view == nullptr) return nullptr;
  if (process == context_.options.self.process_id) return nullptr;
  const Member* member = context_.view->Find(process);
  const bool provable =
      member != nullptr && (member->exit_provable || Injected(ProtocolFault::kRefusalIsExit));
  return provable ? member : nullptr;
}

void ResetWitness::OnSessionDown(const remoting::SessionEnd& end) {
  const remoting::ProcessId process = end.peer.process_id;
  if (Subject(process) == nullptr || !EndsAProcess(end)) return;
  Case& exit = cases_[process];
  exit.session_ended = true;
  exit.probes = 0;
  Probe(process);
}

void ResetWitness::OnSuspicion(const remoting::ProcessId& process) {
  const auto found = cases_.find(process);
  const bool gave_up = found != cases_.end() && found->second.probes > kExitProbesMax;
  if (!gave_up) return;
  found->second.probes = 0;
  Probe(process);
}

void ResetWitness::Recheck(const remoting::ProcessId& process) {
  const auto found = cases_.find(process);
  if (found == cases_.end() || !found->second.session_ended) return;
  found->second.witnessed = false;
  Probe(process);
}

void ResetWitness::Probe(const remoting::ProcessId& process) {
  const Member* member = Subject(process);
  const auto found = cases_.find(process);
  if (member == nullptr || found == cases_.end() || !found->second.session_ended) return;
  if (++found->second.probes > kExitProbesMax) return;
  context_.port->ProbeMember(member->peer(), context_.options.lease.renew_timeout,
                             context_.Posted([this, process](remoting::ProbeResult result) {
                               OnProbed(process, result);
                             }));
}

void ResetWitness::OnProbed(const remoting::ProcessId& process, remoting::ProbeResult result) {
  const auto found = cases_.find(process);
  const Member* member = Subject(process);
  if (member == nullptr || found == cases_.end() || !found->second.session_ended) return;
  switch (result) {
    case remoting::ProbeResult::kSameProcess:
      found->second = Case{.others = std::move(found->second.others)};
      return;
    case remoting::ProbeResult::kInconclusive:
      context_.After(pause(), [this, process] { Probe(process); });
      return;
    case remoting::ProbeResult::kRefused:
    case remoting::ProbeResult::kOtherProcess:
      found->second.witnessed = true;
      Tell(process);
      Judge(process);
  }
}

// Repeats the message while it remains true, because messages may get lost and a witness counts
// only for a short time.
void ResetWitness::Tell(const remoting::ProcessId& process) {
  const auto found = cases_.find(process);
  const Member* subject = Subject(process);
  if (subject == nullptr || found == cases_.end() || !found->second.witnessed) return;
  v1::ExitWitnessed message;
  message.set_view_version(context_.view->version);
  message.set_node_id(subject->node_id);
  message.set_process_id(ToBytes(process));
  message.set_incarnation(subject->incarnation);
  const remoting::SystemBody body = Pack(message);
  for (const Member& member : context_.view->members) {
    const bool other =
        member.process_id != process && member.process_id != context_.options.self.process_id;
    if (other) context_.port->SendToMember(member.peer(), body);
  }
  context_.After(context_.options.lease.renew_every / 2, [this, process] { Tell(process); });
}

void ResetWitness::OnWitness(const remoting::NodeIdentity& from, const v1::ExitWitnessed& message) {
  const StatusOr<remoting::ProcessId> process = ParseProcessId(message.process_id());
  if (!process.ok() || context_.view == nullptr) return;
  const Member* subject = Subject(*process);
  const bool of_this_incarnation =
      subject != nullptr && subject->incarnation == message.incarnation();
  const bool by_a_member = context_.view->Find(from.process_id) != nullptr &&
                           from.process_id != context_.options.self.process_id &&
                           from.process_id != *process;
  if (!of_this_incarnation || !by_a_member) return;
  cases_[*process].others[from.process_id] = context_.clock.Now();
  Judge(*process);
}

void ResetWitness::Judge(const remoting::ProcessId& process) {
  const auto found = cases_.find(process);
  const Member* subject = Subject(process);
  if (subject == nullptr || found == cases_.end() || !found->second.witnessed) return;
  const Time now = context_.clock.Now();
  const auto others = std::ranges::count_if(found->second.others, [&](const auto& witness) {
    // A witness repeats its message at the pace of its own lease.
    const Member* teller = context_.view->Find(witness.first);
    const Duration pace = teller == nullptr ? Duration::zero() : context_.LeaseLengthOf(*teller);
    return witness.second >= now - std::max(2 * context_.options.lease.renew_every, pace / 5);
  });
  const bool two_needed =
      context_.view->members.size() >= 3 && !Injected(ProtocolFault::kRefusalIsExit);
  if (two_needed && others == 0) return;
  proved_(*subject, others > 0 ? "session ended and address refuses, seen by two members"
                               : "session ended and address refuses");
}

void ResetWitness::OnView(const View& view) {
  std::erase_if(cases_, [&](const auto& entry) { return view.Find(entry.first) == nullptr; });
}

}  // namespace quern::cluster::internal
