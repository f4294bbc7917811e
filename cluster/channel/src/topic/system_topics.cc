#include "quern/channel/system_topics.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "durable/store_link.h"
#include "local/passing_errors.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/internal/parking.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "topic/actor_cursor.h"
#include "topic/subscription.h"
#include "topic/subscription_kinds.h"

namespace quern {
namespace {

struct NoApi : Protocol<> {};
using Key = std::tuple<Ref<NoApi>, std::string, std::string>;  // the target, a pattern and a type

// Adds a gauge per pattern. The subscriptions of one pattern are adjacent.
template <typename Read>
void AddPerPattern(MetricsSnapshot& snapshot, const TopicStats& stats, std::string_view name,
                   Read read, std::string_view help) {
  size_t patterns = 0;
  const std::string* last = nullptr;
  for (const TopicStats::Subscription& one : stats.subscriptions) {
    if ((last == nullptr || *last != one.pattern) && patterns <= topic_limits::kListedMax) {
      const bool listed = patterns++ < topic_limits::kListedMax;
      snapshot.metrics.push_back({.name = name,
                                  .kind = MetricKind::kGauge,
                                  .label = "pattern",
                                  .label_value = listed ? one.pattern : "(others)",
                                  .help = help});
    }
    last = &one.pattern;
    snapshot.metrics.back().value += static_cast<double>(read(one));
  }
}

using FailureNote = std::function<StatusOr<Duration>(uint64_t sequence)>;

// Returns true if a later run of a durable subscription may continue where this one ends.
bool ContinuesLater(const SubscriptionOptions& options, const internal::Cell& target,
                    bool resumes) {
  if (!options.name.empty() || resumes) return true;
  return internal::GrainIdOf(target).has_value() && options.replay->time == WallTime::max();
}

// The Redelivery of a durable subscription: it repeats a message until its tries are spent, or until it
// is parked.
struct DurableRedelivery {
  channel::NextTry operator()(const channel::FailedDelivery& failed) {
    const bool uses_a_try =
        !channel::MayPass(failed.error) && !channel::HasNotStarted(failed.error, target);
    const bool is_spent = uses_a_try && tries > 0 && std::cmp_greater_equal(failed.tries, tries);
    if (failed.courier == nullptr || is_spent) {
      count_loss();
      Log(LogLevel::kError, "a durable subscription loses a message", failed);
      return {};
    }
    if (failed.tries == 1) {
      first_try = kNever;
      is_noted = false;
    }
    if (uses_a_try && FailsFor(failed.sequence) >= park_after && Park(failed)) {
      return {.parked = true};
    }
    if (failed.tries == topic_limits::kRedeliveryTriesQuiet) {
      Log(LogLevel::kWarn, "a durable subscription waits for its actor or grain", failed);
    }
    return {.pause = topic::RedeliveryPause(failed.tries)};
  }

  // Returns the time since the first failure of the message, also in an earlier run. Suspends.
  Duration FailsFor(uint64_t sequence) {
    const Clock& clock = system->clock();
    first_try = std::min(first_try, clock.Now());
    if (note_failure != nullptr && !is_noted) {
      const StatusOr<Duration> lasted = note_failure(sequence);
      is_noted = lasted.ok();
      if (is_noted) first_try = std::min(first_try, clock.Now() - *lasted);
    }
    return clock.Now() - first_try;
  }

  // Returns true if the store has the message. Suspends.
  bool Park(const channel::FailedDelivery& failed) const {
    durable::ParkedLetter letter{.route = route->name,
                                 .source = "subscription of " + target + " to " + pattern,
                                 .receiver = target,
                                 .type = type};
    if (!failed.courier->Encode(&letter.bytes)) return false;
    letter.sign = internal::SignBeside(sign, letter.bytes);
    const auto park = [&](const durable::Route::Done& done) {
      system->Service<durable::Parking>().Park(std::move(letter), static_cast<int>(failed.tries),
                                               failed.error, done);
    };
    return durable::AwaitStore<Status>({}, park).ok();
  }

  void Log(LogLevel level, std::string_view text, const channel::FailedDelivery& failed) const {
    system->logger().Log(level, text,
                         {{"pattern", pattern},
                          {"subscriber", target},
                          {"sequence", failed.sequence},
                          {"why", internal::WithoutReceiverCauses(failed.error)}});
  }

