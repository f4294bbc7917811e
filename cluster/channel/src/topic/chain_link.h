// A ChainLink is one message in the list that the Cursors of a pattern read. It is reference-counted,
// and has a reference to its successor, so a reader needs only one for all later messages.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_TOPIC_CHAIN_LINK_H_
#define QUERN_CHANNEL_SRC_TOPIC_CHAIN_LINK_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "topic/shared_message.h"

namespace quern::topic {

// A place in the list: the number of messages before it, and their encoded size.
struct ChainPlace {
  uint64_t number = 0;
  uint64_t bytes = 0;
};

struct ChainLink {
  // Gives up references to a link, which may be null. Each release publishes the reads of its thread,
  // and the last one acquires them before the link is freed.
  static void Release(ChainLink* link, size_t count = 1) {
    while (link != nullptr && link->refs.fetch_sub(count, std::memory_order_acq_rel) == count) {
      delete std::exchange(link, link->next.load(std::memory_order_relaxed));
      count = 1;
    }
  }

  const SharedMessage::Ptr message;
  const ChainPlace begin;
  const ChainPlace end;
  std::atomic<ChainLink*> next{nullptr};
  std::atomic<size_t> refs;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_CHAIN_LINK_H_
