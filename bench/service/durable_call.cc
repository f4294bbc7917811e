// One call that uses each part of a record: a value, a stored reply, an event and an outbox message.

#include <vector>

#include "must.h"
#include "nodes.h"
#include "quern/http.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/history.h"
#include "quern/schedule/limits.h"
#include "quern/schedules.h"
#include "timed_run.h"

// The HTTP port exposes no message of the namespace quern.
namespace bank {

constexpr int kLedgers = 100;

struct Pay {
  int64_t cents = 0;
};
struct GetTotal {};
struct AccountApi : quern::Protocol<int64_t(Pay)> {
  static constexpr std::string_view kKind = "account";
};
struct LedgerApi : quern::Protocol<quern::Confirmation(quern::Batch<Pay>), int64_t(GetTotal)> {
  static constexpr std::string_view kKind = "ledger";
};

struct Spent {
  int64_t cents = 0;
};
struct Account : quern::Grain<AccountApi> {
  quern::StatusOr<int64_t> On(const Pay& pay, quern::Context& context) {
    history.Record(pay);
    spent.Send(context.Grain<LedgerApi>(std::to_string(std::stoll(key()) % kLedgers)), pay);
    return spent.SaveThen(spent->cents += pay.cents);
  }
  quern::StateWithOutbox<Spent, Pay> spent{this};
  quern::History<Pay> history{this};
};

struct Received {
  int64_t cents = 0;
  quern::Marks marks;
};
struct Ledger : quern::Grain<LedgerApi> {
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<Pay>& batch) {
    return received.SaveThen(
        received->marks.Apply(batch, [&](const Pay& pay) { received->cents += pay.cents; }));
  }
  int64_t On(const GetTotal&) const { return received->cents; }
  quern::State<Received> received{this};
};

}  // namespace bank

namespace quern::bench {
namespace {

int64_t SumOfLedgers(ClusterNode& node) {
  int64_t sum = 0;
  for (int i = 0; i < bank::kLedgers; ++i)
    sum += Must(node.Grain<bank::LedgerApi>(std::to_string(i)).Ask(bank::GetTotal{}, kCallTimeout));
  return sum;
}

void AwaitDelivery(ClusterNode& node, int64_t cents) {
  const Time began = SystemClock().Now();
  while (SumOfLedgers(node) < cents && SystemClock().Now() - began < kCallTimeout)
    Pause(kPollEvery);
}

}  // namespace

void DurableCalls(const Trial& trial) {
  Nodes nodes(trial, {.kinds = {KindOf<bank::Account>(
                                    {.keep_replies = std::chrono::hours(1), .keep_events = true}),
                                KindOf<bank::Ledger>(), SchedulesKind()},
                      .http = {.expose = {Expose<bank::AccountApi>()}}});
  nodes.ForEach(trial.size, [&](int i) {
    Must(nodes.of(i).Grain<bank::AccountApi>(std::to_string(i)).Ask(bank::Pay{1}, kCallTimeout));
  });
  AwaitDelivery(nodes.of(0), trial.size);
  std::vector<HttpCaller> connections = nodes.ConnectHttp(kCallers);

  TimedRun run(trial);
  InThreads(kCallers, [&](int caller) {
    run.Repeat([&](int64_t number) {
      const int64_t account = trial.size == 0 ? number : number % trial.size;
      connections[caller].Post(absl::StrCat("/v1/account/", account, "/Pay"), R"({"cents":1})",
                               std::to_string(number));
    });
  });
  AwaitDelivery(nodes.of(0), trial.size + run.count());
  run.Print(2 * kOutboxTrimDelay);
  MustBalance("the sum of the ledgers", SumOfLedgers(nodes.of(0)), trial.size + run.count());
}

}  // namespace quern::bench
