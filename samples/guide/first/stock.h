// The first actor of the guide (docs/guide/first-actor.md).

#ifndef QUERN_SAMPLES_GUIDE_FIRST_STOCK_H_
#define QUERN_SAMPLES_GUIDE_FIRST_STOCK_H_

// begin: stock-api
#include <quern/quern.h>

#include <map>
#include <stdexcept>
#include <string>

struct Deliver {
  std::string item;
  int amount = 0;
};
struct Take {
  std::string item;
};
struct Count {
  std::string item;
};

// Take and Count are answered with the number that is left. Deliver has no reply.
struct StockApi : quern::Protocol<void(Deliver), int(Take), int(Count)> {};
// end: stock-api

// begin: stock
class Stock : public quern::Actor<StockApi> {
 public:
  void On(const Deliver& m) {
    if (m.amount < 0) throw std::invalid_argument("a negative delivery");
    items_[m.item] += m.amount;
  }
  quern::StatusOr<int> On(const Take& m) {
    if (items_[m.item] == 0) return absl::FailedPreconditionError("sold out: " + m.item);
    return --items_[m.item];
  }
  int On(const Count& m) { return items_[m.item]; }

 private:
  std::map<std::string, int> items_;
};
// end: stock

#endif  // QUERN_SAMPLES_GUIDE_FIRST_STOCK_H_
