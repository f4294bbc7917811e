// ReturnedValues passes the unread values of a receive buffer that has ended back to the SendQueue,
// where they wait for another receiver ahead of all sends. The lock of the channel guards it.
//
// Only the values of senders in this process return. A copy of a broadcast does not, because the
// other receivers have theirs, and a value from another process may be such a copy.

#ifndef QUERN_CHANNEL_SRC_LOCAL_RETURNED_VALUES_H_
#define QUERN_CHANNEL_SRC_LOCAL_RETURNED_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "local/ends.h"
#include "local/identity.h"
#include "local/roster.h"
#include "local/send_queue.h"

namespace quern::channel {

class ReturnedValues {
 public:
  ReturnedValues(const Identity& identity, const Roster& roster, SendQueue& queue)
      : identity_(identity), roster_(roster), queue_(queue) {}

  // Remembers a new sender, because its values may outlast it.
  void NoteSender(const SendEnd& end);

  // Empties a buffer that has left the roster. Returns how many of its values are lost.
  // SendQueue::Review() must follow.
  size_t TakeFrom(Inbox& inbox, Aftermath& after);

  // Return how many values wait for a receiver now, and how many have ever returned.
  size_t waiting() const;
  uint64_t total() const { return total_; }

 private:
  const Identity& identity_;
  const Roster& roster_;
  SendQueue& queue_;
  std::vector<uint64_t> senders_;  // the ids of the open ones and of the latest others
  // The parcels of returned values belong to these ends, which are not on the roster. So a close
  // does not reject the values, and the network does not see them.
  std::vector<std::shared_ptr<SendEnd>> stand_ins_;
  uint64_t total_ = 0;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_RETURNED_VALUES_H_
