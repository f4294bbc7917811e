#include "quern/channel/internal/parking.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "durable/parked_queues.h"
#include "durable/store_link.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/internal/topic_type.h"
#include "quern/channel/limits.h"
#include "quern/channel/metric_names.h"
#include "quern/runtime/actor.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/await_result.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"

namespace quern::durable {
namespace {

using durable_limits::kCallTimeout;

StatusOr<StoredRecord> ReadParked(const StatusOr<QueueView>& view, uint64_t sequence) {
  if (!view.ok()) return view.status();
  StatusOr<std::vector<StoredRecord>> found = view->DeadLetters(sequence, 1);
  if (!found.ok()) return found.status();
  if (found->empty() || found->front().sequence != sequence) {
    return absl::NotFoundError("it is not parked, or has been replayed or discarded already");
  }
  return std::move(found->front());
}

StatusOr<ParkedLetter> LetterOf(const DurableRecord& record) {
  ParkedLetter letter;
  if (record.type == kParkedType &&
      DerivedCodec<ParkedLetter>::Decode(record.bytes, &letter).ok()) {
    return letter;
  }
  return absl::DataLossError("its record is malformed, so it can only be discarded");
}

// The letter of a subscription may have a header around its message.
Status CheckNumbersOf(const ParkedLetter& letter) {
  const std::string empty = topic::MessageNameOf("");
  const size_t begin = empty.size() - 1;
  topic::TravellingMessage travelling;
  if (!letter.type.starts_with(std::string_view(empty).substr(0, begin)) ||
      !Codec<topic::TravellingMessage>::Decode(letter.bytes, &travelling).ok()) {
    return internal::MessageType::Check(letter.type, letter.bytes);
  }
  return internal::MessageType::Check(letter.type.substr(begin, letter.type.size() - empty.size()),
                                      travelling.value);
}

// The job gets a new id, because the store may still know its first one. A replay that is repeated
// has the same id.
Status Requeue(const QueueView& view, StoredRecord job) {
  if (job.record.type != view.queue.type) {
    return absl::FailedPreconditionError("it has the type " + Quote(job.record.type) +
                                         ", which its queue does not take; discard it");
  }
  job.record.id =
      absl::StrCat("quern.replay.", job.sequence, ".", job.stored_at.time_since_epoch().count());
  return view.Add(std::move(job.record)).status();
}

struct RunReplay {};
struct ReplayApi : Protocol<void(RunReplay)> {};

// The sender of one replay. As a helper actor it needs no idempotency key, like the source of the letter.
class Replayer : public Actor<ReplayApi> {
 public:
  Replayer(RoutePtr route, ParkedLetter letter, Duration timeout, Route::Done done)
      : route_(std::move(route)),
        letter_(std::move(letter)),
        timeout_(timeout),
        done_(std::move(done)) {}

  void On(const RunReplay&, Context& context) {
    context.PausePassivation();
    // The codec of the program decodes the message.
    if (const auto thrown =
            internal::ThrownBy([&] { route_->deliver(letter_, timeout_, done_); })) {
      done_(absl::UnknownError(absl::StrCat("its codec has thrown: ", *thrown)));
    }
  }

