// The protocols of the shop. main.cc says which of these messages customers may send.

#ifndef QUERN_SAMPLES_SHOP_API_H_
#define QUERN_SAMPLES_SHOP_API_H_

#include <quern/outbox.h>
#include <quern/quern.h>
#include <quern/runtime/history.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace shop {

// The steps of a checkout (order.h). They travel through outboxes, so each takes effect once.
struct Reserve {
  std::string order;
  int64_t count = 0;
};
struct Release {
  int64_t count = 0;
};
struct Charge {
  std::string order;
  int64_t cents = 0;
};
struct Reservation {
  std::string product;
  std::optional<int64_t> cents = {};  // the price of all pieces; empty if some are missing
};
struct Payment {
  bool paid = false;
};

template <typename Step>
using Receives = quern::Confirmation(quern::Batch<Step>);

// product/NAME
struct Offer {
  int64_t cents = 0;
  int64_t count = 0;
};
struct Restock {
  int64_t count = 0;
};
struct ProductApi
    : quern::Protocol<void(Offer), int64_t(Restock), Receives<Reserve>, Receives<Release>> {
  static constexpr std::string_view kKind = "product";
};

// wallet/CUSTOMER
struct Deposit {
  int64_t cents = 0;
};
struct GetStatement {
  std::optional<uint64_t> from;  // the number of the first entry; empty: the latest page
};
enum class Movement : uint8_t { kDeposited, kCharged, kDeclined };
struct Entry {
  Movement movement = Movement::kDeposited;
  int64_t cents = 0;
  std::string order = {};
};
struct Statement {
  int64_t cents = 0;
  std::vector<quern::Recorded<Entry>> entries;
};
struct WalletApi : quern::Protocol<int64_t(Deposit), Statement(GetStatement), Receives<Charge>> {
  static constexpr std::string_view kKind = "wallet";
};

// order/ID, where the customer chooses the id
struct Checkout {
  std::string customer;
  std::map<std::string, int64_t> items;  // pieces by product
};
struct GetReceipt {};
enum class Stage : uint8_t { kReserving, kPaying, kPaid, kOutOfStock, kDeclined };
struct Receipt {
  std::string id;
  Checkout checkout;
  quern::WallTime placed;
  Stage stage = Stage::kReserving;
  int64_t cents = 0;
};
struct OrderApi : quern::Protocol<Receipt(Checkout), Receipt(GetReceipt), Receives<Reservation>,
                                  Receives<Payment>> {
  static constexpr std::string_view kKind = "order";
};

// front/main
struct ListProducts {};
struct Listing {
  std::string product;
  int64_t cents = 0;
  int64_t available = 0;
};
struct ListOrders {
  std::optional<quern::WallTime> since;  // empty: the last midnight in UTC
  std::string after;                     // `next` of the previous page
};
struct Orders {
  std::vector<Receipt> orders;
  std::string next;  // empty on the last page
};
struct Changed {
  std::string kind;
  std::string key;
};
struct FrontApi
    : quern::Protocol<std::vector<Listing>(ListProducts), Orders(ListOrders), void(Changed)> {
  static constexpr std::string_view kKind = "front";
};

// Tells open pages that a grain has changed, and passes the result of its save on. The front publishes
// that, because a call with an idempotency key should not wait for anything after its save.
template <typename R>
quern::StatusOr<R> Announce(quern::Context& context, const quern::GrainId& id,
                            quern::StatusOr<R> saved) {
  if (saved.ok()) context.Grain<FrontApi>("main").Tell(Changed{id.kind, id.key});
  return saved;
}

}  // namespace shop

#endif  // QUERN_SAMPLES_SHOP_API_H_
