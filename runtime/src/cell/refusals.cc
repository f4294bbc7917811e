#include "cell/refusals.h"

#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "cell/message_receiver.h"
#include "mailbox/queue_faults.h"
#include "quern/runtime/death_watch.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/message_source.h"
#include "quern/runtime/logger.h"

namespace quern::internal {
namespace {

// Returns true for ticks and Terminated messages: losing them when their actor ends is normal, so
// they are no dead letters. Nor is a placeholder, whose source still has the message.
bool EndsWithItsActor(const Envelope& envelope) {
  const EnvelopeExtra* extra = FindExtra(envelope);
  const bool is_tick = extra != nullptr && extra->is_tick;
  return is_tick || envelope.signature == &kSignature<TerminatedSignature> ||
         IsPlaceholder(envelope);
}

}  // namespace

void RefuseStopped(const MessageReceiver& cell, Envelope* envelope) {
  const std::string path = cell.Path();
  if (!envelope->is_ask() && !EndsWithItsActor(*envelope)) {
    cell.services().dead_letters().Add(
        *envelope,
        cell.services().stopping() ? DeadLetterReason::kSystemStopping : DeadLetterReason::kStopped,
        path);
  }
  Status why;
  if (envelope->is_ask()) {
    const std::string cause = cell.EndCause();
    why = StopError(absl::StrCat(path, " has stopped", cause.empty() ? "" : ": ", cause), path);
  }
  DropEnvelope(envelope, std::move(why));
}

void RefuseFull(const MessageReceiver& cell, Envelope* envelope, DeadLetterReason reason) {
  const std::string path = cell.Path();
  if (!envelope->is_ask()) cell.services().dead_letters().Add(*envelope, reason, path);
  DropEnvelope(envelope, absl::ResourceExhaustedError("the mailbox of " + path + " is full"));
}

void RefuseUnhandled(const MessageReceiver& cell, Envelope* envelope) {
  const std::string path = cell.Path();
  const std::string_view name = envelope->signature->message_name;
  cell.services().dead_letters().Add(*envelope, DeadLetterReason::kUnhandled, path);
  DropEnvelope(envelope, absl::FailedPreconditionError(absl::StrCat(
                             path, " does not handle ", absl::string_view(name.data(), name.size()),
                             " in its present state")));
}

void Refuse(const MessageReceiver& cell, Envelope* envelope, DeadLetterReason reason, Status why) {
  if (!envelope->is_ask() && !EndsWithItsActor(*envelope)) {
    if (cell.services().stopping()) reason = DeadLetterReason::kSystemStopping;
    cell.services().dead_letters().Add({.reason = reason,
                                        .target = cell.Path(),
                                        .message = envelope->signature->message_name,
                                        .sender_id = SenderIdOf(*envelope),
                                        .why = std::string(why.message())});
  }
  DropEnvelope(envelope, std::move(why));
}

void EndQueueFaults(const MessageReceiver& cell, const QueueFaults& faults, Envelope* refused) {
  const std::string mailbox = "the mailbox of " + cell.Path();
  for (Envelope* envelope : faults.destroyed()) {
    Refuse(cell, envelope, DeadLetterReason::kDropped,
           absl::ResourceExhaustedError(mailbox + " has dropped the message"));
  }
  Status thrown = DescribeException(faults.thrown(), mailbox);
  if (refused != nullptr)
    return Refuse(cell, refused, DeadLetterReason::kFailed, std::move(thrown));
  if (thrown.ok()) return;
  cell.services().logger().Log(LogLevel::kError, "a mailbox has thrown",
                               {{"actor", cell.Path()}, {"why", thrown.ToString()}});
}

Status HookCycle(const Cell& cell, const Cell& awaited) {
  return WithReason(absl::FailedPreconditionError(
                        absl::StrCat("ask cycle: ", cell.Path(), " asks ", awaited.Path(),
                                     " in OnStart, OnActivate or OnStop, and ", awaited.Path(),
                                     " waits for that hook to end. Use Tell() in the hook")),
                    Reason::kAskCycle);
}

void ScreenAsks(MessageReceiver& cell) {
  cell.SetScreened(true);
  FailUnanswerableAsks(cell);
}

void FailUnanswerableAsks(MessageReceiver& cell) {
  for (Envelope* envelope : cell.messages().Asks()) {
    const CallChain* askers = envelope->ask().chain;
    if (askers == nullptr || envelope->ask_state.load(std::memory_order_relaxed) != 0) continue;
    if (Status why = cell.Hopeless(*askers); !why.ok()) FailAsk(envelope, std::move(why));
  }
}

bool RefuseUnanswerable(const MessageReceiver& cell, Envelope* envelope) {
  const CallChain* askers = envelope->ask().chain;
  if (askers == nullptr) return false;
  Status why = cell.Hopeless(*askers);
  if (why.ok()) return false;
  DropEnvelope(envelope, std::move(why));
  return true;
}

}  // namespace quern::internal
