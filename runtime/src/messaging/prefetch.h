// Prefetches for the messages of other nodes. The I/O thread writes their envelopes and a worker
// reads and frees them, so each of their cache lines changes cores twice. Fetched one message ahead,
// the lines travel while the present message is handled.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_PREFETCH_H_
#define QUERN_RUNTIME_SRC_MESSAGING_PREFETCH_H_

#include <cstddef>

#include "memory/blocks.h"
#include "messaging/envelope_extra.h"

namespace quern::internal {

// Any address is allowed.
[[gnu::always_inline]] inline void PrefetchLines(const void* begin, size_t bytes) {
  constexpr size_t kLineBytes = 64;
  const char* const first = static_cast<const char*>(begin);
#pragma GCC unroll 8
  for (size_t at = 0; at < bytes; at += kLineBytes) PrefetchToWrite(first + at);
  PrefetchToWrite(first + bytes - 1);
}

// Prefetches the first bytes of the block of this class that the calling thread will allocate next.
[[gnu::always_inline]] inline void PrefetchNextBlock(uint8_t block_class, size_t bytes) {
  void* const block = TakeBlock(block_class);
  if (block == nullptr) return;
  PrefetchLines(block, bytes);
  FreeBlockMemory(block, block_class);
}

// Prefetches the extra of the first waiting message, and the envelope behind it. Consumer only.
inline void PrefetchWaiting(const MailboxNode* first) {
  if (first == nullptr) return;
  if (const EnvelopeExtra* extra = FindExtra(*static_cast<const Envelope*>(first))) {
    PrefetchLines(extra, sizeof *extra);
  }
  if (const MailboxNode* second = first->next.load(std::memory_order_relaxed)) {
    PrefetchLines(second, 2 * sizeof(Envelope));
  }
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_PREFETCH_H_
