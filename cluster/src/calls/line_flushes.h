// The flushes of WaitingLines (docs/internals/cluster.md): it sends those of their routes, and passes their
// markers on. Hold the lock of the line's shard.

#ifndef QUERN_CLUSTER_SRC_NODE_LINE_FLUSHES_H_
#define QUERN_CLUSTER_SRC_NODE_LINE_FLUSHES_H_

#include <functional>
#include <utility>
#include <vector>

#include "calls/route_flush.h"
#include "calls/waiting_line.h"

namespace quern::cluster {

class LineFlushes {
 public:
  struct Parts {
    Locator& locator;
    LocationCache& locations;
    RouteFlusher& flusher;
    // Runs a closure on the executor, unless the owner is gone by then.
    std::function<void(std::function<void()>)> post;
    // Called on the executor with the arguments of WaitingLine::OnFlushed().
    std::function<void(const GrainId&, const Epoch& route, const Location& reached)> on_flushed;
    // Likewise, if neither the route nor the next location has answered.
    std::function<void(const GrainId&, const Epoch& route)> on_failed;
  };

  explicit LineFlushes(Parts parts) : parts_(std::move(parts)) {}

  // `next` is where the grain is now, or null.
  void Begin(const GrainId& id, const std::vector<Location>& routes, const Location* next) const {
    for (const Location& route : routes) {
      parts_.flusher.FlushGrain(id, route, std::bind_front(parts_.on_flushed, id, route.epoch),
                                next, std::bind_front(parts_.on_failed, id, route.epoch));
    }
  }

  // Sends on the markers that need not wait any longer. Executor only, if there are markers.
  void ReleaseMarkers(const GrainId& id, WaitingLine& line) const {
    if (!line.has_markers()) return;
    for (WaitingLine::Marker& marker : line.TakeMarkers(parts_.locator.HostedHere(id))) {
      const Location* const route = marker.passes_on ? line.location() : nullptr;
      SendOn(id, std::move(marker), route);
    }
  }

  // Acts as ReleaseMarkers() for a line without a location. If that is empty, it also gives its route
  // back to the cache and sends on all markers, and returns true.
  bool CloseIfEmpty(const GrainId& id, WaitingLine& line) const {
    ReleaseMarkers(id, line);
    if (line.size() != 0) return false;
    const Location* const route = line.OldestRoute();
    if (route != nullptr) parts_.locations.PutRetired(id, *route);
    for (auto& marker : line.TakeAllMarkers()) SendOn(id, std::move(marker), route);
    return true;
  }

  // Sends a marker after the messages that have taken `route`, which may be null.
  void SendOn(const GrainId& id, WaitingLine::Marker marker, const Location* route) const {
    const bool leads_on = route != nullptr && route->epoch > marker.addressed;
    if (leads_on && !route->is_local) {
      return parts_.flusher.FlushGrain(id, *route, std::move(marker.done));
    }
    parts_.post(std::bind_front(std::move(marker.done), leads_on ? *route : Location()));
  }

 private:
  const Parts parts_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_LINE_FLUSHES_H_
