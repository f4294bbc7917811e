#include "quern/outbox/outbox_state.h"

#include <optional>

#include "outbox/outbox_part.h"
#include "quern/runtime/internal/release_check.h"

namespace quern::outbox {

OutboxState::OutboxState(GrainBase* grain, std::vector<MessageType> types) {
  if (const std::optional<internal::OwnActivation> own = internal::OwnActivation::Get()) {
    part_ = std::make_unique<OutboxPart>(grain, *own, std::move(types));
  } else {
    internal::OutboxTypes listed;
    for (const MessageType& type : types) listed.emplace(type.name, type.sign);
    internal::ReleaseCheck::NoteOutbox(std::move(listed));
  }
}

OutboxState::~OutboxState() = default;

void OutboxState::Stage(const internal::Cell* receiver, std::string type, std::string bytes,
                        internal::Sign sign, const Status& encoded) {
  if (part_ == nullptr) return;
  if (!encoded.ok()) return part_->Stage(internal::CannotStore("send: the message", encoded));
  const std::optional<GrainId> to =
      receiver == nullptr ? std::nullopt : internal::GrainIdOf(*receiver);
  if (!to.has_value()) {
    return part_->Stage(absl::InvalidArgumentError(
        "the receiver of " + type + " is neither a grain nor a name from quern::Named()"));
  }
  if (const Status valid = to->Validate(); !valid.ok()) return part_->Stage(valid);
  sign = internal::SignBeside(sign, bytes);
  part_->Stage(Outgoing{{to->kind, to->key, std::move(type)}, std::move(bytes), sign});
}

size_t OutboxState::Discard(const GrainId& receiver) {
  return part_ == nullptr ? 0 : part_->Discard(receiver);
}

void OutboxState::ParkAfter(AnyDuration time) {
  if (part_ != nullptr) part_->relay().ParkAfter(time);
}

OutboxStats OutboxState::stats() const {
  if (part_ == nullptr) return {};
  return part_->relay().WithLanes([](const Lanes& lanes) { return lanes.stats(); });
}

}  // namespace quern::outbox