 private:
  const RoutePtr route_;
  const ParkedLetter letter_;
  const Duration timeout_;
  const Route::Done done_;
};

// Activates the grain whose outbox has parked the letter, if one has. That gives its node the route.
Status ActivateSource(System& system, const ParkedLetter& letter, Duration timeout) {
  std::string_view grain = letter.source;
  if (!grain.starts_with(kOutboxSource)) return absl::OkStatus();
  grain.remove_prefix(kOutboxSource.size());
  grain = grain.substr(0, grain.rfind(" to " + letter.receiver));
  const size_t slash = grain.find('/');
  const auto source =
      system.Grain<internal::WakeStateApi>(grain.substr(slash + 1), grain.substr(0, slash));
  return source.Ask(internal::WakeState{}, timeout).status();
}

bool ConcernsGrain(const ParkedLetter& letter, const std::string& path) {
  return letter.receiver == path ||
         letter.source == std::string(kOutboxSource) + path + " to " + letter.receiver;
}

void AddPerQueue(MetricsSnapshot& snapshot, const std::map<std::string, QueueDepth>& depths,
                 std::string_view name, uint64_t QueueDepth::* field, std::string_view help) {
  size_t listed = 0;
  for (const auto& [queue, depth] : depths) {
    if (listed++ <= kChannelMetricNamesMax) {
      snapshot.metrics.push_back(
          {.name = name,
           .kind = MetricKind::kGauge,
           .label = "queue",
           .label_value = listed <= kChannelMetricNamesMax ? queue : "(others)",
           .help = help});
    }
    snapshot.metrics.back().value += static_cast<double>(depth.*field);
  }
}

}  // namespace

Parking::Parking(System& system)
    : system_(system), queues_(std::make_shared<ParkedQueues>(system.clock(), system.logger())) {}

void Parking::SetStore(const std::shared_ptr<DurableStore>& store) { queues_->SetStore(store); }

void Parking::NoteQueue(std::string_view name, std::string_view type) {
  if (name != kParkedQueue || type == kParkedType) queues_->Watch(name, type);
}

void Parking::NoteStalled(std::string_view name, Duration lasting) {
  queues_->NoteStalled(name, lasting);
}

RoutePtr Parking::Offer(Route route) {
  RoutePtr offer = std::make_shared<const Route>(std::move(route));
  const absl::MutexLock lock(&mutex_);
  if (offered_.size() >= sweep_at_) {
    std::erase_if(offered_, [](const auto& entry) { return entry.second.expired(); });
    sweep_at_ = 2 * offered_.size() + 1;
  }
  offered_.emplace(offer->name, offer);
  return offer;
}

void Parking::Keep(Route route) {
  RoutePtr kept = std::make_shared<const Route>(std::move(route));
  const absl::MutexLock lock(&mutex_);
  if (kept_.size() < kChannelsMax || kept_.contains(kept->name)) kept_[kept->name].swap(kept);
}

// Equal keys are in the order of their insertion, so the latest offer wins.
RoutePtr Parking::Find(const std::string& route) const {
  const absl::MutexLock lock(&mutex_);
  const auto first = offered_.lower_bound(route);
  for (auto at = offered_.upper_bound(route); at != first;) {
    if (RoutePtr offer = (--at)->second.lock()) return offer;
  }
  const auto kept = kept_.find(route);
  return kept == kept_.end() ? nullptr : kept->second;
}

void Parking::Park(ParkedLetter letter, int tries, const Status& why, const Route::Done& done) {
  letter.node = system_.name();
  queues_->Add(letter, tries, why, done);
}

Status Parking::Discover(Duration timeout) { return queues_->Discover(timeout); }

StatusOr<std::map<std::string, uint64_t>> Parking::CountUnfinished(Duration patience) const {
  const StatusOr<std::map<std::string, QueueDepth>> depths = queues_->CountNow(patience);
  if (!depths.ok()) return depths.status();
  std::map<std::string, uint64_t> counts;
  for (const auto& [queue, depth] : *depths) {
    if (const uint64_t count = depth.jobs + depth.dead_letters; count > 0) counts[queue] = count;
  }
  return counts;
}

std::vector<std::string> Parking::NamesWithUnread() const { return queues_->NamesWithUnread(); }

std::vector<std::string> Parking::Queues() const { return queues_->Names(); }

std::map<std::string, uint64_t> Parking::Count(Duration patience) const {
  std::map<std::string, uint64_t> counts;
  for (const auto& [queue, depth] : queues_->Count(patience)) counts[queue] = depth.dead_letters;
  return counts;
}

StatusOr<std::vector<ParkedEntry>> Parking::List(const std::string& queue, uint64_t from,
                                                 size_t count, Duration timeout) const {
  const StatusOr<QueueView> view = queues_->Open(queue, timeout);
  if (!view.ok()) return view.status();
  const StatusOr<std::vector<StoredRecord>> records = view->DeadLetters(from, count);
  if (!records.ok()) return records.status();
  std::vector<ParkedEntry> entries;
  for (const StoredRecord& stored : *records) {
    ParkedEntry entry{.sequence = stored.sequence,
                      .source = "channel " + Quote(queue),
                      .type = stored.record.type,
                      .tries = stored.tries,
                      .why = stored.reason,
                      .parked_at = stored.stored_at};
    if (queue != kParkedQueue) {
      entry.replayable = entry.type == view->queue.type;
    } else if (const StatusOr<ParkedLetter> letter = LetterOf(stored.record); letter.ok()) {
      entry.source = letter->source;
      entry.node = letter->node;
      entry.type = letter->type;
      entry.replayable = Find(letter->route) != nullptr;
    }
    entries.push_back(std::move(entry));
  }
  return entries;
}

// The message is removed last, so a crash in between loses nothing.
Status Parking::Replay(const std::string& queue, uint64_t sequence, Duration timeout) {
  const StatusOr<QueueView> view = queues_->Open(queue, kCallTimeout);
  StatusOr<StoredRecord> stored = ReadParked(view, sequence);
  if (!stored.ok()) return stored.status();
  Status replayed;
  if (queue == kParkedQueue) {
    const StatusOr<ParkedLetter> letter = LetterOf(stored->record);
    replayed = letter.ok() ? Deliver(*letter, timeout) : letter.status();
  } else {
    replayed = Requeue(*view, *std::move(stored));
  }
  if (!replayed.ok()) {
    return {replayed.code(), absl::StrCat("it stays parked: ", replayed.message())};
  }
  if (const Status removed = view->Remove(sequence); !removed.ok()) {
    return absl::DeadlineExceededError(absl::StrCat(
        "it has been replayed; discard it if it is still listed: ", removed.message()));
  }
  queues_->NoteRemoval(queue);
  return absl::OkStatus();
}

Status Parking::Deliver(const ParkedLetter& letter, Duration timeout) const {
  if (Status fit = CheckNumbersOf(letter); !fit.ok()) return fit;
  const Status active = Find(letter.route) ? Status() : ActivateSource(system_, letter, timeout);
  const RoutePtr route = Find(letter.route);
  if (route == nullptr && !active.ok()) return active;
  if (route == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("its source (", letter.source,
                     ") is not open on this node; open it with park_after, or replay it on "
                     "the node of a grain that has called ParkAfter()"));
  }
  Ref<ReplayApi> replayer;
  const auto deliver = [&](const Route::Done& done) {
    const auto spawned =
        system_.SpawnUnnamed<Replayer>(internal::HelperOptions(), route, letter, timeout, done);
    if (!spawned.ok()) return done(spawned.status());
    replayer = *spawned;
    replayer.Tell(RunReplay{});
  };
  auto verdict = AwaitStore<Status>({.clock = &system_.clock()}, deliver, timeout);
  if (replayer) replayer.Stop();
  return verdict;
}

