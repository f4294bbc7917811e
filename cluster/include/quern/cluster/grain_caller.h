// The caller's side of a grain call: finds the grain, sends the message there, and follows the
// grain when it moves. Messages from one sender to one grain stay in order: they wait in a
// queue while it is being located, and until those that took its former route have arrived.
//
//   GrainCaller caller(options, locator, network, &port, executor, clock);
//   TellResult sent = caller.Route(GrainId("cart", "alice"), std::move(message));
//
// A message that is guaranteed not to have run is sent again within the ask's deadline: if the
// grain has moved (with backoff after `redirects_max` times), or if its node could not be reached
// (with backoff). If the outcome is unknown, the asker gets DEADLINE_EXCEEDED and decides. A tell waits
// longer, up to `tell_patience`, if its grain's activations end too soon or the state store is
// busy.
//
// Route is thread-safe and never blocks or suspends; the rest runs on the executor.

#ifndef QUERN_CLUSTER_GRAIN_CALLER_H_
#define QUERN_CLUSTER_GRAIN_CALLER_H_

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/call_limits.h"
#include "quern/cluster/location_cache.h"
#include "quern/remoting/network.h"
#include "quern/runtime/batch_router.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/network_port.h"

namespace quern::cluster {
namespace internal {
class WorkerPlacer;
}

// Finds grains: the directory of this cluster, or a gateway of another datacenter.
class Locator {
 public:
  virtual ~Locator() = default;

  // Finds the grain. `stale` is the epoch of a location that was found to be wrong (zero: none).
  // `done` runs once, on the executor. Executor only.
  virtual void Locate(const GrainId& id, const Epoch& stale, Time deadline,
                      std::function<void(StatusOr<Location>)> done) = 0;

  // Returns the epoch of the grain's activation in this process, until its end has been reported to
  // the directory; otherwise zero. Executor only.
  virtual Epoch HostedHere(const GrainId& /*id*/) { return {}; }

  // Returns true if the process is a member in a view that is at least that new. A node or client calls
  // it on the thread that reads a reply.
  virtual bool IsMemberSince(const remoting::ProcessId& /*process*/, uint64_t /*view_version*/) {
    return false;
  }
  bool IsMember(const remoting::ProcessId& process) { return IsMemberSince(process, 0); }

  // Calls `done` with true once the messages of a route whose flush has failed have arrived or never will, and with
  // false if its process may still forward some. Executor only.
  virtual void FlushLost(const GrainId& /*id*/, const Location& /*route*/,
                         std::function<void(bool)>&& done) {
    done(true);
  }

  // Returns true if the home of this term has moved on, and the datacenter that held it is unreachable. Executor only.
  virtual bool IsFormerHolderUnreachable(uint64_t /*term*/) { return false; }

  // Returns false if a forwarded tell that was accepted in this term of its grain's home must not reach a later term,
  // because later tells of its sender may have arrived there. Thread-safe.
  virtual bool AdmitsForwarded(uint64_t /*term*/) { return true; }
};

class GrainCaller {
 public:
  using Inspect =
      std::function<void(const GrainId&, Time, std::function<void(StatusOr<Location>)>)>;

  struct Options {
    int redirects_max = kCallRedirectsMax;
    Duration retry_first = std::chrono::milliseconds(20);
    Duration retry_max = std::chrono::milliseconds(500);
    size_t waiting_per_grain_max = kCallsWaitingPerGrainMax;
    size_t locations_max = kLocationsMax;
    Duration tell_patience = kTellPatience;
    Duration sender_flush = kSenderFlushTimeout;  // a node passes its lease
    // As for RouteIfActive(). It ends that wait early if the activation of a receiver stands still.
    const Inspect* inspect = nullptr;
    // Is tried before the Locator. Only a member has one, which must outlive this object.
    internal::WorkerPlacer* placer = nullptr;
  };

  // `local` delivers to the grains of this process; nullptr for a program that hosts none. All
  // references must outlive this object.
  GrainCaller(Options options, Locator& locator, remoting::Network& network, NetworkPort* local,
              Executor& executor, Clock& clock);
  ~GrainCaller();
  GrainCaller(const GrainCaller&) = delete;
  GrainCaller& operator=(const GrainCaller&) = delete;

  // Sends the message to the grain. A failure after kAccepted answers the ask or dead-letters the
  // tell. Thread-safe.
  //   kFull     Too many messages already wait for that grain's location.
  //   kStopped  Stop() was called.
  TellResult Route(const GrainId& id, RemoteMessage message);

