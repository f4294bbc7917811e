// The parts of the bank that need a store with events: a journal, two projections and a query.

#ifndef QUERN_TESTS_COMPAT_0D90D340_BANK_BOOKS_H_
#define QUERN_TESTS_COMPAT_0D90D340_BANK_BOOKS_H_

#include <quern/projection.h>
#include <quern/query.h>
#include <quern/runtime/journal.h>

#include <map>
#include <string>
#include <variant>

#include "payments.h"

namespace bank {

struct Deposit {
  int64_t cents = 0;
};
struct Doubled {};
struct Forget {
  uint64_t up_to = 0;
};
struct Savings {
  void Apply(const Deposit& deposit) { cents += deposit.cents; }
  void Apply(const Doubled&) { cents *= 2; }
  int64_t cents = 0;
};
struct WalletView {
  int64_t cents = 0;
  std::map<uint64_t, std::variant<Deposit, Doubled>> events;
};

struct WalletApi
    : quern::Protocol<int64_t(Deposit), int64_t(Doubled), void(Forget), WalletView(Look)> {
  static constexpr std::string_view kKind = "wallet";
};
struct Wallet : quern::Grain<WalletApi> {
  quern::StatusOr<int64_t> On(const Deposit& deposit) {
    savings.Record(deposit);
    return savings.ReplyWhenSaved(savings->cents);
  }
  quern::StatusOr<int64_t> On(const Doubled& doubled) {
    savings.Record(doubled);
    return savings.SaveThen(savings->cents);
  }
  quern::Status On(const Forget& forget) {
    savings.DeleteUpTo(forget.up_to);
    return savings.Save();
  }
  quern::StatusOr<WalletView> On(const Look&) {
    const auto events = savings.Read();
    if (!events.ok()) return events.status();
    WalletView view{savings->cents, {}};
    for (const auto& each : *events) view.events[each.number] = each.event;
    return view;
  }

  quern::Journal<Savings, Deposit, Doubled> savings{this, {.snapshot_every = 5}};
};

struct Find {
  int64_t cents_min = 0;
};
struct Steer {
  enum class Action { kPause, kResume, kRebuild };
  Action action = Action::kPause;
};

struct AuditorApi
    : quern::Protocol<quern::Confirmation(quern::Batch<quern::Recorded<Paid>>), Spending(Look),
                      std::map<std::string, int64_t>(Find), void(Steer)> {
  static constexpr std::string_view kKind = "auditor";
};

inline quern::Projection ToAuditor() {
  return quern::ProjectToGrain<AuditorApi, Paid>({.name = "auditor", .kind = "account"}, "main");
}

inline quern::Projection ToTable() {
  return quern::ProjectToSql<Paid>(
      {.name = "audit",
       .kind = "account",
       .create = {"CREATE TABLE IF NOT EXISTS audit (account text, cents bigint)"},
       .reset = {"DELETE FROM audit"}},
      [](const quern::Recorded<Paid>& paid, quern::Sql& sql) {
        sql.Add("INSERT INTO audit VALUES ($1, $2)", paid.key, paid.event.cents);
      });
}

struct Audit {
  Spending seen;
  quern::Marks marks;
};
struct Auditor : quern::Grain<AuditorApi> {
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<quern::Recorded<Paid>>& batch) {
    return audit.SaveThen(audit->marks.Apply(batch, [&](const quern::Recorded<Paid>& paid) {
      audit->seen.cents += paid.event.cents;
      ++audit->seen.payments;
    }));
  }
  Spending On(const Look&) { return audit->seen; }
  quern::StatusOr<std::map<std::string, int64_t>> On(const Find& find, quern::Context& context) {
    const auto page = quern::Query<AccountApi, Spending>(
        context.system(),
        {.where = {{"cents", quern::Is::kAtLeast, find.cents_min}}, .limit = quern::kQueryLimitMax},
        2);
    if (!page.ok()) return page.status();
    std::map<std::string, int64_t> found;
    for (const auto& [account, spending] : page->rows) found[account] = spending.cents;
    return found;
  }
  quern::Status On(const Steer& steer, quern::Context& context) {
    if (steer.action == Steer::Action::kPause) return ToTable().Pause(context.system());
    if (steer.action == Steer::Action::kResume) return ToTable().Resume(context.system());
    return ToTable().Rebuild(context.system());
  }

  quern::State<Audit> audit{this};
};

}  // namespace bank

#endif  // QUERN_TESTS_COMPAT_0D90D340_BANK_BOOKS_H_
