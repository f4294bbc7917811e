// LockRoutes sends the messages of a held lock (held_lock.h) that would otherwise wait in a line. The line may wait
// for a move, and the move waits for the lock. So the grain is only inspected, which neither waits nor activates it.
//
// These messages need no place in the order of their sender: the lock sets all others aside, and a transaction
// awaits each answer before it sends more to that grain.

#ifndef QUERN_CLUSTER_SRC_NODE_LOCK_ROUTES_H_
#define QUERN_CLUSTER_SRC_NODE_LOCK_ROUTES_H_

#include <chrono>
#include <functional>
#include <utility>

#include "calls/call_sender.h"
#include "quern/runtime/internal/held_lock.h"

namespace quern::cluster {

// Executor only, except for Takes().
class LockRoutes {
 public:
  struct Parts {
    const GrainCaller::Inspect* inspect;  // null in a client, which runs no transactions
    CallSender& sender;
    Clock& clock;
    std::function<void(const GrainCallPtr&)> get_in_line;
  };

  explicit LockRoutes(Parts parts) : parts_(std::move(parts)) {}

  bool Takes(const RemoteMessage& message) const {
    return parts_.inspect != nullptr && quern::internal::IsForHeldLock(message);
  }

  // Looks for the grain. `done` must call Send(), unless the caller has stopped.
  void Inspect(const GrainCall& call, std::function<void(StatusOr<Location>)> done) const {
    (*parts_.inspect)(call.id, TimeAfter(parts_.clock.Now(), kInspectionTimeout), std::move(done));
  }

  // A release is sent without its epoch, because the flush of a sender that ends does not wait for it.
  void Send(const GrainCallPtr& call, const StatusOr<Location>& found) const {
    RemoteMessage& message = call->message;
    if (absl::IsNotFound(found.status())) return FailAsLost(*call);
    if (!found.ok()) {
      call->needs_line = true;
      return parts_.get_in_line(call);
    }
    if (found->epoch <= call->stale) return FailAsLost(*call);
    if (found->is_local) {
      if (!parts_.sender.DeliverHere(call->id, *found, message, DirectDelivery::kNotAllowed))
        FailAsLost(*call);
    } else if (message.expects_reply()) {
      parts_.sender.AskThere(call, *found);
    } else {
      parts_.sender.TellThere(call->id, message, *found, CallSender::IfFull::kFail,
                              /*unfenced=*/true);
    }
  }

 private:
  static constexpr Duration kInspectionTimeout = std::chrono::seconds(2);

  // The release of a lock that is gone has nothing to do.
  static void FailAsLost(GrainCall& call) {
    if (!call.message.expects_reply()) return std::move(call.message).Complete({}, {});
    std::move(call.message)
        .Fail(absl::UnavailableError("the activation that it has locked has ended"));
  }

  const Parts parts_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LOCK_ROUTES_H_
