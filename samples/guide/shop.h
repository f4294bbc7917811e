// The actors of the shop that several chapters of the guide (docs/guide) use.

#ifndef QUERN_SAMPLES_GUIDE_SHOP_H_
#define QUERN_SAMPLES_GUIDE_SHOP_H_

#include <quern/quern.h>
// begin: courier
#include <quern/runtime/rate_limiter.h>

// end: courier

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "first/stock.h"

using std::literals::operator""ms, std::literals::operator""s;
using std::literals::operator""min, std::literals::operator""h;

// begin: clerk
struct Sell {
  std::string customer;
  std::string item;
};
struct ClerkApi : quern::Protocol<std::string(Sell)> {};

class Clerk : public quern::Actor<ClerkApi> {
 public:
  explicit Clerk(quern::Ref<StockApi> stock) : stock_(std::move(stock)) {}

  quern::StatusOr<std::string> On(const Sell& m, quern::Context& context) {
    const quern::StatusOr<int> left = stock_.Ask(Take{m.item}, 2s);  // waits here
    if (!left.ok()) return left.status();
    return context.path() + " sells " + m.item + " to " + m.customer;
  }

 private:
  const quern::Ref<StockApi> stock_;
};
// end: clerk

// begin: supplier
struct Price {
  std::string item;
};
struct SupplierApi : quern::Protocol<int(Price)> {};  // answers in cents

class Supplier : public quern::Actor<SupplierApi> {
 public:
  explicit Supplier(int cents, quern::Duration delay = 0s) : cents_(cents), delay_(delay) {}

  quern::StatusOr<int> On(const Price&, quern::Context& context) {
    if (delay_ > 0s) {
      if (quern::Status slept = context.Sleep(delay_); !slept.ok()) return slept;
    }
    return cents_;
  }

 private:
  const int cents_;
  const quern::Duration delay_;
};
// end: supplier

// begin: buyer
class Buyer : public quern::Actor<SupplierApi> {
 public:
  explicit Buyer(std::vector<quern::Ref<SupplierApi>> all) : suppliers_(std::move(all)) {}

  quern::StatusOr<int> On(const Price& m) {
    std::vector<quern::Pending<int>> offers;
    offers.reserve(suppliers_.size());
    for (const auto& supplier : suppliers_) offers.push_back(supplier.AskAsync(m, 2s));

    quern::StatusOr<int> best = absl::NotFoundError("no offer for " + m.item);
    for (const quern::StatusOr<int>& offer : quern::AwaitAll(offers)) {
      if (offer.ok() && (!best.ok() || *offer < *best)) best = offer;
    }
    return best;
  }

 private:
  const std::vector<quern::Ref<SupplierApi>> suppliers_;
};
// end: buyer

// begin: reservations
struct Reserve {
  std::string customer;
  quern::Duration time;
};
struct Collect {
  std::string customer;
};
struct ReservationsApi : quern::Protocol<void(Reserve), bool(Collect)> {};

struct Expired {
  std::string customer;
};

class Reservations : public quern::Actor<ReservationsApi, void(Expired)> {
 public:
  void On(const Reserve& m) {
    quern::TimerId& timer = timers_[m.customer];
    Cancel(timer);  // of an earlier reservation, if there is one
    timer = After(m.time, Expired{m.customer});
  }
  bool On(const Collect& m) {
    const auto reservation = timers_.extract(m.customer);
    if (reservation) Cancel(reservation.mapped());
    return !reservation.empty();
  }
  void On(const Expired& m, quern::Context& context) {
    timers_.erase(m.customer);
    context.system().events().Publish(m);
  }

 private:
  std::map<std::string, quern::TimerId> timers_;
};
// end: reservations

// begin: restocker
struct RestockerApi : quern::Protocol<> {};  // it gets only messages of its own

struct Hourly {};
struct Morning {};

class Restocker : public quern::Actor<RestockerApi, void(Hourly), void(Morning)> {
 public:
  explicit Restocker(quern::Ref<StockApi> stock) : stock_(std::move(stock)) {}

  quern::Status OnStart() {
    Every(1h, Hourly{});
    return Cron("0 30 8 * * MON-FRI", "UTC", Morning{}).status();
  }
  void On(const Hourly&) { stock_.Tell(Deliver{"scones", 1}); }
  void On(const Morning&) { stock_.Tell(Deliver{"tea", 10}); }

 private:
  const quern::Ref<StockApi> stock_;
};
// end: restocker

// begin: courier
struct Ship {
  int parcel = 0;
};
struct CourierApi : quern::Protocol<std::string(Ship)> {};

class Courier : public quern::Actor<CourierApi> {
 public:
  explicit Courier(std::shared_ptr<quern::RateLimiter> limiter) : limiter_(std::move(limiter)) {}

  quern::StatusOr<std::string> On(const Ship& m) {
    if (quern::Status permit = limiter_->Acquire(1min); !permit.ok()) return permit;  // waits
    return "shipped parcel " + std::to_string(m.parcel);
  }

 private:
  const std::shared_ptr<quern::RateLimiter> limiter_;  // shared by all couriers
};
// end: courier

#endif  // QUERN_SAMPLES_GUIDE_SHOP_H_
