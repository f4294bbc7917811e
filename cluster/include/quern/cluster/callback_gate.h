// Ends a stream of callbacks safely: once Close() has returned, no callback begins, and one that
// ran on another thread has returned. Used by the watch handles of control plane providers.
//
//   CallbackGate gate;
//   gate.Run([&] { on_event(event); });  // the provider's thread, one at a time
//   gate.Close();                        // the handle's destructor, also from inside a callback
//
// Thread-safe. Close() blocks the thread while a callback runs on another one.

#ifndef QUERN_CLUSTER_CALLBACK_GATE_H_
#define QUERN_CLUSTER_CALLBACK_GATE_H_

#include "quern/runtime/internal/callback_gate.h"

namespace quern::cluster {

using CallbackGate = ::quern::internal::CallbackGate;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_CALLBACK_GATE_H_
