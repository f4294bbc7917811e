// The protocols of the shop. main.cc says which of these messages customers may send.

#ifndef QUERN_SAMPLES_MARKET_API_H_
#define QUERN_SAMPLES_MARKET_API_H_

#include <quern/quern.h>
#include <quern/runtime/history.h>
#include <quern/topics.h>
#include <quern/workflow/api.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace market {

// product/NAME
struct Offer {
  int64_t cents = 0;
  int64_t count = 0;
};
struct Restock {
  int64_t count = 0;
};
struct Take {  // returns the price of all pieces
  int64_t count = 0;
};
struct ProductApi : quern::Protocol<void(Offer), int64_t(Restock), int64_t(Take)> {
  static constexpr std::string_view kKind = "product";
};

// wallet/CUSTOMER
struct Deposit {
  int64_t cents = 0;
};
struct Charge {
  std::string order;
  int64_t cents = 0;
};
struct GetStatement {
  std::optional<uint64_t> from;  // the number of the first entry; empty: the latest page
};
enum class Movement : uint8_t { kDeposited, kCharged };
struct Entry {
  Movement movement = Movement::kDeposited;
  int64_t cents = 0;
  std::string order = {};
};
struct Statement {
  int64_t cents = 0;
  std::vector<quern::Recorded<Entry>> entries;
};
struct WalletApi : quern::Protocol<int64_t(Deposit), void(Charge), Statement(GetStatement)> {
  static constexpr std::string_view kKind = "wallet";
};

// order/ID, where the customer chooses the id
struct Checkout {
  std::string customer;
  std::map<std::string, int64_t> items;  // pieces by product
};
struct GetReceipt {};
enum class Stage : uint8_t { kPaid, kRefunding, kRefunded, kNotRefunded };
struct RequestRefund {
  std::string reason;
};
struct Decide {
  bool approved = false;
};
// The workflow of the refund sends these two.
struct Settle {  // returns the decision that counts, which is the first one
  bool approved = false;
};
struct MoveTo {
  Stage stage = Stage::kRefunding;
  std::string why = {};
};
struct Receipt {
  std::string id;
  Checkout checkout;
  quern::WallTime placed;
  Stage stage = Stage::kPaid;
  int64_t cents = 0;
  std::optional<bool> approved = {};  // empty until its refund is decided
  std::string why = {};               // of kNotRefunded
};
struct OrderApi : quern::Protocol<Receipt(Checkout), Receipt(GetReceipt), void(RequestRefund),
                                  void(Decide), bool(Settle), Receipt(MoveTo)> {
  static constexpr std::string_view kKind = "order";
};

// refund/ID, with the id of the order. A workflow accepts any start and any number of signals, so
// customers send these to the order, which checks them and passes them on.
struct RefundApi : quern::WorkflowApi<Receipt(RequestRefund), Decide> {
  static constexpr std::string_view kKind = "refund";
};

// front/main
struct ListProducts {};
struct Listing {
  std::string product;
  int64_t cents = 0;
  int64_t available = 0;
};
struct ListOrders {
  std::optional<quern::WallTime> since;  // empty: all orders
  std::string after;                     // `next` of the previous page
};
struct Orders {
  std::vector<Receipt> orders;
  std::string next;        // empty on the last page
  bool refundable = true;  // the page then has buttons for that
};
struct ListRefunds {};
struct FrontApi : quern::Protocol<std::vector<Listing>(ListProducts), Orders(ListOrders),
                                  std::vector<Receipt>(ListRefunds)> {
  static constexpr std::string_view kKind = "front";
};

// The topic for live updates.
inline constexpr std::string_view kChanges = "changes";
struct Changed {
  std::string kind;
  std::string key;
};

// Tells open pages that a grain has changed, and passes the result of its save on.
template <typename R>
quern::StatusOr<R> Announce(quern::Context& context, const quern::GrainId& id,
                            quern::StatusOr<R> saved) {
  if (saved.ok())
    context.system().topics().Publish(kChanges, Changed{id.kind, id.key}).IgnoreError();
  return saved;
}

}  // namespace market

#endif  // QUERN_SAMPLES_MARKET_API_H_
