// A SharedMessage lets many tells carry one immutable value. Their envelopes hold a SharedPart in place of
// the message. Code that may change the message gets a copy of its own (Envelope::message()).
//
//   auto* shared = new SharedMessage(value, copy, /*users=*/2);
//   first.Post(shared->Envelop(block, signature, index));
//   second.Post(shared->Envelop(other_block, signature, index));  // the last that ends frees `shared`
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_SHARED_MESSAGE_H_
#define QUERN_RUNTIME_SRC_MESSAGING_SHARED_MESSAGE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

#include "memory/blocks.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

class SharedMessage : public InBlock {
 public:
  static constexpr uint8_t kEnvelopeClass = BlockClassFor(sizeof(Envelope) + sizeof(SharedPart));

  // Each of the `users` is passed to an envelope by Envelop(), or ended by Release().
  SharedMessage(std::shared_ptr<const void> value, CopyMessage copy, int users)
      : users_(users), value_(std::move(value)), copy_(copy) {}

  // Returns a tell whose message is the value, in a block of kEnvelopeClass.
  Envelope* Envelop(void* block, const Signature& signature, uint16_t index_hint) {
    constexpr EnvelopeShape kShape{kEnvelopeClass, Envelope::kBuilt | Envelope::kShared};
    auto* const envelope = ::new (block) Envelope(&signature, index_hint, kShape);
    ::new (envelope->storage()) SharedPart{value_.get(), this, nullptr};
    return envelope;
  }

  // Each release publishes its user's reads of the value, and the last one acquires them all before the
  // value may be destroyed.
  void Release(int users) {
    if (users_.fetch_sub(users, std::memory_order_acq_rel) == users) delete this;
  }

  // Constructs a copy of the value in `memory`. Throws what the copy constructor throws.
  void CopyTo(void* memory) const { copy_(value_.get(), memory); }

 private:
  std::atomic<int> users_;
  const std::shared_ptr<const void> value_;  // shared with its other holders, such as queues
  const CopyMessage copy_;
};

// Destroys the SharedPart of an envelope, with its own copy if it has one.
void EndSharedPart(Envelope* envelope);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_SHARED_MESSAGE_H_