  System* system;
  std::string pattern;
  std::string target;
  std::function<void()> count_loss;
  int tries;
  Duration park_after;
  std::string type;          // as the target gets it
  durable::RoutePtr route;   // null unless the subscription parks
  FailureNote note_failure;  // null unless it also continues in a later run
  internal::Sign sign;       // of `type`
  bool is_noted = false;
  Time first_try = kNever;  // the first failure of the present message that has used a try
};

// Returns the route of a subscription. One without a name is known by its target.
template <typename MakeCourier>
durable::Route SubscriptionRoute(System& system, const std::string& type, internal::Sign sign,
                                 const std::string& name, const std::string& target,
                                 const MakeCourier& make_courier) {
  return {topic::RouteNameOf(type, !name.empty(), name.empty() ? target : name),
          [&system, sign, make_courier](const durable::ParkedLetter& letter, Duration timeout,
                                        const durable::Route::Done& done) {
            const std::unique_ptr<channel::Courier> courier = make_courier({});
            Status read = internal::CheckSign(letter.sign, sign, letter.bytes);
            if (read.ok())
              internal::DecodeFor(system, [&] { read = courier->Decode(letter.bytes); });
            done(read.ok() ? courier->Deliver({.timeout = timeout}) : read);
          }};
}

}  // namespace

// The feeds of the actors and grains that subscribe.
class SystemTopics::Listeners {
 public:
  struct Halt {
    void operator()(topic::Cursor* /*cursor*/) const { owner->Halt(); }
    std::shared_ptr<topic::Cursor> owner;
  };
  // Its end halts the cursor at once, because the feed ends later.
  struct Listener {
    Feed feed;
    std::unique_ptr<topic::Cursor, Halt> cursor{};
  };

  // Returns false if the key has a feed that runs, or is about to get one.
  bool Reserve(const Key& key) {
    const absl::MutexLock lock(&mutex_);
    if (feeds_.size() >= sweep_at_) {
      std::erase_if(feeds_, [](const auto& entry) { return Ended(entry.second); });
      sweep_at_ = 2 * feeds_.size() + 1;
    }
    const auto [entry, added] = feeds_.try_emplace(key);
    if (!added && !Ended(entry->second)) return false;
    entry->second.reset();
    return true;
  }

  // Keeps a feed, unless its reservation has been removed meanwhile.
  void Fill(const Key& key, Listener listener) {
    const absl::MutexLock lock(&mutex_);
    if (const auto found = feeds_.find(key); found != feeds_.end())
      found->second = std::move(listener);
  }

  Feed Withdraw(const Key& key) {
    const absl::MutexLock lock(&mutex_);
    auto entry = feeds_.extract(key);
    return entry.empty() ? Feed() : std::move(entry.mapped()).value_or(Listener()).feed;
  }

  bool Remove(const Key& key) {
    const absl::MutexLock lock(&mutex_);
    const auto entry = feeds_.extract(key);
    return !entry.empty() && !Ended(entry.mapped());
  }

  void Clear() {
    const absl::MutexLock lock(&mutex_);
    feeds_.clear();
  }

 private:
  static bool Ended(const std::optional<Listener>& one) {
    return one.has_value() && one->feed.ended();
  }

