#include "coordination/lock_calls.h"

#include <algorithm>
#include <string>

#include <absl/strings/str_cat.h>

#include "coordination/lock_service.h"
#include "coordination/system_end.h"
#include "quern/cluster/lock_limits.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/runtime_waits.h"
#include "quern/runtime/system.h"

namespace quern::cluster {
namespace {

constexpr Duration kEligibleCheckEvery = std::chrono::milliseconds(200);

Status CheckName(const LockName& name) {
  if (!name.text.empty() && name.text.size() <= kLockNameBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("its name has ", name.text.size(), " bytes; give it 1 to ", kLockNameBytesMax));
}

Status CheckTerms(const LockRequest::Terms& terms) {
  if (terms.value.size() <= kLockValueBytesMax) return CheckName(terms.name);
  return absl::InvalidArgumentError(absl::StrCat("the value has ", terms.value.size(),
                                                 " bytes; the limit is ", kLockValueBytesMax));
}

Status AwaitEligible(const LockRequest::Terms& terms, const Patience& patience) {
  Monitor nothing;
  while (terms.eligible && !terms.eligible()) {
    const Time now = patience.system.clock().Now();
    if (now >= patience.deadline)
      return absl::DeadlineExceededError("the candidate is not eligible");
    const Time next = std::min(TimeAfter(now, kEligibleCheckEvery), patience.deadline);
    if (nothing.Await({patience.system, next, patience.stop}, [] { return false; }) ==
        Awaited::kCancelled) {
      return CancelledWait();
    }
    auto& service = patience.system.Service<LockService>();
    if (Status node = service.AwaitPort(patience, false).status(); !node.ok()) return node;
  }
  return absl::OkStatus();
}

StatusOr<LockGuard> AcquireOnAnyNode(const LockRequest::Terms& terms, const Patience& patience,
                                     bool needs_quorum) {
  auto& service = patience.system.Service<LockService>();
  // A call that does not wait for the lock does not wait for a node or a quorum either.
  const Patience gate{patience.system, terms.queues ? patience.deadline : Time::min(),
                      patience.stop};
  for (;;) {
    if (patience.stop.stop_requested()) return CancelledWait();
    if (Status eligible = AwaitEligible(terms, gate); !eligible.ok()) return eligible;
    const StatusOr<std::shared_ptr<LockPort>> port =
        service.AwaitPort(gate, needs_quorum, terms.name.scope);
    if (!port.ok()) return port.status();
    const std::shared_ptr<LockRequest> request = (*port)->Submit(patience.system, terms);
    const Dismissal end = request->AwaitGrant(patience);
    if (!end.why.ok()) {
      if (end.may_rejoin && patience.system.clock().Now() < patience.deadline) continue;
      return end.why;
    }
    LockGuard guard(request);
    // The wait may have been long.
    if ((needs_quorum && !service.HasQuorum()) || !request->IsEligible()) continue;
    request->LoseOn(patience.stop);
    return guard;
  }
}

StatusOr<LockState> Read(const LockName& name, bool follows, bool needs_record,
                         const Patience& patience, absl::FunctionRef<bool(const LockState&)> wanted,
                         std::shared_ptr<LockReading>* reading) {
  if (Status valid = CheckName(name); !valid.ok()) return valid;
  for (;;) {
    if (*reading == nullptr) {
      const auto port =
          patience.system.Service<LockService>().AwaitPort(patience, false, name.scope);
      if (!port.ok()) return port.status();
      *reading = std::make_shared<LockReading>(name, follows, needs_record);
      (*port)->Submit(*reading);
    }
    const SystemEnd::Callback on_end(SystemEnd::Of(patience.system),
                                     [kept = *reading] { kept->Dismiss({SystemEnd::Why()}); });
    LockState state;
    const Dismissal end = (*reading)->Await(patience, wanted, &state);
    if (end.why.ok()) return state;
    if (end.may_rejoin || absl::IsDataLoss(end.why)) reading->reset();
    if (!end.may_rejoin || patience.system.clock().Now() >= patience.deadline) return end.why;
  }
}

}  // namespace

Status About(std::string_view call, const LockName& name, const Status& status) {
  if (status.ok()) return status;
  const std::string prefix = std::string(call) + (call.empty() ? "" : " ") + name.ToString();
  return quern::internal::Reworded(status, absl::StrCat(prefix, ": ", status.message()));
}

Patience PatienceOf(System& system, Duration timeout) {
  return {system, TimeAfter(system.clock().Now(),
                            timeout > Duration::zero() ? timeout : kLockTimeoutDefault)};
}

StatusOr<LockGuard> AcquireLock(System& system, LockRequest::Terms terms,
                                const LockOptions& options) {
  terms.value = options.value;
  terms.queues &= options.timeout > Duration::zero();
  const char* const call = terms.name.is_election ? "win" : "acquire";
  if (Status valid = CheckTerms(terms); !valid.ok()) return About(call, terms.name, valid);
  Patience patience = PatienceOf(system, options.timeout);
  patience.stop = options.stop;
  terms.deadline = patience.deadline;
  StatusOr<LockGuard> guard = AcquireOnAnyNode(terms, patience, options.require_quorum);
  quern::internal::NoteEffectIfOk(guard.status());
  if (!guard.ok()) return About(call, terms.name, guard.status());
  return guard;
}

StatusOr<LockState> ReadLock(const LockName& name, const Patience& patience, bool needs_record) {
  std::shared_ptr<LockReading> reading;
  StatusOr<LockState> state = Read(
      name, /*follows=*/false, needs_record, patience, [](const LockState&) { return true; },
      &reading);
  if (state.ok()) return state;
  // The obstacle of a lock may still be its holder, for which a reading does not wait.
  const bool is_unanswered = absl::IsDeadlineExceeded(state.status());
  return About("query", name, is_unanswered ? Obstacle().Get() : state.status());
}

StatusOr<LockState> FollowLock(const LockName& name, const Patience& patience, bool needs_record,
                               absl::FunctionRef<bool(const LockState&)> wanted,
                               std::shared_ptr<LockReading>* reading) {
  StatusOr<LockState> state = Read(name, /*follows=*/true, needs_record, patience, wanted, reading);
  if (!state.ok()) return About("observe", name, state.status());
  return state;
}

}  // namespace quern::cluster
