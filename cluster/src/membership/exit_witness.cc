#include "membership/exit_witness.h"

#include <chrono>

#include "quern/support/backoff.h"

namespace quern::cluster::internal {

std::optional<std::string> ExitWitness::ProofFor(const Member& member) const {
  if (const auto found = declared_.find(member.process_id); found != declared_.end()) {
    return found->second;
  }
  if (!context_.options.proof_of_exit || !context_.port->ProcessIsGone(member)) return std::nullopt;
  return "its process is gone from this machine";
}

void ExitWitness::Watch(const remoting::ProcessId& process) {
  if (process == context_.self()) return;
  Watching& watching = watches_[process];
  context_.executor.Cancel(watching.timer);
  watching = {.until = TimeAfter(context_.clock.Now(), context_.options.lease.length)};
  Look(process);
}

void ExitWitness::Declare(const remoting::ProcessId& process, std::string evidence) {
  if (context_.FindMember(process) == nullptr) return;
  declared_[process] = std::move(evidence);
  Watch(process);
}

void ExitWitness::Look(const remoting::ProcessId& process) {
  const auto found = watches_.find(process);
  if (found == watches_.end()) return;
  Watching& watching = found->second;
  const Member* const member = context_.FindMember(process);
  const std::optional<std::string> proof = member == nullptr ? std::nullopt : ProofFor(*member);
  if (member != nullptr && !proof && context_.clock.Now() < watching.until) {
    const support::Backoff backoff(std::chrono::milliseconds(1),
                                   context_.options.lease.renew_every / 2);
    watching.timer =
        context_.After(backoff.At(watching.looks++), [this, process] { Look(process); });
    return;
  }
  watches_.erase(found);
  if (proof) proved_(*member, *proof);
}

void ExitWitness::OnView(const View& view) {
  std::erase_if(declared_, [&](const auto& entry) { return view.Find(entry.first) == nullptr; });
}

}  // namespace quern::cluster::internal
