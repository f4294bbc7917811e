// The values that a receive has returned, and that come again unless they are acknowledged.
//
// Each belongs to its handle and its taker, which is the handler or the plain thread that has received
// it. Only that taker acknowledges it implicitly, because another one cannot know that the work is done.
// A handler that fails refuses its values. The values of a taker that has ended well pass to any caller.
//
// Functions that take an Aftermath, and the last two, need the lock of the channel.

#ifndef QUERN_CHANNEL_SRC_LOCAL_UNSETTLED_H_
#define QUERN_CHANNEL_SRC_LOCAL_UNSETTLED_H_

#include <cstdint>
#include <vector>

#include "local/waiting.h"
#include "quern/channel/internal/handles.h"

namespace quern::channel {

class Taker;

// The unsettled values of one receive buffer.
struct Unsettled {
  struct Value {
    uint64_t ticket;
    uint64_t handle;         // HandleState::id
    const Taker* taker;      // null once it has ended
    bool holds_end = false;  // its handle is closed, so the value counts among the handles
  };

  std::vector<Value> values;  // the oldest first
  uint64_t last_handle = 0;
};

// Notes that the caller has received the value with this ticket.
void NoteTaken(ReceiveEnd& end, HandleState& handle, uint64_t ticket);

// Acknowledges the caller's values, as its next receive does.
void SettleBeforeReceive(ReceiveEnd& end, const HandleState& handle, Aftermath& after);
// Settles the caller's values. A caller that has never received here was handed the oldest value of the handle.
void Settle(ReceiveEnd& end, const HandleState& handle, const Status& verdict, Aftermath& after);
// Settles the caller's values, and with an error all. The others keep the buffer open until they are settled.
void SettleAtClose(ReceiveEnd& end, const HandleState& handle, const Status& reason,
                   Aftermath& after);
// Refuses all values of the handle. With a null `why` the close of the buffer makes them come again.
void Abandon(ReceiveEnd& end, const HandleState& handle, const Status* why, Aftermath& after);

bool HasUnsettled(const ReceiveEnd& end, const HandleState& handle);
// Forgets the oldest value of an open handle, and returns its ticket, or 0.
uint64_t ForgetUnsettled(ReceiveEnd& end, const HandleState& handle);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_UNSETTLED_H_
