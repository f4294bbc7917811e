// The stop of a System that a signal or RequestStop() has asked for. Unlike Stop(), it first lets actors and
// grains handle their mailboxes. A node of a cluster has a stop of its own for that (service/node/src/stop).

#ifndef QUERN_RUNTIME_SRC_SYSTEM_GRACEFUL_STOP_H_
#define QUERN_RUNTIME_SRC_SYSTEM_GRACEFUL_STOP_H_

#include <vector>

#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::internal {

// Stops the system within its stop_timeout. Blocks the thread. Fails as SystemCore::StopBy(), and with:
//   DEADLINE_EXCEEDED  Accepted tells were dropped; the text counts them.
Status StopGracefully(System& system);

// Adds the mailboxes of busy grains and actors to `work`. Blocks the thread.
void AddBusyMailboxes(System& system, std::vector<UnfinishedWork>& work);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_GRACEFUL_STOP_H_
