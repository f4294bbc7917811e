// The facts by which a router keeps the order of messages when an activation ends.
//
// While a ReturnedMessages exists, its thread routes the messages that an activation has left
// unhandled. They are older than those that have arrived since it began to end, so a router that
// queues messages puts them first. Users never include this header.
//
// Owner only. It must not be held across a suspension.

#ifndef QUERN_RUNTIME_INTERNAL_RETURNED_MESSAGES_H_
#define QUERN_RUNTIME_INTERNAL_RETURNED_MESSAGES_H_

#include <string>
#include <string_view>
#include <utility>

#include <absl/functional/function_ref.h>

#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"

namespace quern {
class RemoteMessage;
struct SenderStamp;
}  // namespace quern

namespace quern::internal {

// Returns true for an ask whose asker does not wait, and may send more before the answer comes.
bool AskerContinues(const RemoteMessage& message);
void SetAskerContinues(RemoteMessage& message);
// Returns true if the calling code waits for this ask, and no other handler or fiber of its sender runs meanwhile.
bool AskerStandsStill(const RemoteMessage& ask);

// Returns the kind for which the message has arrived from a peer, or "" if it was sent in this process.
std::string_view KindAskedByPeer(const RemoteMessage& message);

// Keeps the result of Encode(), which from then on copies it and no longer calls the Codec.
void KeepEncoded(RemoteMessage& message, std::string body);

// Acts as RemoteMessage::Complete(). But a reply whose activation has a known successor is accepted if
// `ended_in_order` returns true for the epoch of that successor.
void CompleteAsk(RemoteMessage message, std::string_view encoded_reply, const SenderStamp& from,
                 absl::FunctionRef<bool(const Epoch& successor)> ended_in_order);

class ReturnedMessages {
 public:
  ReturnedMessages(const GrainId& id, const Epoch& epoch)
      : id_(id), epoch_(epoch), outer_(std::exchange(of_thread_, this)) {}
  ~ReturnedMessages() { of_thread_ = outer_; }
  ReturnedMessages(const ReturnedMessages&) = delete;
  ReturnedMessages& operator=(const ReturnedMessages&) = delete;

  // Returns the epoch of the activation of `id` whose messages this thread routes, or zero.
  static Epoch From(const GrainId& id) {
    return of_thread_ != nullptr && of_thread_->id_ == id ? of_thread_->epoch_ : Epoch();
  }

 private:
  static inline thread_local const ReturnedMessages* of_thread_ = nullptr;

  const GrainId& id_;
  const Epoch epoch_;
  const ReturnedMessages* const outer_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RETURNED_MESSAGES_H_
