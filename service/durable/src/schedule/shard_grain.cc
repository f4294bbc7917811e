#include "schedule/shard_grain.h"

#include <algorithm>
#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <type_traits>
#include <utility>
#include <vector>

#include "delivery/retry.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/future.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/state.h"
#include "quern/schedule/internal/in_datacenter.h"
#include "schedule/answer_box.h"
#include "schedule/clock_sweeps.h"
#include "schedule/counters.h"
#include "schedule/forwarder.h"
#include "schedule/import_reader.h"
#include "schedule/page_store.h"
#include "schedule/pager.h"
#include "schedule/parked_ticks.h"
#include "schedule/schedule_table.h"
#include "schedule/shard_protocol.h"
#include "schedule/shard_relay.h"
#include "schedule/wake_up_poller.h"

namespace quern::schedule {
namespace {

constexpr Duration kLoadTimeout = std::chrono::minutes(5);
constexpr Duration kWarnEvery = std::chrono::seconds(10);
// A shard waits so long for its node to learn the homes, and at its end for forwarded requests.
constexpr Duration kHomesPatience = std::chrono::seconds(3);
constexpr Duration kHomesLookEvery = std::chrono::milliseconds(5);

struct Answer {
  uint64_t number = 0;
  GrainId receiver;
  std::string name;
  StatusOr<bool> result = false;
};

bool IsInDatacenter(System& system) { return system.Service<InDatacenter>().is_set; }

const ScheduleId& SubjectOf(const ListRequest& request) { return request.after; }
const ScheduleId& SubjectOf(const auto& change) { return change.id; }

// A node must be able to set its schedules at its start, and a grain to change its reminders, in a rolling upgrade.
using Care = Forwarder::Care;
Care CareOf(const SetRequest& set) { return set.id.is_wake_up() ? Care::kNone : Care::kReachable; }
Care CareOf(const CancelRequest& one) { return one.is_reminder ? Care::kReachable : Care::kAll; }
Care CareOf(const PauseRequest&) { return Care::kAll; }
Care CareOf(const ListRequest&) { return Care::kReachable; }

Listing ListingOf(std::vector<ScheduleTable::Row> rows) {
  Listing listing;
  for (auto& [entry, error] : rows) {
    listing.rows.push_back({std::move(entry), static_cast<int32_t>(error.code()),
                            std::string(error.message().substr(0, kRefusalBytesMax))});
  }
  return listing;
}

// Handlers of changes only change the table, and leave their replies for the next Poll. So all changes
// that wait in the mailbox share one round of writes: a group commit.
class ShardGrain : public Grain<ShardApi> {
 public:
  explicit ShardGrain(Site site) : site_(site) { active_.Set(is_of_a_home() ? 0 : 1); }
  ~ShardGrain() override { answers_->Close(); }

  Status OnActivate() override {
    // Until a node has joined, its System activates grains by itself, beside those of the cluster.
    if (site_ == Site::kCluster && epoch() == Epoch{.counter = epoch().counter}) {
      return absl::UnavailableError(
          "this node has not joined its cluster; a System without a node needs HostSchedules() in "
          "place of SchedulesKind()");
    }
    if (Status connected = ConnectHomes(); !connected.ok()) return connected;
    if (record_->pages > kPagesMax) return absl::DataLossError("it has too many pages");
    const Forwarder* const forwarder = forwarder_.has_value() ? &*forwarder_ : nullptr;
    if (Status opened = pager_.Open(record_->pages, forwarder); !opened.ok()) return opened;
    ReportStalled();
    BeginWaking();
    // A page is emptied before it is given up, because it is not read when it is used again.
    if (Status stored = Store(); !stored.ok()) return stored;
    PollBy(Now().steady);
    // A missing page is not given up, because an import may be about to write it.
    const uint32_t needed = std::max(table_.pages_in_use(), pages_.end_of_missing());
    if (needed == record_->pages) return absl::OkStatus();
    record_->pages = needed;
    return record_.Save();
  }

  void OnDeactivate(const Status& /*why*/) override {
    if (!self_.state_lost().ok()) return;
    TakeAnswers();
    ServeDelayed().IgnoreError();
    // After a failure the next activation repeats those ticks.
    const Time deadline = TimeAfter(Now().steady, kHomesPatience);
    while (Commit().ok() && forwarder_.has_value() && forwarder_->has_requests()) {
      if (Now().steady >= deadline || !SleepFor(kHomesLookEvery).ok()) return;
      forwarder_->Advance();
    }
  }

