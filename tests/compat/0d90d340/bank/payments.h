// Accounts pay into tills through their outboxes. The kinds, the names of the messages and the
// layouts of the states are part of the stored data.

#ifndef QUERN_TESTS_COMPAT_0D90D340_BANK_PAYMENTS_H_
#define QUERN_TESTS_COMPAT_0D90D340_BANK_PAYMENTS_H_

#include <quern/outbox.h>
#include <quern/quern.h>
#include <quern/runtime/history.h>
#include <quern/schedules.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace bank {

struct Look {};
struct Close {};
struct Pay {
  std::string till;
  int64_t cents = 0;
};
// Both the event of a payment and its message.
struct Paid {
  std::string account;
  int64_t number = 0;
  int64_t cents = 0;
};
struct Stamp {
  std::map<std::string, uint64_t> marks;
};
struct Remind {
  std::string name;
  quern::WallTime at;
  std::optional<quern::Duration> every;
};

struct Takings {
  int64_t cents = 0;
  int64_t payments = 0;
  std::map<std::string, int64_t> ticks;
  quern::Marks marks;
};
struct TillView {
  bool exists = false;
  int64_t cents = 0;
  int64_t payments = 0;
  std::map<std::string, int64_t> ticks;
  uint64_t senders = 0;
  std::map<std::string, uint64_t> stamps;
  std::map<std::string, quern::WallTime> reminders;
};

struct TillApi : quern::Protocol<quern::Confirmation(quern::Batch<Paid>), void(quern::ScheduleTick),
                                 void(Stamp), void(Remind), void(Close), TillView(Look)> {
  static constexpr std::string_view kKind = "till";
};
// A stalled till applies ticks, and the first payment of each account whose key begins with "slow",
// but confirms none of these. So only its stored marks prevent a duplicate later.
struct Till : quern::Grain<TillApi> {
  explicit Till(bool is_stalled) : stalled(is_stalled) {}

  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Paid>& batch) {
    bool withholds = false;
    const int64_t before = takings->payments;
    const quern::Confirmation confirmation = takings->marks.Apply(batch, [&](const Paid& paid) {
      withholds = stalled && paid.account.starts_with("slow");
      if (withholds && paid.number > 1) return Stall();
      takings->cents += paid.cents;
      ++takings->payments;
      return absl::OkStatus();
    });
    withholds |= stalled && confirmation.duplicates != 0;
    if (!withholds) return takings.ReplyWhenSaved(confirmation);
    return takings->payments == before ? Stall() : Save();
  }
  quern::Status On(const quern::ScheduleTick& tick) {
    const quern::Status applied =
        tick.ApplyOnce(takings->marks, [&] { ++takings->ticks[tick.data]; });
    return applied.ok() ? Save() : applied;
  }
  quern::Status On(const Stamp& stamp) {
    for (const auto& [source, sequence] : stamp.marks) takings.set_mark(source, sequence);
    return takings.Save();
  }
  quern::Status On(const Remind& remind, quern::Context& context) {
    return quern::SetSchedule(
        context.Grain<TillApi>(key()), remind.name,
        remind.every ? quern::When::Every(*remind.every, remind.at) : quern::When::At(remind.at),
        {.data = remind.name});
  }
  quern::Status On(const Close&) { return takings.Clear(); }
  quern::StatusOr<TillView> On(const Look&, quern::Context& context) {
    const auto reminders = quern::ListSchedules(context.Grain<TillApi>(key()));
    if (!reminders.ok()) return reminders.status();
    TillView view{takings.exists(),
                  takings->cents,
                  takings->payments,
                  takings->ticks,
                  takings->marks.size(),
                  {takings.marks().begin(), takings.marks().end()},
                  {}};
    for (const quern::ScheduleInfo& each : *reminders) view.reminders[each.name] = each.next;
    return view;
  }

  static quern::Status Stall() { return absl::UnavailableError("stalled"); }
  quern::Status Save() {
    const quern::Status saved = takings.Save();
    return saved.ok() && stalled ? Stall() : saved;
  }

  bool stalled;
  quern::State<Takings> takings{this};
};

struct Spending {
  int64_t cents = 0;
  int64_t payments = 0;
};
struct AccountView {
  bool exists = false;
  int64_t cents = 0;
  std::vector<int64_t> events;  // their cents
};

struct AccountApi : quern::Protocol<Spending(Pay), void(Close), AccountView(Look)> {
  static constexpr std::string_view kKind = "account";
};
struct Account : quern::Grain<AccountApi> {
  explicit Account(bool events) {
    if (events) history.emplace(this);
  }

  quern::StatusOr<Spending> On(const Pay& pay, quern::Context& context) {
    return spending.UpdateSoon([&](Spending& changed) -> quern::StatusOr<Spending> {
      const Paid paid{key(), ++changed.payments, pay.cents};
      changed.cents += pay.cents;
      spending.Send(context.Grain<TillApi>(pay.till), paid);
      if (history) history->Record(paid);
      if (pay.cents > 0) return changed;
      return absl::FailedPreconditionError("payment " + std::to_string(paid.number) + " is empty");
    });
  }
  quern::Status On(const Close&) { return spending.Clear(); }
  quern::StatusOr<AccountView> On(const Look&) {
    AccountView view{spending.exists(), spending->cents, {}};
    if (!history) return view;
    const auto events = history->Read({.count_max = history->last() + 1});
    if (!events.ok()) return events.status();
    for (const quern::Recorded<Paid>& each : *events) view.events.push_back(each.event.cents);
    return view;
  }

  quern::StateWithOutbox<Spending, Paid> spending{this, 2};
  std::optional<quern::History<Paid>> history;
};

}  // namespace bank

#endif  // QUERN_TESTS_COMPAT_0D90D340_BANK_PAYMENTS_H_
