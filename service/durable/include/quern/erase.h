// Erase() removes what Quern stores for one grain, as a user's request for deletion demands. State::Clear()
// is not enough for that: it keeps events, stored replies, the outbox, schedules and parked messages.
// docs/use/erasure.md lists what remains.
//
//   quern::Status On(const CloseAccount&, quern::Context& context) {
//     return quern::Erase(context.system(), id()).status();
//   }
//
//   auto erased = quern::Erase(system, {"user", "7"});  // from anywhere else
//
// Thread-safe.

#ifndef QUERN_ERASE_H_
#define QUERN_ERASE_H_

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

struct EraseOptions {
  // Bounds the whole call, as does the deadline of a handler that makes it. The grain waits for half of
  // it at most until its events are removed, and handles no message during that time.
  Duration timeout = std::chrono::seconds(30);
  // Datacenters whose stores you have deleted, as after their retirement. The call needs an answer of all others.
  std::vector<std::string> deleted_datacenters = {};
};

// The result of one call of Erase().
struct Erased {
  size_t schedules = 0;
  size_t parked_messages = 0;
  bool is_global = false;  // the home of the grain can move
};

// Removes the value of the grain with its JSON, and its events, maps, marks of set_mark(), unsent messages,
// stored replies, schedules and parked messages, in all datacenters. A restore into the same store does not bring
// them back. The ids of unexpired idempotency keys and the quern::Marks
// in its value stay, so that repeated messages are not applied again. A new message finds an empty grain.
//
// It activates the grain, and ends that activation. Its other handlers and OnDeactivate can no longer save;
// a handler of the grain that has called Erase() still can.
// Idempotent; after an error some content may remain, so call it again. Suspends;
// blocks a plain thread. Fails as an ask of the grain and State::Save() do, or with:
//   INVALID_ARGUMENT     The id is malformed, or of a named actor or one of Quern's own grains.
//   NOT_FOUND            No node hosts the kind.
//   FAILED_PRECONDITION  The caller is the constructor of the grain, or within one of its updates, or a client;
//                        or stored schedules have no host.
//   DEADLINE_EXCEEDED    The time is over, another datacenter has not answered, or the store still holds events
//                        for a projection that lags.
StatusOr<Erased> Erase(System& system, const GrainId& id, const EraseOptions& options = {});

}  // namespace quern

#endif  // QUERN_ERASE_H_
