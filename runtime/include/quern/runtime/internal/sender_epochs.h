// A System remembers the highest epoch of each grain that it has heard from, and refuses lower ones.
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_SENDER_EPOCHS_H_
#define QUERN_RUNTIME_INTERNAL_SENDER_EPOCHS_H_

namespace quern {
struct Epoch;
class RemoteMessage;
class System;
}  // namespace quern

namespace quern::internal {

// Forgets these epochs. For a process that has outlived all nodes, whose successors may count anew.
void ForgetSenderEpochs(System& system);

// Returns true if a later activation of the grain that has sent this message has reached the message's System
// over the network.
bool HasHeardFromSuccessor(const RemoteMessage& message);

// Makes a message that has not left its System count as one of another activation of its sender. Owner only.
void SetSenderEpoch(RemoteMessage& message, const Epoch& epoch);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SENDER_EPOCHS_H_
