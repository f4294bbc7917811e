// A user's service for the tests in Python. Built with commit 67b7660c, it wrote data/kiosk. The kinds, the names
// of the messages, and the layouts of the states are part of the stored data.

#include <quern/cluster_node.h>
#include <quern/config.h>
#include <quern/http.h>
#include <quern/quern.h>
#include <quern/runtime/stored_map.h>
#include <quern/schedules.h>

#include <chrono>
#include <iostream>
#include <string>
#include <tuple>
#include <utility>

namespace kiosk {
using Seat = std::tuple<int16_t, int16_t, int16_t>;
}  // namespace kiosk
template <>
inline constexpr std::string_view quern::kChangesOf<kiosk::Seat> = "appended";

namespace kiosk {

constexpr std::chrono::hours kCentury(24 * 36500);
constexpr quern::WallTime kPast(std::chrono::seconds(1'000'000'000));
constexpr std::chrono::year_month_day kNoDate = std::chrono::year(2020) / 2 / 31;

struct Pay {
  int64_t cents = 0;
};
struct PurseApi : quern::Protocol<int64_t(Pay)> {
  static constexpr std::string_view kKind = "purse";
};
struct Purse : quern::Grain<PurseApi> {
  quern::StatusOr<int64_t> On(const Pay& pay) { return paid.SaveThen(*paid += pay.cents); }
  quern::State<int64_t> paid{this};
};

// The reader is the older release, so only the stored declarations tell it what has changed.
struct WrittenCard {
  static constexpr std::string_view kQuernChanges = "renamed sum to cents, removed debt";
  int64_t cents = 7;
  int64_t bonus = 8;
  Seat seat = {1, 2, 3};
  std::chrono::year_month_day expires = kNoDate;
};
struct ReadCard {
  int64_t sum = 0;
  int64_t debt = 0;
  std::pair<int16_t, int16_t> seat;
  std::chrono::year_month_day expires{};
};

struct Buy {
  std::string kind;  // of the purse
};
struct Reserve {};
struct Look {};
struct VisitApi
    : quern::Protocol<int64_t(Buy), void(Reserve), std::string(Look), void(quern::ScheduleTick)> {
  static constexpr std::string_view kKind = "visit";
};

// Its handlers never end, so the notes of their calls and their reminders stay in the records.
struct WrittenVisit : quern::Grain<VisitApi> {
  int64_t On(const Buy& buy, quern::Context& context) {
    Stall(context.Grain<PurseApi>("a", buy.kind).Ask(Pay{100}).status(), context);
    return 0;
  }
  void On(const Reserve&, quern::Context& context) {
    stamps.Edit("tea") = 5000;
    quern::Status done =
        quern::SetSchedule(context.Grain<VisitApi>(key()), "end", quern::When::At(kPast));
    done.Update(card.Save());
    Stall(done, context);
  }
  std::string On(const Look&) { return ""; }
  void On(const quern::ScheduleTick&) {}

  static void Stall(const quern::Status& done, quern::Context& context) {
    std::cout << "stalled after " << done << std::endl;
    context.Sleep(std::chrono::hours(1)).IgnoreError();
  }

  quern::State<WrittenCard> card{this};
  quern::StoredMap<std::string, int64_t> stamps{this, "stamps"};
};

struct ReadVisit : quern::Grain<VisitApi> {
  quern::StatusOr<int64_t> On(const Buy& buy, quern::Context& context) {
    return context.Grain<PurseApi>("a", buy.kind).Ask(Pay{100});
  }
  void On(const Reserve&) {}
  std::string On(const Look&) {
    return "sum " + std::to_string(card->sum) + ", debt " + std::to_string(card->debt) + ", seat " +
           std::to_string(card->seat.first) + "/" + std::to_string(card->seat.second) + ", tea " +
           std::to_string(stamps.Edit("tea")) + (card->expires == kNoDate ? "" : ", another date");
  }
  quern::Status On(const quern::ScheduleTick&, quern::Context& context) {
    return context.Grain<PurseApi>("ticks").Ask(Pay{1}).status();
  }

  quern::State<ReadCard> card{this};
  quern::StoredMap<std::string, int64_t> stamps{this, "stamps"};
};

// A clock that is so far behind that the work which a stalled kiosk leaves is due on any machine.
class EarlyClock : public quern::Clock {
 public:
  quern::Time Now() const override { return quern::SystemClock().Now(); }
  quern::WallTime WallNow() const override {
    return quern::SystemClock().WallNow() - std::chrono::hours(24 * 365 * 6);
  }
};

}  // namespace kiosk

int main(int argc, char** argv) {
  bool stalled = false;
  quern::ClusterNodeOptions options =
      quern::Configure(argc, argv, {.cluster = "kiosk"},
                       {.flags = {{"stalled", &stalled, "Runs years ago, and lets no visit end"}}});
  const quern::GrainOptions replies{.keep_replies = kiosk::kCentury};
  options.kinds = {stalled ? quern::KindOf<kiosk::WrittenVisit>(replies)
                           : quern::KindOf<kiosk::ReadVisit>(replies),
                   quern::KindOf<kiosk::Purse>(replies),
                   quern::KindOf<kiosk::Purse>({.kind = "plain"}), quern::SchedulesKind()};
  options.http.expose = {quern::Expose<kiosk::VisitApi, kiosk::Buy, kiosk::Reserve, kiosk::Look>(),
                         quern::Expose<kiosk::PurseApi>(), quern::Expose<kiosk::PurseApi>("plain")};
  kiosk::EarlyClock early;
  if (stalled) options.system.clock = &early;
  const auto node = quern::ClusterNode::Start(std::move(options));
  if (!node.ok()) {
    std::cout << "cannot start: " << node.status() << std::endl;
    return 1;
  }
  std::cout << "serving at " + (*node)->http_address() + " " + (*node)->admin_address() + "\n"
            << std::flush;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}