  absl::Mutex mutex_;
  std::map<Key, std::optional<Listener>> feeds_ ABSL_GUARDED_BY(mutex_);
  size_t sweep_at_ ABSL_GUARDED_BY(mutex_) = 1;
};

SystemTopics::SystemTopics(System& system)
    : Topics(
          {.clock = &system.clock(), .logger = &system.logger()},
          {.decode_scope =
               [&system](absl::FunctionRef<void()> decode) { internal::DecodeFor(system, decode); },
           .on_queue =
               [&system](std::string_view name, std::string_view type) {
                 system.Service<durable::Parking>().NoteQueue(name, type);
               },
           .before_publish = &internal::MessageSource::PostBatchedTells}),
      system_(system),
      listeners_(std::make_unique<Listeners>()) {}

SystemTopics::~SystemTopics() = default;

Status SystemTopics::Add(std::string_view pattern, const topic::SubscriberType& type,
                         const Target& target, const SubscriptionOptions& options) {
  if (Status valid = CheckScope(pattern, options); !valid.ok()) return valid;
  const auto& kinds = system_.Service<topic::SubscriptionKinds>();
  if (target && kinds.Stores(*target, type)) return kinds.Add(*target, pattern, type, options);
  const auto cursor = topic::ActorCursor::MakeIfSuited(type, target, options);
  const auto make_courier = [&type, target, cursor](channel::ReceiveHandle handle) {
    return cursor != nullptr ? cursor->MakeCourier(std::move(handle))
                             : type.make_courier(std::move(handle), target);
  };
  return Listen(pattern, *type.values, target, options, type.delivered_name(), make_courier,
                /*resumes=*/false, /*spool=*/nullptr, cursor);
}

// The feed of a stored subscription must not end before its record is deleted.
Status SystemTopics::Remove(std::string_view pattern, const std::string& type,
                            const Target& target) {
  if (!target) return Forget(pattern, type, target);
  const auto& kinds = system_.Service<topic::SubscriptionKinds>();
  if (!kinds.FeedsFromHere(*target) && Forget(pattern, type, target).ok()) return absl::OkStatus();
  const StatusOr<bool> removed = kinds.Remove(*target, pattern, type);
  return removed.value_or(true) ? removed.status() : Forget(pattern, type, target);
}

Status SystemTopics::Listen(std::string_view pattern, const topic::TopicType& type,
                            const Target& target, const SubscriptionOptions& options,
                            const std::string& delivered_type, const MakeCourier& make_courier,
                            bool resumes, std::shared_ptr<topic::Spool> spool,
                            const std::shared_ptr<topic::Cursor>& cursor) {
  if (!target) return durable::Explain(absl::NotFoundError("the Ref is empty"), "topic", pattern);
  const Key key(Ref<NoApi>::FromCell(target), pattern, type.message.wire_name());
  if (!listeners_->Reserve(key)) return absl::OkStatus();
  std::function<void()> count_loss;
  auto handle =
      Open(pattern, type, options, target->Path(), &count_loss, resumes, std::move(spool), cursor);
  channel::Redelivery redelivery;
  if (handle.ok() && topic::IsDurable(options)) {
    // The bytes of a TopicMessage have the sign within them.
    const internal::Sign sign = type.has_header ? std::nullopt : type.message.sign;
    durable::RoutePtr route;
    if (options.park_after != Duration::max()) {
      route = system_.Service<durable::Parking>().Offer(SubscriptionRoute(
          system_, delivered_type, sign, options.name, target->Path(), make_courier));
    }
    FailureNote note;
    if (route != nullptr && options.park_after > Duration::zero() &&
        ContinuesLater(options, *target, resumes)) {
      note = [this, subscriber = route->name + "\n" + std::string(pattern)](uint64_t sequence) {
        return NoteFailure(subscriber, sequence);
      };
    }
    redelivery = DurableRedelivery{
        &system_,           std::string(pattern), target->Path(), count_loss, options.tries,
        options.park_after, delivered_type,       route,          note,       sign};
  }
  StatusOr<Feed> feed =
      handle.ok() ? Feed::Start(make_courier(*std::move(handle)), target, std::move(redelivery))
                  : handle.status();
  if (!feed.ok()) {
    listeners_->Remove(key);
    return feed.status();
  }
  listeners_->Fill(key, {*std::move(feed), {cursor.get(), {cursor}}});
  return absl::OkStatus();
}

Status SystemTopics::Forget(std::string_view pattern, const std::string& type,
                            const Target& target) {
  if (listeners_->Remove(Key(Ref<NoApi>::FromCell(target), pattern, type))) return absl::OkStatus();
  return durable::Explain(absl::NotFoundError("the target does not subscribe to it in this System"),
                          "topic", pattern);
}

Feed SystemTopics::Withdraw(std::string_view pattern, const std::string& type,
                            const Target& target) {
  return listeners_->Withdraw(Key(Ref<NoApi>::FromCell(target), pattern, type));
}

void SystemTopics::Stop() {
  listeners_->Clear();
  Topics::Stop();
}

void SystemTopics::AddMetrics(MetricsSnapshot& snapshot) const {
  namespace names = metric_names;
  const TopicStats stats = Stats();
  for (const auto& [event, count] : {std::pair("published", stats.published),
                                     {"delivered", stats.delivered},
                                     {"lost", stats.lost},
                                     {"other_type", stats.other_type},
                                     {"dropped", stats.dropped},
                                     {"resent", stats.resent},
                                     {"unconfirmed", stats.unconfirmed}}) {
    snapshot.metrics.push_back({.name = names::kTopicMessages,
                                .label = "event",
                                .label_value = event,
                                .value = static_cast<double>(count),
                                .help = "Messages of topics, by what has happened to them."});
  }
  AddPerPattern(
      snapshot, stats, names::kTopicSubscribers, [](const auto&) { return 1; },
      "Subscriptions in this process.");
  AddPerPattern(
      snapshot, stats, names::kTopicDepth, [](const auto& one) { return one.queued; },
      "Messages in the buffers of subscriptions in this process.");
  AddPerPattern(
      snapshot, stats, names::kTopicLost, [](const auto& one) { return one.lost; },
      "Messages that the present subscriptions in this process have lost.");
  size_t in_flight = 0;
  for (const TopicStats::Member& member : stats.members) in_flight += member.queued;
  snapshot.metrics.push_back({.name = names::kTopicMembers,
                              .kind = MetricKind::kGauge,
                              .value = static_cast<double>(stats.members.size()),
                              .help = "Other members that subscribe to topics."});
  snapshot.metrics.push_back(
      {.name = names::kTopicInFlight,
       .kind = MetricKind::kGauge,
       .value = static_cast<double>(in_flight),
       .help = "Messages of topics that other members have not acknowledged."});
}

}  // namespace quern
