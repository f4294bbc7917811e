// A workflow with each sort of step: it pays through a provider, sleeps, and books the payment.

#ifndef QUERN_TESTS_TRANSACTIONS_PAYOUT_H_
#define QUERN_TESTS_TRANSACTIONS_PAYOUT_H_

#include <functional>
#include <utility>

#include "bank.h"
#include "quern/workflow.h"

namespace quern::bank_test {

struct PayoutApi : WorkflowApi<int64_t(Move)> {
  static constexpr std::string_view kKind = "payout";
};

struct Payout : Workflow<PayoutApi> {
  using Provider = std::function<Status(int64_t payment, const std::string& key)>;

  explicit Payout(Provider pay) : provider(std::move(pay)) {}

  StatusOr<int64_t> Run(const Move& move, Flow& flow) const {
    const StepPolicy policy{.pause_max = 5s};
    Status done = flow.Step(
        "pay", [&](const Attempt& attempt) { return provider(move.writer, attempt.key); }, policy);
    if (done.ok()) done = flow.Sleep("settle", 500ms);
    const auto book = [&](Transaction& tx) { return BookAll(flow.system(), tx, move).status(); };
    if (done.ok()) done = flow.Transact("book", AccountsOf(flow.system(), move), book, policy);
    if (!done.ok()) return done;
    return move.writer;
  }

  Provider provider;
};

}  // namespace quern::bank_test

#endif  // QUERN_TESTS_TRANSACTIONS_PAYOUT_H_