  void On(const SetRequest& request, Deferred<void> reply) {
    RouteWhenLoaded(PagesFor(request.id), request, std::move(reply));
  }

  void On(const CancelRequest& request, Deferred<void> reply) {
    RouteWhenLoaded(PagesFor(request.id), request, std::move(reply));
  }

  void On(const internal::RepeatReminder& repeated, Deferred<void> reply) {
    const auto& [kind, key, change] = repeated;
    if (change.cancels) return On(CancelRequest{{kind, key, change.name}, true}, std::move(reply));
    const StatusOr<SetRequest> request = RequestOf({kind, key}, change);
    if (request.ok()) return On(*request, std::move(reply));
    reply.Answer(request.status());
  }

  void On(const PauseRequest& request, Deferred<void> reply) {
    RouteWhenLoaded(PagesFor(request.id), request, std::move(reply));
  }

  void On(const ListRequest& request, Deferred<Listing> reply) {
    if (request.same_receiver) {
      return RouteWhenLoaded(table_.cold().WithReceiver(request.after.receiver()), request,
                             std::move(reply));
    }
    if (request.home.empty() || !forwarder_.has_value()) return ListAll(request, std::move(reply));
    forwarder_->Forward(forwarder_->ShardOf(request.home), request, std::move(reply));
  }

  void On(const AdoptRequest& request, Deferred<void> reply) {
    PageNumbers pages;
    for (const Entry& entry : request.page.entries) {
      if (forwarder_.has_value() && forwarder_->HandsOver(entry.id.receiver()))
        return AnswerWhenStored(absl::UnavailableError("they are moving"), std::move(reply));
      if (forwarder_.has_value()) forwarder_->NoteAdded(entry.id.receiver());
      for (const uint32_t page : table_.cold().With(entry.id)) pages.push_back(page);
    }
    Status status = pager_.Load(std::move(pages));
    if (status.ok()) status = pager_.MakeRoom(request.page.entries.size());
    if (status.ok()) status = table_.Adopt(request.page, Now().wall);
    AnswerWhenStored(status, std::move(reply));
  }

  void On(const LookRequest& request, Deferred<Looked> reply) {
    RouteWhenLoaded(table_.cold().WithReceiver(request.receiver.receiver()), request,
                    std::move(reply));
  }

  void On(const Poll& poll) {
    // A tick does not belong to the request that happens to wake the shard.
    const HeaderScope no_headers{Headers()};
    Cancel(timer_);
    timer_at_ = kNever;
    TakeAnswers();
    Status paged = ServeDelayed();
    if (paged.ok()) paged = pager_.LoadDue();
    if (!Commit().ok() || internal::IsStopping(self_.system())) return;
    if (paged.ok()) paged = pager_.UnloadIdle();
    if (!paged.ok()) return self_.LoseState(paged);
    if (EndsForAnImport()) return;
    if (forwarder_.has_value()) {
      forwarder_->Advance();
      PollBy(forwarder_->Sweep(Now().steady));
    }
    while (auto delivery = table_.Next(Now())) Send(*std::move(delivery));
    if (poller_.has_value()) {
      const ClockSweeps::Step step = sweeps_.Advance(Now(), poll.clock, record_->clock_mark);
      if (step.has_changed_mark && !record_.Save().ok()) return;
      if (step.sweeps) poller_->Sweep();
      PollBy(poller_->Advance());
    }
    for (ImportReader& reader : import_readers_) PollBy(reader.Advance());
    PollBy(table_.has_changes() || pager_.has_work()
               ? Now().steady
               : std::min(table_.NextEvent(Now()), import_check_at_));
  }

 private:
  Moment Now() const {
    const Clock& clock = self_.system().clock();
    return {clock.WallNow(), clock.Now()};
  }

  bool is_of_a_home() const { return self_.id().kind == internal::kHomeShardKind; }

  void BeginWaking() {
    if (is_of_a_home() || key() != std::to_string(kWakingShard)) return;
    poller_.emplace(self_.system());
    import_readers_.emplace_back(self_.system(), ImportReader::Source::kOwnStore);
    if (!self_.system().Service<internal::ScheduleHomesSlot>().enabled()) return;
    import_readers_.emplace_back(self_.system(), ImportReader::Source::kGlobalStore);
  }

