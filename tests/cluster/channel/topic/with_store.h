// A fixture with a durable store in memory, in virtual time.

#ifndef QUERN_TESTS_CHANNEL_TOPIC_WITH_STORE_H_
#define QUERN_TESTS_CHANNEL_TOPIC_WITH_STORE_H_

#include "../../../runtime/collecting_logger.h"
#include "quern/channel/memory_durable_store.h"
#include "sim_topics.h"

namespace quern::topic::with_store {

using Text = std::string;

// One type in two releases of a program.
struct OldEvent {
  static constexpr std::string_view kQuernName = "event";
  std::variant<int> what;
};
struct NewEvent {
  static constexpr std::string_view kQuernName = "event";
  std::variant<int, Text> what;
};

class WithStore : public SimTopics {
 protected:
  ~WithStore() override { hubs_.clear(); }

  const std::shared_ptr<DurableStore> store_ =
      MemoryDurableStore({.clock = &time_, .executor = own_.get(), .value_bytes_max = 1000});
};

}  // namespace quern::topic::with_store

#endif  // QUERN_TESTS_CHANNEL_TOPIC_WITH_STORE_H_
