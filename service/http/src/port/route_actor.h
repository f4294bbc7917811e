// Runs the function of a route for one request, as the handler of an actor that ends with it. Thread-safe.
//
// A shared reentrant actor would hold other requests back while one sleeps. The function's calls
// get numbered keys (numbered_keys.h) and not derived ones: those contain the values, and need a
// stored reply of the sender to refuse a retry with other values. This actor has no record.

#ifndef QUERN_HTTP_SRC_PORT_ROUTE_ACTOR_H_
#define QUERN_HTTP_SRC_PORT_ROUTE_ACTOR_H_

#include <memory>
#include <string>

#include "port/exposed_api.h"
#include "quern/runtime/internal/encoded_target.h"

namespace quern::http {

struct RouteJob {
  Exposed route;
  HttpCall call;
  std::string key;       // the idempotency key of the request, or empty
  HttpReply reply = {};  // is set when the actor has answered OK
};

// Returns the actor, which takes one ask of its only message. It shares the job with its caller.
StatusOr<internal::EncodedTarget> SpawnRouteActor(System& system, std::shared_ptr<RouteJob> job);

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_ROUTE_ACTOR_H_