Status Parking::Discard(const std::string& queue, uint64_t sequence) {
  const StatusOr<QueueView> view = queues_->Open(queue, kCallTimeout);
  Status removed = ReadParked(view, sequence).status();
  if (removed.ok()) removed = view->Remove(sequence);
  if (removed.ok()) queues_->NoteRemoval(queue);
  return removed;
}

StatusOr<size_t> Parking::DiscardOfGrain(const std::string& path, Time deadline) {
  if (!queues_->has_store()) return 0;
  const StatusOr<QueueView> view = queues_->Open(std::string(kParkedQueue), kCallTimeout);
  if (!view.ok()) return absl::CancelledError("this node has closed its durable store");
  size_t count = 0;
  for (uint64_t from = 1;;) {
    const auto page = internal::AwaitResult<StatusOr<std::vector<StoredRecord>>>(
        system_, deadline, [&](auto done) {
          view->store->ReadDeadLetters(view->queue, from, durable_limits::kBatchMax, kCallTimeout,
                                       done);
        });
    if (!page.ok()) return page.status();
    if (page->empty()) return count;
    from = page->back().sequence + 1;
    for (const StoredRecord& stored : *page) {
      const StatusOr<ParkedLetter> letter = LetterOf(stored.record);
      if (!letter.ok() || !ConcernsGrain(*letter, path)) continue;
      const auto removed = internal::AwaitResult<Status>(system_, deadline, [&](auto done) {
        view->store->RemoveDeadLetter(view->queue, stored.sequence, kCallTimeout, done);
      });
      if (!removed.ok()) return removed;
      queues_->NoteRemoval(view->queue.name);
      ++count;
    }
  }
}

void Parking::Stop() {
  queues_->Stop();
  std::map<std::string, RoutePtr> kept;  // their Refs are released without the lock
  const absl::MutexLock lock(&mutex_);
  kept.swap(kept_);
}

void Parking::AddMetrics(MetricsSnapshot& snapshot) const {
  std::map<std::string, QueueDepth> depths = queues_->Count(Duration::zero());
  AddPerQueue(snapshot, depths, metric_names::kParkedMessages, &QueueDepth::dead_letters,
              "Messages that kept failing, and wait in the durable store for an operator.");
  depths.erase(std::string(kParkedQueue));
  AddPerQueue(snapshot, depths, metric_names::kDurableJobs, &QueueDepth::jobs,
              "Jobs in the queue of a durable channel, waiting or taken.");
  snapshot.metrics.push_back(
      {.name = metric_names::kDeliveryBlocked,
       .kind = MetricKind::kGauge,
       .value = static_cast<double>(blocked_.load() + queues_->CountStalled()),
       .help = "Producers, pools, queues, subscriptions and feeds whose receiver keeps failing."});
}

bool Blockage::Set(System& system, bool blocked) {
  if (!blocked) Clear();
  if (!blocked || counted_in_ != nullptr) return false;
  counted_in_ = &system.Service<Parking>();
  ++counted_in_->blocked_;
  return true;
}

void Blockage::Clear() {
  if (counted_in_ != nullptr) --std::exchange(counted_in_, nullptr)->blocked_;
}

}  // namespace quern::durable
