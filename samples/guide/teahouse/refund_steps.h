// The messages and steps of a refund, which both releases share (docs/guide/workflows.md).

#ifndef QUERN_SAMPLES_GUIDE_TEAHOUSE_REFUND_STEPS_H_
#define QUERN_SAMPLES_GUIDE_TEAHOUSE_REFUND_STEPS_H_

#include <quern/workflow.h>

#include <chrono>
#include <string>

#include "order.h"

namespace teahouse {

// begin: refund-api
struct Complain {
  std::string reason;
};
struct Decide {
  bool approved = false;
};
enum class Outcome : uint8_t { kRefused, kRefunded };

struct RefundApi : quern::WorkflowApi<Outcome(Complain), Decide> {
  static constexpr std::string_view kKind = "refund";
};
// end: refund-api

// begin: refund-step
inline quern::StatusOr<Receipt> DisputeOrder(quern::Flow& flow) {
  return flow.Step("dispute", [&](const quern::Attempt&) {
    return flow.Grain<OrderApi>(flow.key()).Ask(Dispute{});
  });
}
// end: refund-step

// begin: refund-wait
inline bool AwaitApproval(quern::Flow& flow) {
  const auto decision = flow.Await<Decide>("approval", std::chrono::days(3));
  return decision.ok() && decision->approved;
}
// end: refund-wait

// begin: refund-transact
inline quern::Status PayBack(quern::Flow& flow, const Receipt& receipt) {
  const auto shelf = flow.Grain<ShelfApi>(receipt.tea);
  const auto wallet = flow.Grain<WalletApi>(receipt.customer);
  return flow.Transact("pay back", {shelf, wallet}, [&](quern::Transaction& tx) {
    if (quern::Status put = tx.Ask(shelf, Restock{receipt.count}); !put.ok()) return put;
    return tx.Ask(wallet, Deposit{receipt.cents}).status();
  });
}
// end: refund-transact

}  // namespace teahouse

#endif  // QUERN_SAMPLES_GUIDE_TEAHOUSE_REFUND_STEPS_H_
