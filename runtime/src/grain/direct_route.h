// A direct route from a Ref to the activation that it reached last, which bypasses the table of
// activations. With it, sending to the same grain repeatedly costs as much as sending to an actor.
//
//   DirectRoute direct_route(services);
//   if (direct_route.Post(envelope)) return TellResult::kAccepted;
//   ...                                    // otherwise the grain host looks the grain up and
//   direct_route.Set(activation);          // makes its activation the target
//
// The route is only a cache. An ending activation accepts nothing; the message then takes the
// normal route, and the direct one is cleared. Messages take the direct route only if all of this
// holds:
//
//   - the sender runs on a worker of the grain's own system
//   - neither the kind nor the system has grain filters, and the kind has no mailbox capacity
//   - no router is installed, or the installed one has allowed direct delivery to this activation
//     (DirectDelivery in network_port.h) and the node's lease is valid
//
// After an activation has ended, the route may keep its cell allocated until the next use. The
// grain object itself is already destroyed.
//
// While a router is installed, messages from grains are stamped with the sender's epoch before they
// take the direct route: if the target moves to another node, the forwarded message needs the
// epoch.
//
// Thread-safe: all copies of a Ref share one DirectRoute.

#ifndef QUERN_RUNTIME_SRC_GRAIN_DIRECT_ROUTE_H_
#define QUERN_RUNTIME_SRC_GRAIN_DIRECT_ROUTE_H_

#include <atomic>

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

class Activation;
class GrainServices;
class Worker;

class DirectRoute {
 public:
  // `services` must outlive it.
  explicit DirectRoute(GrainServices& services) : services_(services) {}
  ~DirectRoute();

  // Posts the message directly. Returns false, and leaves the message untouched, if it must take
  // the normal route.
  bool Post(Envelope* envelope);
  // Like Post(), for a message that already carries its sender's stamp.
  bool PostStamped(Envelope* envelope);
  // Like Post() for a chain of tells from one sender. Accepts all of them or none.
  bool PostChain(MailboxNode* first, MailboxNode* last);

  // Returns true if there is a target at the moment and the caller's messages need no stamp.
  bool open() const;

  // Sets the target for later messages. Has no effect if the caller or the activation must use the
  // normal route.
  void Set(CellPtr<Activation> activation);

 private:
  bool has_target() const { return to_.load(std::memory_order_relaxed) != nullptr; }
  // Returns the current worker if it may use the direct route, otherwise null.
  Worker* Visitor() const;
  // Returns true if messages sent by the current turn of `worker` need a stamp.
  bool NeedsStamp(const Worker& worker) const;
  // Returns true if direct delivery is allowed: no router is installed, or the router has allowed
  // it for this activation and the lease is valid.
  bool Passes(Activation& activation, const Worker& worker) const;
  bool Put(Worker& worker, Envelope* envelope);
  // Waits until no worker uses `activation`, then drops the reference.
  void LetGo(Activation* activation);

  GrainServices& services_;
  std::atomic<Activation*> to_{nullptr};  // owns one reference
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_DIRECT_ROUTE_H_
