// Decides whether calls to the accounts of bank.h are strictly serializable. The final ledgers give the order of
// the writes, and each reply its place among them. That order must have no cycle, and agree with the clock.

#ifndef QUERN_TESTS_TRANSACTIONS_SERIAL_ORDER_H_
#define QUERN_TESTS_TRANSACTIONS_SERIAL_ORDER_H_

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "bank.h"

namespace quern::bank_test {

struct Operation {
  Move move = {};  // its writer is its index plus 1
  int64_t began = 0;
  std::optional<int64_t> ended = {};  // none: its outcome is unknown
  Sights sights = {};                 // none: it has failed
};

struct BankHistory {
  std::vector<Operation> operations = {};
  std::map<std::string, Ledger> ledgers = {};
};

class SerialOrder {
 public:
  // Returns the violations, one per line.
  static std::string Check(BankHistory history) {
    SerialOrder order(std::move(history));
    for (const auto& [account, ledger] : order.history_.ledgers) {
      for (size_t i = 1; i < ledger.writers.size(); ++i)
        order.Order(ledger.writers[i - 1], ledger.writers[i]);
    }
    for (const Operation& operation : order.history_.operations) {
      order.CheckWrites(operation);
      for (size_t i = 0; i < operation.sights.size(); ++i)
        order.Place(operation.move.writer, operation.move.legs[i], operation.sights[i]);
    }
    order.CheckTimes();
    return order.violations_;
  }

 private:
  explicit SerialOrder(BankHistory history) : history_(std::move(history)) {}

  void Report(int64_t writer, const char* what) {
    violations_ += std::to_string(writer) + " " + what + "\n";
  }

  void Order(int64_t first, int64_t second) {
    later_[first].push_back(second);
    ++earlier_[second];
  }

  void CheckWrites(const Operation& operation) {
    std::set<int64_t> counts;
    if (operation.ended.has_value()) counts.insert(operation.sights.empty() ? 0 : 1);
    for (const Leg& leg : operation.move.legs) {
      if (leg.cents != 0)
        counts.insert(
            std::ranges::count(history_.ledgers[leg.account].writers, operation.move.writer));
    }
    if (counts.size() > 1) Report(operation.move.writer, "is stored in part, or against its reply");
  }

  void Place(int64_t writer, const Leg& leg, const Seen& seen) {
    const std::vector<int64_t>& writers = history_.ledgers[leg.account].writers;
    const auto at = [&](int64_t i) { return i >= 0 && i < std::ssize(writers) ? writers[i] : 0; };
    if (at(seen.writes - 1) != seen.last_writer || (leg.cents != 0 && at(seen.writes) != writer))
      return Report(writer, "has seen a state that was never stored");
    if (seen.writes != 0) Order(seen.last_writer, writer);
    if (leg.cents == 0 && at(seen.writes) != 0) Order(writer, at(seen.writes));
  }

  // An operation takes effect no sooner than any earlier one has begun.
  void CheckTimes() {
    std::vector<Operation>& all = history_.operations;
    std::vector<int64_t> ready;
    for (const Operation& one : all) {
      if (earlier_[one.move.writer] == 0) ready.push_back(one.move.writer);
    }
    for (size_t i = 0; i < ready.size(); ++i) {
      const Operation& one = all.at(ready[i] - 1);
      if (one.ended.value_or(INT64_MAX) < one.began)
        Report(ready[i], "follows an operation that began after its end");
      for (const int64_t next : later_[one.move.writer]) {
        all.at(next - 1).began = std::max(all.at(next - 1).began, one.began);
        if (--earlier_[next] == 0) ready.push_back(next);
      }
    }
    if (ready.size() != all.size())
      Report(std::ssize(all) - std::ssize(ready), "operations are in or behind a cycle");
  }

  BankHistory history_;
  std::map<int64_t, std::vector<int64_t>> later_;
  std::map<int64_t, int> earlier_;
  std::string violations_;
};

}  // namespace quern::bank_test

#endif  // QUERN_TESTS_TRANSACTIONS_SERIAL_ORDER_H_
