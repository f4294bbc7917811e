// The right to answer one request, which the copies of its Message share. Thread-safe.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_REPLY_SLOT_H_
#define QUERN_GOSSIP_SRC_MESSAGING_REPLY_SLOT_H_

#include <atomic>
#include <functional>
#include <utility>

#include "quern/gossip/message.h"

namespace quern::gossip {

using OnAnswer = std::function<void(StatusOr<Payload>)>;

class ReplySlot {
 public:
  explicit ReplySlot(OnAnswer send) : send_(std::move(send)) {}
  ~ReplySlot() {
    if (!used_) send_(absl::AbortedError("the request was dropped without an answer"));
  }
  ReplySlot(const ReplySlot&) = delete;
  ReplySlot& operator=(const ReplySlot&) = delete;

  // Returns false if there was an answer before.
  bool Send(StatusOr<Payload> answer) {
    if (used_.exchange(true)) return false;
    send_(std::move(answer));
    return true;
  }

 private:
  const OnAnswer send_;
  std::atomic<bool> used_ = false;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_REPLY_SLOT_H_