  // A shard that does not know the homes would miss the schedules that have moved there.
  Status ConnectHomes() {
    if (is_of_a_home()) {
      if (epoch().home_term != 0) return absl::OkStatus();
      return absl::UnavailableError(
          "it was placed outside of its home; a final upgrade allows no node of an older version");
    }
    const auto& slot = self_.system().Service<internal::ScheduleHomesSlot>();
    if (!slot.enabled() && !IsInDatacenter(self_.system())) return absl::OkStatus();
    const Time deadline = TimeAfter(Now().steady, kHomesPatience);
    do {
      if (auto homes = slot.Get()) {
        forwarder_.emplace(self_, std::move(homes), table_);
        return absl::OkStatus();
      }
    } while (Now().steady < deadline && SleepFor(kHomesLookEvery).ok());
    return absl::UnavailableError(
        "this node has not read the records of the global control plane yet");
  }

  // A Forwarder moves all schedules of a receiver before its request.
  PageNumbers PagesFor(const ScheduleId& id) const {
    return forwarder_.has_value() ? table_.cold().WithReceiver(id.receiver())
                                  : table_.cold().With(id);
  }

  // Requests for cold pages wait for the next Poll, which loads all of those at once. Later requests wait
  // behind them, so that the order stays.
  template <typename Request, typename Reply>
  void RouteWhenLoaded(const PageNumbers& pages, const Request& request, Deferred<Reply> reply) {
    if (pages.empty() && delayed_.empty()) return Route(request, std::move(reply));
    wanted_.insert(pages.begin(), pages.end());
    delayed_.emplace_back([this, request, reply = std::move(reply)](const Status& loaded) mutable {
      if (loaded.ok()) return Route(request, std::move(reply));
      reply.Answer(loaded);
    });
    const internal::HarmlessCalls harmless;
    if (delayed_.size() == 1) Self().Tell(Poll{});
  }

  Status ServeDelayed() {
    Status loaded = pager_.Load(PageNumbers(wanted_.begin(), wanted_.end()));
    wanted_.clear();
    for (auto& serve : std::exchange(delayed_, {})) serve(loaded);
    return loaded;
  }

  // Serves a request here, or in the shard of its receiver's home. A change claims a home, because a
  // read that finds none may be stale.
  template <typename Request, typename Reply>
  void Route(const Request& request, Deferred<Reply> reply) {
    const ScheduleId& id = SubjectOf(request);
    if (!forwarder_.has_value() || !CheckId(id).ok() ||
        !forwarder_->MayBeElsewhere(id.receiver(), CareOf(request))) {
      return Serve(request, std::move(reply));
    }
    auto then = [this, request,
                 reply = std::move(reply)](const StatusOr<Ref<ForwardedApi>>& holder) mutable {
      if (!holder.ok()) {
        reply.Answer(holder.status());
      } else if (!*holder) {
        Serve(request, std::move(reply));
      } else {
        forwarder_->Forward(*holder, request, std::move(reply));
      }
    };
    forwarder_->FindHome(id.receiver(), /*may_claim=*/!std::is_same_v<Request, ListRequest>,
                         CareOf(request), std::move(then));
  }

  void Route(const LookRequest& request, Deferred<Looked> reply) {
    if (!forwarder_.has_value()) {
      reply.Answer(Looked{.report = Report{table_.Kinds()}});
      return;
    }
    forwarder_->Answer(request, std::move(reply));
    const internal::HarmlessCalls harmless;
    Self().Tell(Poll{});
  }

  void Serve(const SetRequest& request, Deferred<void> reply) {
    Status status = pager_.MakeRoom(1);
    if (status.ok())
      status = table_.Set(request.id, request.definition, Now().wall, request.by, request.call);
    if (status.ok() && forwarder_.has_value() && !request.id.is_wake_up()) {
      forwarder_->NoteAdded(request.id.receiver());
      if (forwarder_->SkipsOlderPeers()) table_.NoteSetTime(request.id, Now().wall);
    }
    AnswerWhenStored(status, std::move(reply));
  }

  void Serve(const CancelRequest& request, Deferred<void> reply) {
    if (!request.id.is_wake_up()) table_.Cancel(request.id);
    AnswerWhenStored(absl::OkStatus(), std::move(reply));
  }

