// The grains of the shop with their options, for the program and for its test.

#ifndef QUERN_SAMPLES_MARKET_KINDS_H_
#define QUERN_SAMPLES_MARKET_KINDS_H_

#include <quern/cluster_node.h>

#include <chrono>

#include "front.h"
#include "order.h"
#include "product.h"
#include "refund.h"
#include "wallet.h"

namespace market {

// `provider` is the URL that pays refunds.
inline std::vector<quern::HostedKind> Kinds(const std::string& provider) {
  constexpr std::chrono::hours kRetryWindow{1};  // of a call with an Idempotency-Key
  // Queries find these grains in all datacenters, whatever the home rule says.
  const quern::GrainPlacement global{.scope = quern::GrainScope::kGlobal};
  return {
      quern::KindOf<Product>({.placement = global, .keep_json = true, .transactional = true}),
      quern::KindOf<Wallet>(
          {.keep_replies = kRetryWindow, .keep_events = true, .transactional = true}),
      quern::KindOf<Order>({.placement = global, .keep_replies = kRetryWindow, .keep_json = true}),
      quern::KindOf<Front>({.stateless_workers = 8}),
      quern::WorkflowKind<Refund>({.version = 2}, provider),
      quern::SchedulesKind()};  // schedules wake the workflows
}

}  // namespace market

#endif  // QUERN_SAMPLES_MARKET_KINDS_H_
