// Decodes the waiting jobs of all durable queues, and the unread messages of durable subscriptions, with the types
// of this program. It takes no job, and moves no subscriber. Blocks the thread.

#ifndef QUERN_NODE_SRC_RELEASE_QUEUE_CHECK_H_
#define QUERN_NODE_SRC_RELEASE_QUEUE_CHECK_H_

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "quern/channel/durable_store.h"
#include "quern/runtime/system.h"

namespace quern::internal {

struct CheckedQueue {
  std::string name;  // such as "the queue mails"
  size_t count = 0;
  std::map<std::string, size_t> refused = {};  // by the cause
  std::set<std::string> unknown_types = {};    // that this program uses in no channel or topic
};

// Returns those that are not empty. `system` decodes the Refs.
StatusOr<std::vector<CheckedQueue>> CheckQueues(DurableStore& store, System& system);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_RELEASE_QUEUE_CHECK_H_
