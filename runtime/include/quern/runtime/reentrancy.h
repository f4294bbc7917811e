// Reentrancy says whether an actor or grain handles further messages while one of its handlers
// waits for an answer.
//
//   using quern::Reentrancy;
//   auto alice = system.Spawn<Account>({.reentrancy = Reentrancy::kAllowAll}, "alice");
//   quern::Status hosted = system.Host<Cart>({.reentrancy = Reentrancy::kStash});
//   auto price = rates.Ask(Convert{40}, {.timeout = 200ms, .reentrancy = Reentrancy::kStash});
//
// In every mode one handler runs at a time, on one worker. Others of the same actor begin while it
// is suspended in an Ask or Await, and after the first of these also in its later waits, such as a
// Sleep or a lock. None begins during a write of a State, or in a hook such as OnStart. So the
// actor's members may have changed after an Ask. A handler that has got its answer continues when
// the running one ends or suspends, for whatever reason. With kAllowAll two actors may ask each
// other and both finish; asking back is not a cycle then.
//
// While the function of a State's Update() runs or waits, no other handler of its grain begins or continues.
//
// A stop or a failure cancels the handlers that wait. OnStop and the destructor run after the last
// handler has ended; restarts and passivation wait for it, too. Timers continue to tick. grain.h
// says when a grain ends.

#ifndef QUERN_RUNTIME_REENTRANCY_H_
#define QUERN_RUNTIME_REENTRANCY_H_

#include <cstdint>
#include <optional>

#include "quern/runtime/clock.h"

namespace quern {

enum class Reentrancy : uint8_t {
  kOff,       // one handler from beginning to end; a single ask cannot change that
  kStash,     // the same, unless a single ask says kAllowAll; an ask that does not holds back
              // messages whose handlers have not begun, in order of arrival, until it has ended
  kAllowAll,  // further messages are handled, unless a single ask says kStash
};

// The options of a single ask.
struct AskOptions {
  Duration timeout = Duration::min();  // the default: SystemOptions::default_ask_timeout
  // Overrides the mode for this ask. kAllowAll in an actor that is kOff fails with
  // FAILED_PRECONDITION.
  std::optional<Reentrancy> reentrancy = std::nullopt;
  // Sends the ask, and waits for its answer, even while the asking actor is being stopped and after
  // the deadline of the ask that it handles. Meant for giving back a lock, a lease or a permit.
  // Only its own timeout bounds it: the stop waits for it, and so do other handlers of a reentrant
  // actor.
  bool uninterruptible = false;
  // Lets IsHandlerError() tell an error of the handler from one of the runtime. The mark is a payload,
  // so the error no longer equals the Status that the handler has returned.
  bool mark_handler_errors = false;
  // Allows a reply that this node has kept: it shows each change that the grain had confirmed this long
  // before the call (docs/use/local-reads.md). An actor is always asked. INVALID_ARGUMENT if it is
  // negative, or if the message is no read (kIsRead).
  Duration max_age = Duration::zero();
};

}  // namespace quern

#endif  // QUERN_RUNTIME_REENTRANCY_H_
