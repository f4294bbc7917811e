// A System can check the epoch of a message's sender in one step with the push into a mailbox, so that no
// message of a later activation gets in between. Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_DELIVERY_FENCE_H_
#define QUERN_RUNTIME_INTERNAL_DELIVERY_FENCE_H_

namespace quern {
class RemoteMessage;
}  // namespace quern

namespace quern::internal {

// Makes the next delivery fail the message with ABORTED (stale_epoch) if its sender is superseded by then. For a
// message of this node, only a successor counts whose messages have come over the network.
void FenceAtDelivery(RemoteMessage& message);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_DELIVERY_FENCE_H_
