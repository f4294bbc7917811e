// A transaction's messages to a grain that it has locked are of use only to the activation that has granted the
// lock. A router must not let them wait for a successor, because that activation ends only after they have arrived.
// Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_HELD_LOCK_H_
#define QUERN_RUNTIME_INTERNAL_HELD_LOCK_H_

namespace quern {
class RemoteMessage;
}  // namespace quern

namespace quern::internal {

// Returns true for such a message. A request for a lock is none.
bool IsForHeldLock(const RemoteMessage& message);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HELD_LOCK_H_
