#include "actor/ended_actor.h"

#include <utility>

#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {

EndedActor::EndedActor(CellServices& services, LocalActor actor)
    : Cell(actor.id), services_(services), path_(std::move(actor.path)) {
  services_.AddRef();
}

EndedActor::~EndedActor() { services_.Release(); }

TellResult EndedActor::Post(Envelope* envelope) {
  if (!envelope->is_ask()) {
    services_.dead_letters().Add({.reason = services_.stopping() ? DeadLetterReason::kSystemStopping
                                                                 : DeadLetterReason::kStopped,
                                  .target = path_,
                                  .message = envelope->signature->message_name,
                                  .sender_id = SenderIdOf(*envelope)});
  }
  DropEnvelope(envelope, StopError(path_ + " has stopped", path_));
  return TellResult::kStopped;
}

Status EndedActor::StopAndWait(Duration timeout) {
  if (timeout > Duration::zero()) return absl::OkStatus();
  return absl::InvalidArgumentError("stop " + path_ + " and wait: the timeout must be above zero");
}

Status EndedActor::Request(LifeOrder) { return absl::UnavailableError(path_ + " has stopped"); }

}  // namespace quern::internal
