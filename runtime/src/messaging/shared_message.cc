#include "messaging/shared_message.h"

#include <absl/cleanup/cleanup.h>

namespace quern::internal {

// The envelope keeps the shared value, too, because a handler may still have a reference to it.
void* UnshareMessage(Envelope* envelope) {
  SharedPart& part = *static_cast<SharedPart*>(envelope->storage());
  if (part.own != nullptr) return part.own;
  const size_t bytes = envelope->signature->message_bytes;
  void* const memory = AllocateBlock(bytes, BlockClassFor(bytes));
  absl::Cleanup free_if_thrown = [&] { FreeBlockMemory(memory, BlockClassFor(bytes)); };
  part.shared->CopyTo(memory);
  std::move(free_if_thrown).Cancel();
  part.value = memory;
  part.own = memory;
  return memory;
}

void EndSharedPart(Envelope* envelope) {
  const SharedPart part = *static_cast<SharedPart*>(envelope->storage());
  if (part.own != nullptr) {
    const Signature& signature = *envelope->signature;
    if (signature.destroy_message != nullptr) signature.destroy_message(part.own);
    FreeBlockMemory(part.own, BlockClassFor(signature.message_bytes));
  }
  part.shared->Release(1);
}

}  // namespace quern::internal
