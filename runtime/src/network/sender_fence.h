// A SenderFence makes the check of a sender's epoch and the push of its message one step. While it lives, no later
// activation of that sender passes its check or begins on this node.
//
//   SenderFence fence(epochs, message);
//   if (fence.has_refused()) return;  // the message has failed
//   receiver.Post(std::move(message).release());
//
// It has no effect on a message without EnvelopeExtra::is_fenced, and clears that mark. Its holder must not suspend,
// route a message or use the table of activations.

#ifndef QUERN_RUNTIME_SRC_NETWORK_SENDER_FENCE_H_
#define QUERN_RUNTIME_SRC_NETWORK_SENDER_FENCE_H_

#include <optional>
#include <utility>

#include "cell/message_receiver.h"
#include "messaging/envelope_extra.h"
#include "network/epoch_guard.h"
#include "network/services.h"
#include "quern/runtime/dead_letter_hold.h"

namespace quern::internal {

inline bool IsFenced(const Envelope& message) {
  const EnvelopeExtra* const extra = FindExtra(message);
  return extra != nullptr && extra->is_fenced;
}

inline EpochGuard& SenderEpochsOf(CellServices& services) {
  return static_cast<NetworkServices&>(services).sender_epochs();
}

class SenderFence {
 public:
  SenderFence(EpochGuard& epochs, RemoteMessage& message) : SenderFence(epochs, message.get()) {
    if (has_refused_) std::move(message).release();
  }
  // Takes the envelope if it refuses it.
  SenderFence(EpochGuard& epochs, Envelope* message) {
    if (!IsFenced(*message)) return;
    EnvelopeExtra& extra = *message->extra;
    extra.is_fenced = false;
    dead_letters_.emplace();
    Status fresh = epochs.CheckAndHold(extra.sender, extra.receiver() != nullptr, hold_);
    has_refused_ = !fresh.ok();
    if (!has_refused_) return;
    hold_.reset();
    RemoteMessage(message).Fail(std::move(fresh));
  }

  bool has_refused() const { return has_refused_; }

  // Lets successors pass before this object ends.
  void Open() {
    if (hold_.has_value()) Unlock();
  }

 private:
  // If it is inlined, GCC 12 warns that the lock may be uninitialized.
  [[gnu::noinline]] void Unlock() { hold_.reset(); }

  std::optional<DeadLetterHold> dead_letters_;  // their subscribers may send
  EpochGuard::Hold hold_;
  bool has_refused_ = false;
};

// Delivers a message to an actor. A router gets it unchecked, and fences it at the routee.
inline TellResult PostFenced(EpochGuard& epochs, Cell& cell, RemoteMessage&& message) {
  Envelope* const envelope = std::move(message).release();
  if (!IsFenced(*envelope)) return cell.Post(envelope);
  const bool has_mailbox = cell.TakesChains() || dynamic_cast<MessageReceiver*>(&cell) != nullptr;
  if (!has_mailbox) return cell.Post(envelope);
  const SenderFence fence(epochs, envelope);
  return fence.has_refused() ? TellResult::kUnreachable : cell.Post(envelope);
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_SENDER_FENCE_H_
