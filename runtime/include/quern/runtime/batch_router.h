// A BatchRouter sends one ask to many grains (quern/ask_many.h). A MessageRouter that can do so derives
// from it as well. Users never include this header.
//
// Thread-safe. Never blocks, never suspends.

#ifndef QUERN_RUNTIME_BATCH_ROUTER_H_
#define QUERN_RUNTIME_BATCH_ROUTER_H_

#include <vector>

#include "quern/runtime/network_port.h"

namespace quern {

struct GrainAsk {
  GrainId target;
  RemoteMessage message;
};

class BatchRouter {
 public:
  // Like MessageRouter::RouteGrain() for each ask. All are copies of one message, from one sender.
  virtual void RouteBatch(std::vector<GrainAsk> asks) = 0;

 protected:
  ~BatchRouter() = default;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_BATCH_ROUTER_H_
