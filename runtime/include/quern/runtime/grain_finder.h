// A GrainFinder looks for a grain without activating it. A MessageRouter that is part of a cluster
// derives from it as well. Users never include this header.
//
// Thread-safe. Never blocks, never suspends.

#ifndef QUERN_RUNTIME_GRAIN_FINDER_H_
#define QUERN_RUNTIME_GRAIN_FINDER_H_

#include <functional>
#include <string>

#include "quern/runtime/network_port.h"
#include "quern/runtime/placement.h"

namespace quern {

class GrainFinder {
 public:
  using Explained = std::function<void(StatusOr<Explanation>)>;

  // Like MessageRouter::RouteGrain(), but fails the message with NOT_FOUND if the grain is not active.
  virtual TellResult RouteIfActive(const GrainId& target, RemoteMessage message) = 0;

  // Implements System::Explain() for a grain. `done` is called once, on any thread.
  virtual void Explain(const GrainId& target, Duration timeout, Explained done) = 0;

  // Returns the error of both functions in a process that cannot ask the directory of the grain.
  static Status NeedsMember(const GrainId& target) {
    return absl::UnimplementedError("look for " + target.ToString() +
                                    ": only a member of its own cluster can do that");
  }

 protected:
  ~GrainFinder() = default;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_GRAIN_FINDER_H_
