// The checkout is one transaction: stock, money, the entry of the wallet and the order are stored together,
// or nothing is. The order also guards its refund: it admits one, and one decision about it.

#ifndef QUERN_SAMPLES_MARKET_ORDER_H_
#define QUERN_SAMPLES_MARKET_ORDER_H_

#include <quern/runtime/transaction.h>

#include "api.h"

namespace market {

class Order : public quern::Grain<OrderApi> {
 public:
  quern::StatusOr<Receipt> On(const Checkout& checkout, quern::Context& context) {
    if (order_.exists()) return absl::AlreadyExistsError("this order exists: choose another id");
    if (checkout.items.empty()) return absl::InvalidArgumentError("items must name a product");
    const auto wallet = context.Grain<WalletApi>(checkout.customer);
    std::vector<quern::Participant> grains = {wallet};
    for (const auto& item : checkout.items)
      grains.emplace_back(context.Grain<ProductApi>(item.first));

    const auto buy = [&](quern::Transaction& tx) -> quern::StatusOr<Receipt> {
      int64_t cents = 0;
      for (const auto& [product, count] : checkout.items) {
        const auto price = tx.Ask(context.Grain<ProductApi>(product), Take{count});
        if (!price.ok()) return price.status();
        cents += *price;
      }
      if (quern::Status paid = tx.Ask(wallet, Charge{key(), cents}); !paid.ok()) return paid;
      *order_ = {key(), checkout, context.system().clock().WallNow(), Stage::kPaid, cents};
      return order_.SaveThen(*order_);
    };
    return Announce(context, id(), quern::Transact(grains, buy));
  }

  quern::StatusOr<Receipt> On(const GetReceipt&) {
    if (!order_.exists()) return absl::NotFoundError("there is no such order");
    return *order_;
  }

  // The workflow starts before the save. It repeats the move, so a crash between the two loses nothing.
  quern::Status On(const RequestRefund& request, quern::Context& context) {
    if (quern::Status open = CheckUndecided(); !open.ok()) return open;
    const auto refund = context.Grain<RefundApi>(key());
    if (quern::Status started = refund.Ask(request); !started.ok()) return started;
    const auto info = refund.Ask(quern::DescribeWorkflow{});  // a start also joins an ended one
    if (!info.ok()) return info.status();
    if (info->phase == quern::WorkflowPhase::kFailed)
      return absl::FailedPreconditionError("a refund with this id has failed: ask again in a day");
    return On(MoveTo{Stage::kRefunding}, context).status();
  }

  // Likewise, the signal comes before the save, and the workflow repeats Settle.
  quern::Status On(const Decide& decide, quern::Context& context) {
    if (quern::Status open = CheckUndecided(); !open.ok()) return open;
    if (order_->stage != Stage::kRefunding)
      return absl::FailedPreconditionError("no refund of this order has been requested");
    if (quern::Status sent = context.Grain<RefundApi>(key()).Ask(decide); !sent.ok()) return sent;
    return On(Settle{decide.approved}, context).status();
  }

  quern::StatusOr<bool> On(const Settle& settle, quern::Context& context) {
    if (order_->approved.has_value()) return *order_->approved;
    order_->approved = settle.approved;
    return Announce(context, id(), order_.SaveThen(settle.approved));
  }

  quern::StatusOr<Receipt> On(const MoveTo& move, quern::Context& context) {
    if (!order_.exists() || order_->stage == move.stage) return On(GetReceipt{});
    if (order_->stage > Stage::kRefunding) return CheckUndecided();
    order_->stage = move.stage;
    order_->why = move.why;
    return Announce(context, id(), order_.SaveThen(*order_));
  }

 private:
  quern::Status CheckUndecided() const {
    if (!order_.exists()) return absl::NotFoundError("there is no such order");
    if (order_->stage > Stage::kRefunding || order_->approved.has_value())
      return absl::FailedPreconditionError("the refund of this order has been decided already");
    return absl::OkStatus();
  }

  quern::State<Receipt> order_{this};
};

}  // namespace market

#endif  // QUERN_SAMPLES_MARKET_ORDER_H_
