// A TellResult says what became of a Tell. Tell never waits, and a refused message is also
// recorded as a dead letter. An accepted one can still be lost (docs/concepts/guarantees.md).

#ifndef QUERN_RUNTIME_TELL_RESULT_H_
#define QUERN_RUNTIME_TELL_RESULT_H_

#include <cstdint>
#include <string_view>

namespace quern {

enum class TellResult : uint8_t {
  kAccepted,     // in the mailbox, or on its way to another node
  kFull,         // the bounded mailbox or the queue of messages to that node is full
  kStopped,      // the target has stopped, or the Ref is empty
  kUnreachable,  // its node cannot be reached, it is too large, a GrainFilter refused it, or a
                 // mailbox, a Codec or a key function threw
};

// Returns "accepted", "full", "stopped" or "unreachable".
std::string_view TellResultName(TellResult result);

}  // namespace quern

#endif  // QUERN_RUNTIME_TELL_RESULT_H_