  void Serve(const PauseRequest& request, Deferred<void> reply) {
    AnswerWhenStored(table_.SetPaused(request.id, request.paused, Now().wall), std::move(reply));
  }

  void Serve(const ListRequest& request, Deferred<Listing> reply) const {
    reply.Answer(ListingOf(table_.List(request.after, /*same_receiver=*/true, kRowsPerAnswer)));
  }

  // A listing in order needs all pages in memory. Older versions know no other.
  void ListAll(const ListRequest& request, Deferred<Listing> reply) {
    const bool by_pages =
        request.page.has_value() && (*request.page > 0 || table_.cold().schedules() > 0);
    const size_t count = by_pages ? kRowsPerAnswer / kSchedulesPerPage : kPagesMax;
    PageNumbers pages;
    uint32_t next = request.page.value_or(0);
    while (next < table_.page_count() && pages.size() < count) pages.push_back(next++);
    const Status loaded = pager_.Load(pages, by_pages ? Duration::zero() : kSchedulePageStay);
    if (!loaded.ok()) {
      reply.Answer(loaded);
      return;
    }
    Listing listing =
        ListingOf(by_pages ? table_.List(pages)
                           : table_.List(request.after, /*same_receiver=*/false, kRowsPerAnswer));
    if (by_pages) listing.next_page = next < table_.page_count() ? next : 0;
    if (forwarder_.has_value()) listing.homes = forwarder_->homes().Held();
    reply.Answer(std::move(listing));
    if (pager_.has_work()) Self().Tell(Poll{});
  }

  // A restart is needed, because absl::LoadTimeZone() remembers that a zone is missing.
  void ReportStalled() const {
    const std::optional<ScheduleTable::Row> first = table_.FirstStalled();
    if (!first.has_value()) return;
    self_.system().logger().Log(
        LogLevel::kError,
        "stored schedules send no ticks, because this node cannot calculate them; if a time zone "
        "is missing, install tzdata and restart the node",
        {{"count", static_cast<int64_t>(table_.stalled())},
         {"receiver", first->entry.id.receiver()},
         {"schedule", first->entry.id.name},
         {"why", first->last_error.ToString()}});
  }

  void PollBy(Time time) {
    if (time >= timer_at_) return;
    Cancel(timer_);
    timer_ = After(time - Now().steady, Poll{});
    timer_at_ = time;
  }

  // Other grains notice an import when their next save fails, but an empty shard never saves.
  bool EndsForAnImport() {
    if (Now().steady < import_check_at_) return false;
    import_check_at_ = TimeAfter(Now().steady, kImportCheckEvery);
    if (!pages_.FindsImport(/*is_empty=*/table_.size() == 0)) return false;
    self_.LoseState(absl::UnavailableError("schedules were imported, so the shard loads them"));
    return true;
  }

  void AnswerWhenStored(const Status& changed, Deferred<void> reply) {
    if (!changed.ok()) {
      reply.Answer(changed);
      return;
    }
    waiting_.push_back(std::move(reply));
    const internal::HarmlessCalls harmless;
    if (waiting_.size() == 1) Self().Tell(Poll{});
  }

  // After a failure the table is ahead of the store, so the activation ends.
  Status Commit() {
    Status stored = Store();
    for (Deferred<void>& reply : std::exchange(waiting_, {})) reply.Answer(stored);
    if (!stored.ok()) self_.LoseState(stored);
    return stored;
  }

  Status Store() {
    const std::map<uint32_t, Page> changes = table_.TakeChanges();
    if (!changes.empty()) {
      if (const Status grown = GrowTo(changes.rbegin()->first + 1); !grown.ok()) {
        return WithReason(absl::UnavailableError("cannot add a page: " + grown.ToString()),
                          Reason::kStorageUnavailable);
      }
      if (Status written = pages_.Write(changes); !written.ok()) return written;
      for (const auto& [number, page] : changes) pager_.OnChanged(number);
    }
    table_.OnStored(Now().steady);
    schedules_.Set(table_.size());
    stalled_.Set(table_.stalled());
    failing_.Set(table_.failing());
    return absl::OkStatus();
  }

  // The State names a page before it is written, so that the next activation claims it.
  Status GrowTo(uint32_t count) {
    if (count <= record_->pages) return absl::OkStatus();
    record_->pages = count;
    const Status saved = record_.Save();
    return saved.ok() ? pages_.GrowTo(count) : saved;
  }