  // Like Route(), and in the same order, but fails the message with NOT_FOUND if the grain is not active.
  // `inspect` acts as GrainDirectory::Inspect(), and must stay valid until Stop(). Thread-safe.
  TellResult RouteIfActive(const GrainId& id, RemoteMessage message, const Inspect* inspect);

  // Like Route() for copies of one ask. Asks for grains of one kind that are known to be on the same
  // other node travel as one message. Thread-safe.
  void RouteBatch(std::vector<GrainAsk> asks);

  // Sends on a message from a peer, because the activation `addressed` is not here. It waits for room
  // instead of being refused. Thread-safe.
  void Forward(const GrainId& id, const Epoch& addressed, RemoteMessage message,
               const remoting::ProcessId& from = {});
  // Returns true if messages of that peer for an activation that has ended may wait here. Thread-safe.
  bool HoldsFrom(const GrainId& id, const remoting::ProcessId& from);

  // Calls `done` once the messages that were forwarded after the activation `addressed` have reached
  // the grain's latest host; with a zero epoch, all messages. `reached` is the activation there, or
  // empty if they have gone no further. Executor only.
  using Flushed = std::function<void(const Location& reached)>;
  void Flush(const GrainId& id, const Epoch& addressed, Flushed done);

  // An activation that has ended, whose remaining tells wait here for receivers that do not start. Its successor
  // need not wait for them if it begins on this node.
  struct StuckSender {
    GrainId id;
    Epoch epoch;
    std::function<void()> done;  // that of FlushTellsOf(), which runs only once
    std::function<void(const Epoch& successor)> inherit;  // must precede the start of the successor
  };
  using OnStuck = std::function<void(const StuckSender&)>;

  // Calls `done` once the tells of an activation that has ended here have reached their receivers, or are given
  // up. It may do so at once, and may call `on_stuck` before. Executor only.
  void FlushTellsOf(const GrainId& sender, const Epoch& epoch, std::function<void()> done,
                    OnStuck on_stuck);

  // Notes that the calls which wait for a grain have found its home leaving this datacenter. Thread-safe.
  void NoteMovingHome(const GrainId& id, uint64_t term);
  // Lets such calls follow the terms that have ended. This node must be announced as the forwarder of each
  // activation that it returns. Executor only.
  std::set<std::pair<GrainId, Epoch>> ForwardAfter(
      const std::function<bool(uint64_t term)>& has_ended);

  // Includes a remote actor in that. `target` has "@" and the actor's kind, and its address. Thread-safe.
  void NoteTellToActor(const GrainId& sender, const GrainId& target);

  // Returns true if messages for the grain wait here. Thread-safe.
  bool HasWaiting(const GrainId& id);
  // Returns true if a grain of that term cannot end before one of them has arrived. Thread-safe.
  bool HoldsUpTerm(const GrainId& id, uint64_t term);
  // Returns the paths of the actors and grains that wait for their replies, directly or not. Thread-safe.
  std::set<std::string> AskersOf(const GrainId& id);

  // Returns the tells that wait here, per grain, and counts those that found no host. Thread-safe.
  std::vector<quern::internal::UnfinishedWork> WaitingTells();

  // Forgets the location, because the activation with this epoch has ended: the next call locates
  // the grain again. Thread-safe.
  void Forget(const GrainId& id, const Epoch& epoch);

  // Forgets all locations in a process of another cluster, without a flush. Thread-safe.
  void ForgetProcess(const remoting::ProcessId& process);

  // Do the same for a process that has left the view, and for one that leaves in order. Either may have forwarded
  // messages, so later ones wait for a flush. Thread-safe.
  void OnRemoved(const remoting::ProcessId& process);
  void OnGrainsGone(const remoting::ProcessId& process);
  // Likewise for the grains of a term that has ended. Thread-safe.
  void OnTermEnded(uint64_t term);

  // Notes that a process is about to stop its actors. That is remembered as in a cache. Thread-safe.
  void OnActorsStop(const remoting::ProcessId& process);
  bool StopsActors(const remoting::ProcessId& process) const;

  // Returns a function that tells whether every call in progress now has ended. Thread-safe.
  std::function<bool()> EarlierCallsHaveEnded();

  // Has the peers whose asks this node has forwarded fetch the replies from the new hosts. These calls then
  // end here. It applies to the asks that have been sent so far. Executor only.
  void HandBackAsks();
  // Sets where an ask gets its reply if it was handed back, and its new host is this node. Call it before the first ask.
  using ClaimHere = std::function<void(const std::string& token, RemoteMessage ask)>;
  void SetClaimHere(ClaimHere claim);

  // Fails waiting and later messages with UNAVAILABLE. Executor only.
  void Stop();

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_GRAIN_CALLER_H_
