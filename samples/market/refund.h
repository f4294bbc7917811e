// A refund is a workflow. It waits up to three days for an approval, has the payment provider pay the customer,
// and puts the items back into stock. After a crash it continues behind its last recorded step.
// It succeeds only if the customer is paid. Otherwise it fails with the reason, or is cancelled.

#ifndef QUERN_SAMPLES_MARKET_REFUND_H_
#define QUERN_SAMPLES_MARKET_REFUND_H_

#include <quern/fetch.h>
#include <quern/json.h>
#include <quern/runtime/retry_after.h>
#include <quern/workflow.h>

#include <chrono>
#include <utility>

#include "api.h"

namespace market {

inline constexpr std::chrono::hours kApprovalTime{72};
// A cancellation ends only the wait for the approval, because a failed attempt may have paid.
inline constexpr quern::StepPolicy kToTheEnd{.cancellable = false};

// The body of a payment. A provider refuses a key that comes again with another body, so this struct
// stays as it is when a release changes Receipt.
struct Payment {
  std::string id;
  Checkout checkout;
  quern::WallTime placed;
  Stage stage = Stage::kRefunding;
  int64_t cents = 0;
};

// Asks the order in a step.
template <typename Message>
auto AskOrder(quern::Flow& flow, std::string_view step, const Message& message) {
  return flow.Step(
      step, [&](const quern::Attempt&) { return flow.Grain<OrderApi>(flow.key()).Ask(message); },
      kToTheEnd);
}

class Refund : public quern::Workflow<RefundApi> {
 public:
  explicit Refund(std::string provider) : provider_(std::move(provider)) {}

  quern::StatusOr<Receipt> Run(const RequestRefund& /*request*/, quern::Flow& flow) {
    auto order = AskOrder(flow, "open", MoveTo{Stage::kRefunding});
    if (!order.ok()) return order;

    if (quern::Status approved = AwaitApproval(flow); !approved.ok())
      return GiveUp(flow, "refuse", approved);

    const auto paid = flow.Step(
        "pay", [&](const quern::Attempt& attempt) { return Pay(*order, attempt.key); }, kToTheEnd);
    if (!paid.ok()) return paid.status();
    if (!*paid)
      return GiveUp(flow, "give up", absl::FailedPreconditionError("the provider has declined"));

    if (quern::Status stocked = PutBack(flow, order->checkout); !stocked.ok()) return stocked;
    return AskOrder(flow, "close", MoveTo{Stage::kRefunded});
  }

 private:
  // A decision may cross another one, or the timeout. So the order says which one counts.
  static quern::Status AwaitApproval(quern::Flow& flow) {
    const auto decision = flow.Await<Decide>("approval", kApprovalTime);
    if (absl::IsCancelled(decision.status()))
      return absl::CancelledError("the refund was cancelled");
    quern::StatusOr<bool> approved = decision.ok() && decision->approved;
    if (flow.version() >= 2) approved = AskOrder(flow, "settle", Settle{*approved});
    if (!approved.ok() || *approved) return approved.status();
    return absl::FailedPreconditionError(decision.ok() ? "the refund was rejected"
                                                       : "no approval has come in three days");
  }

  // Notes the reason in the order, and returns it as the result of the workflow.
  static quern::Status GiveUp(quern::Flow& flow, std::string_view step, const quern::Status& why) {
    const auto order =
        AskOrder(flow, step, MoveTo{Stage::kNotRefunded, std::string(why.message())});
    return order.ok() ? why : order.status();
  }

  // Returns false if the provider declines. After any other failure an earlier attempt may have paid,
  // so the step is repeated.
  quern::StatusOr<bool> Pay(const Receipt& order, const std::string& key) const {
    constexpr int kDeclined = 402;
    const Payment payment{order.id, order.checkout, order.placed, order.stage, order.cents};
    const auto response = quern::Fetch(
        {.method = "POST", .url = provider_, .body = quern::ToJson(payment).value(), .key = key});
    if (response.ok() && response->status == kDeclined) return false;
    const quern::Status paid = response.ok() ? response->ToStatus() : response.status();
    if (paid.ok()) return true;
    return quern::WithRetryAfter(absl::UnavailableError(paid.message()), quern::RetryAfterOf(paid));
  }

  // Restock must not be repeated, and a transaction takes effect exactly once.
  static quern::Status PutBack(quern::Flow& flow, const Checkout& checkout) {
    std::vector<quern::Participant> products;
    products.reserve(checkout.items.size());
    for (const auto& item : checkout.items)
      products.emplace_back(flow.Grain<ProductApi>(item.first));
    return flow.Transact(
        "restock", products,
        [&](quern::Transaction& tx) {
          quern::Status all;
          for (const auto& [product, count] : checkout.items)
            all.Update(tx.Ask(flow.Grain<ProductApi>(product), Restock{count}).status());
          return all;
        },
        kToTheEnd);
  }

  const std::string provider_;
};

}  // namespace market

#endif  // QUERN_SAMPLES_MARKET_REFUND_H_