  void Send(ScheduleTable::Delivery delivery) {
    const GrainId& to = delivery.receiver;
    auto put = [box = answers_, answer = Answer{delivery.number, to, delivery.tick.name}](
                   StatusOr<bool> result) mutable {
      answer.result = std::move(result);
      box->Put(std::move(answer));
    };
    if (delivery.tick.name.empty()) {
      AskThen(self_.system().Grain<internal::WakeStateApi>(to.key, to.kind),
              internal::WakeState{.may_end = true}, delivery.timeout, std::move(put));
      return;
    }
    auto done = [put = std::move(put)](const Status& status) mutable {
      put(status.ok() ? StatusOr<bool>(true) : status);
    };
    if (!delivery.park_for.ok()) return ParkTick(self_.system(), std::move(delivery), done);
    AskThen(self_.system().Grain<ScheduledApi>(to.key, to.kind), std::move(delivery.tick),
            delivery.timeout, std::move(done));
  }

  void TakeAnswers() {
    for (const Answer& answer : answers_->Take()) {
      const Time now = Now().steady;
      const uint32_t failures = table_.OnAnswer(answer.number, answer.result, now);
      if (!answer.name.empty()) {
        ++(answer.result.ok() ? counters_.ticks_confirmed : counters_.ticks_failed);
      }
      const bool may_pass = delivery::MayPass(answer.result.status());
      const bool dropped = !answer.result.ok() && failures == 0 && !answer.name.empty();
      const bool lasting = failures >= (may_pass ? kFailuresBeforeWarning : 1);
      if (!(dropped || lasting) || now < quiet_until_) continue;
      quiet_until_ = TimeAfter(now, kWarnEvery);
      const std::string_view what =
          dropped
              ? "a tick has failed, and is not sent again, because its schedule was replaced or "
                "cancelled while it was under way"
              : "a tick has failed, and is sent again";
      self_.system().logger().Log(LogLevel::kWarn, what,
                                  {{"receiver", answer.receiver},
                                   {"schedule", answer.name.empty() ? "(outbox)" : answer.name},
                                   {"why", answer.result.status().ToString()}});
    }
  }

  const Site site_;
  const internal::OwnActivation self_ = internal::OwnActivation::Get().value();
  State<ShardRecord> record_{this};
  PageStore pages_{self_};
  ScheduleTable table_;
  std::optional<Forwarder> forwarder_;  // in the shard of a datacenter
  Pager pager_{self_.system().clock(), pages_, table_};
  std::set<uint32_t> wanted_;  // the cold pages that the delayed requests need
  std::vector<absl::AnyInvocable<void(const Status& loaded)>> delayed_;
  std::optional<WakeUpPoller> poller_;
  ClockSweeps sweeps_;
  std::list<ImportReader> import_readers_;
  const std::shared_ptr<AnswerBox<Answer>> answers_ = std::make_shared<AnswerBox<Answer>>(Self());
  std::vector<Deferred<void>> waiting_;
  TimerId timer_ = 0;
  Time timer_at_ = kNever;
  Time import_check_at_ = TimeAfter(Now().steady, kImportCheckEvery);
  Time quiet_until_ = Time::min();
  Counters& counters_ = self_.system().Service<Counters>();
  GaugeShare schedules_{counters_.schedules};
  GaugeShare stalled_{counters_.schedules_stalled};
  GaugeShare failing_{counters_.schedules_failing};
  GaugeShare active_{counters_.active_shards};
};

}  // namespace

Status HostShards(System& system, Site site) {
  GrainOptions options{.kind = std::string(internal::kHomeShardKind),
                       .idle_timeout = kNeverIdle,
                       .activate_timeout = kLoadTimeout,
                       .placement = {.relocation = Relocation::kEager}};
  // The kind that is hosted first stops last.
  if (system.Service<internal::ScheduleHomesSlot>().enabled()) {
    if (Status hosted = system.Host<ShardGrain>(options, site); !hosted.ok()) return hosted;
  }
  options.kind = kShardKind;
  const Status hosted = system.Host<ShardGrain>(std::move(options), site);
  return hosted.ok() && IsInDatacenter(system) ? HostShardRelays(system) : hosted;
}

}  // namespace quern::schedule
