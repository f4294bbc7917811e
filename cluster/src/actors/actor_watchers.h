// The nodes whose actors watch actors here. The end of a watched actor is reported until the node has
// confirmed it or has left its view.
//
// Executor only, which must be stopped before this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_NODE_ACTOR_WATCHERS_H_
#define QUERN_CLUSTER_SRC_NODE_ACTOR_WATCHERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "actors/actor_watches.h"
#include "actors/actor_wire.h"
#include "quern/remoting/network.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/remote_actor.h"

namespace quern::cluster {

class ActorWatchers {
 public:
  // Runs a closure on the executor, unless this object is gone by then. Thread-safe.
  using PostSafely = std::function<void(Executor::Closure)>;

  // `first_number` distinguishes the watches of this object from those of others in the process.
  ActorWatchers(ActorPort& port, CallPeer call, PostSafely post, Executor& executor,
                uint64_t first_number)
      : port_(port),
        call_(std::move(call)),
        post_(std::move(post)),
        executor_(executor),
        last_number_(first_number) {}

  // Carries out the order of another process. Fails as ActorPort::AwaitEnd().
  StatusOr<WatchState> OnOrder(const remoting::PeerAddress& from, const WatchOrder& order);

  // Returns true if the process watches an actor here, or has not confirmed the end of one.
  bool Has(const remoting::ProcessId& process) const;

  // Forgets a process that has left the view.
  void ForgetProcess(const remoting::ProcessId& process);

  // Forgets all, because this node has left the view or is being destroyed.
  void Stop();

 private:
  struct Watcher {
    remoting::PeerAddress peer;
    std::map<std::string, uint64_t> actors;  // those that live, with the numbers of their watches
    std::vector<std::string> ended;          // to be reported
    bool reporting = false;                  // a report is under way, or will be repeated
    int tries = 0;
  };

  void OnEnd(const remoting::ProcessId& process, const std::string& actor, uint64_t number);
  void Report(const remoting::ProcessId& process);

  ActorPort& port_;
  const CallPeer call_;
  const PostSafely post_;
  Executor& executor_;
  uint64_t last_number_;
  std::map<remoting::ProcessId, Watcher> watchers_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ACTOR_WATCHERS_H_
