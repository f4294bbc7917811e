#include "topic/topic_log.h"

#include <algorithm>
#include <chrono>

#include <absl/strings/str_cat.h>
#include <xxhash.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_limits.h"

namespace quern::topic {
namespace {

using durable_limits::kCallTimeout;

// A node has to continue the subscriptions that other nodes have accepted. There is still a limit,
// because each reader has a thread on JetStream.
constexpr size_t kResumedReadersMax = 16 * topic_limits::kDurableSubscriptionsMax;

Status NameTaken(const std::string& name) {
  return absl::AlreadyExistsError("the subscription " + durable::Quote(name) + " is open already");
}

// Returns the id for the store, which compares the ids of a whole log. All nodes of a cluster have
// to make the same one. A pair that is too long for the store is replaced by its hash.
std::string IdInLog(const Publication& publication, std::string_view id) {
  if (id.empty()) return {};
  std::string pair = std::to_string(publication.topic.size()) + ":";
  pair.append(publication.topic).append(id);
  if (pair.size() <= durable_limits::kNameBytesMax) return pair;
  const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
  return absl::StrCat(absl::Hex(hash.high64, absl::kZeroPad16),
                      absl::Hex(hash.low64, absl::kZeroPad16));
}

}  // namespace

StatusOr<DurableWrite> TopicLog::Append(const Publication& publication,
                                        const PublishOptions& options) {
  if (Status valid = durable::CheckRecord({.id = std::string(options.id)}); !valid.ok()) {
    return durable::Explain(valid, "topic", publication.topic);
  }
  const StatusOr<Duration> timeout = guard_->Enter(options.timeout);
  if (!timeout.ok()) return timeout.status();
  auto written = tasks_.Call<StatusOr<DurableWrite>>([&](DurableStore& store, auto done) {
    store.Append(
        log_,
        {std::string(publication.type), std::string(publication.value),
         IdInLog(publication, options.id), std::string(publication.topic), publication.sign},
        *timeout, std::move(done));
  });
  guard_->Leave(written);
  return written;
}

Status TopicLog::Subscribe(std::unique_ptr<Subscription> subscription,
                           const SubscriptionOptions& options, ClaimName claim_name, bool resumes) {
  if (!AwaitRelease(options.name)) return NameTaken(options.name);
  const NameUse use{options.name, subscription->interest().pattern, options.widened_from};
  const TypeNote note = TypeNoteOf(use, subscription->interest().type);
  const StatusOr<uint64_t> to_note = CheckType(use.name, subscription->interest().type, note);
  if (!to_note.ok()) return to_note.status();
  StatusOr<LogReader::Start> start = FindStart(options, use.pattern);
  if (!start.ok()) return start.status();
  if (!options.name.empty()) {
    WallTime now{};
    const auto listing = tasks_.Call<StatusOr<StoreListing>>([&](DurableStore& store, auto done) {
      now = store.clock().WallNow();
      store.List(QueryOfName(log_, options.name), kCallTimeout, std::move(done));
    });
    if (Status fit = CheckContinues(use, log_, listing, now); !fit.ok()) return fit;
    if (Status noted = *to_note != 0 ? Save(note.name, *to_note) : Status(); !noted.ok())
      return noted;
    if (*to_note == note.unconfirmed()) start->unconfirmed_type = note;
    start->widened_from = options.widened_from;
    start->ends_at_gap = !listing.ok() && log_.protect_names_for != Duration::zero();
  }
  if (!options.name.empty()) guard_->NoteSubscription();
  const auto reader = std::make_shared<LogReader>(tasks_.link(), std::move(subscription), *start,
                                                  std::move(claim_name));
  reader->subscription().inlet().Bind(reader->Waker());
  const absl::MutexLock lock(&adding_);
  if (Named(options.name) != nullptr) return NameTaken(options.name);
  const size_t limit = resumes ? kResumedReadersMax : topic_limits::kDurableSubscriptionsMax;
  if (Readers().size() >= limit) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the hub has ", limit, " durable subscriptions, the maximum"));
  }
  return tasks_.Add(reader);
}

StatusOr<uint64_t> TopicLog::Load(const std::string& name) {
  return tasks_.Call<StatusOr<uint64_t>>([&](DurableStore& store, auto done) {
    store.LoadPosition(log_, name, kCallTimeout, std::move(done));
  });
}

Status TopicLog::Save(const std::string& name, uint64_t position) {
  return tasks_.Call<Status>([&](DurableStore& store, auto done) {
    store.SavePosition(log_, name, position, kCallTimeout, std::move(done));
  });
}

// The note of a dropped name is cleared before the name gets a position again.
StatusOr<uint64_t> TopicLog::CheckType(const std::string& name, const std::string& type,
                                       const TypeNote& note) {
  if (name.empty()) return 0;
  const StatusOr<uint64_t> noted = Load(note.name);
  if (!noted.ok()) return noted.status();
  if (*noted == note.value || (*noted == 0 && !note.is_needed)) return 0;
  const StatusOr<uint64_t> position = Load(name);
  if (!position.ok()) return position.status();
  if (*position != 0) {
    if (*noted == 0 || *noted == note.unconfirmed()) return note.unconfirmed();
    return OtherTypeOfName(name, type);
  }
  if (Status cleared = *noted != 0 ? Save(note.name, 0) : Status(); !cleared.ok()) return cleared;
  return note.is_needed ? note.value : 0;
}

// The subscription of an actor ends a moment after Unsubscribe(), or after the actor's stop. A reader
// that was just closed saves its last position first.
bool TopicLog::AwaitRelease(const std::string& name) {
  const auto before = Named(name);
  if (before == nullptr) return true;
  tasks_.AwaitEnd(*before, topic_limits::kNameReleaseTimeout);
  if (before->subscription().ended()) tasks_.AwaitEnd(*before, 2 * kCallTimeout);
  return before->finished();
}

// The position 0 stands for none. The claim shows that no other node reads, which would save it again.
Status TopicLog::Drop(const std::string& name, const ClaimName& claim_name) {
  const StatusOr<uint64_t> saved = Load(name);
  if (!saved.ok()) return saved.status();
  const std::string title = "the subscription " + durable::Quote(name);
  if (*saved == 0) return absl::NotFoundError(title + " has no position in this log");
  bool is_free = AwaitRelease(name);
  std::unique_ptr<NameClaim> claim;
  if (is_free && claim_name != nullptr) {
    const auto changes = std::make_shared<channel::EventCount>();  // a wake may follow this call
    claim = claim_name(name, [changes] { changes->NotifyAll(); });
    const channel::WaitEnd end =
        changes->Await(context_, context_.DeadlineAfter(topic_limits::kNameReleaseTimeout),
                       [&] { return claim->phase() == NameClaim::Phase::kHeld; });
    if (end == channel::WaitEnd::kCancelled) return channel::CancelledWait();
    is_free = end == channel::WaitEnd::kWoken;
  }
  if (!is_free) {
    return absl::FailedPreconditionError(
        title + " is open, or its lock cannot be taken now: end its subscribers, and try again");
  }
  const Status dropped = Save(name, 0);
  guard_->NoteSubscription();
  return dropped;
}

// Unless the subscriber has asked for it, a position beyond the end is of a log that was lost.
StatusOr<uint64_t> TopicLog::Resume(uint64_t saved, const SubscriptionOptions& options) {
  if (options.replay.has_value() && options.replay->sequence == saved) return saved;
  const auto end = tasks_.Call<StatusOr<uint64_t>>([&](DurableStore& store, auto done) {
    store.Seek(log_, WallTime::max(), kCallTimeout, std::move(done));
  });
  if (!end.ok()) return end.status();
  if (saved <= *end) return saved;
  const Status reset = Save(options.name, 1);
  if (!reset.ok()) return reset;
  return 1;
}

// WallTime::max() stands for the end of the log, and so for the present.
bool TopicLog::IsFuture(WallTime time) {
  WallTime now = WallTime::max();
  tasks_.link()->With([&](DurableStore& store) { now = store.clock().WallNow(); });
  return now < time && time != WallTime::max();
}

// A new name is saved at once, so that it misses nothing even if its first run handles no message.
// A time in the future has no sequence yet, so the reader looks it up and saves it when it has come.
StatusOr<LogReader::Start> TopicLog::FindStart(const SubscriptionOptions& options,
                                               const std::string& pattern) {
  const auto start_at = [&](const StatusOr<uint64_t>& from) -> StatusOr<LogReader::Start> {
    if (!from.ok()) return from.status();
    return LogReader::Start{.log = log_, .name = options.name, .from = *from};
  };
  if (!options.name.empty()) {
    const StatusOr<uint64_t> saved = Load(options.name);
    if (!saved.ok()) return saved.status();
    if (*saved != 0) return start_at(Resume(*saved, options));
  }
  const Replay replay = options.replay.value_or(Replay::FromNow());
  const WallTime time = replay.time.value_or(WallTime::max());
  const bool is_future = IsFuture(time);
  // A start at a sequence or in the future needs no answer, but shows that the store can be reached.
  auto from = tasks_.Call<StatusOr<uint64_t>>([&](DurableStore& store, auto done) {
    store.Seek(log_, is_future ? WallTime::max() : time, kCallTimeout, std::move(done));
  });
  if (!from.ok()) return from.status();
  if (is_future) return LogReader::Start{.log = log_, .name = options.name, .time = time};
  if (!replay.time.has_value()) from = std::max<uint64_t>(replay.sequence, 1);
  if (options.name.empty()) return start_at(from);
  const auto saved = tasks_.Call<Status>([&](DurableStore& store, auto done) {
    store.SaveSubscriber(log_, {options.name, *from, pattern}, kCallTimeout, std::move(done));
  });
  return saved.ok() ? start_at(from) : saved;
}

// The note is a position under a derived name, so every store keeps it. It has Unix seconds above the
// low bits of the sequence, and thus lies far beyond the end of the log.
StatusOr<Duration> TopicLog::NoteFailure(const std::string& subscriber, uint64_t sequence) {
  constexpr uint64_t kSequences = uint64_t{1} << 30;
  constexpr Duration kTimeout = topic_limits::kRedeliveryPauseMax;  // the next try waits for this
  const std::string name =
      absl::StrCat("quern.failing.", absl::Hex(XXH3_64bits(subscriber.data(), subscriber.size())));
  Duration now{};
  const auto noted = tasks_.Call<StatusOr<uint64_t>>([&](DurableStore& store, auto done) {
    now = store.clock().WallNow().time_since_epoch();
    store.LoadPosition(log_, name, kTimeout, std::move(done));
  });
  if (!noted.ok()) return noted.status();
  const auto seconds = static_cast<uint64_t>(now / std::chrono::seconds(1));
  if (*noted != 0 && *noted % kSequences == sequence % kSequences) {
    return Duration(std::chrono::seconds(seconds - std::min(seconds, *noted / kSequences)));
  }
  // The time is rounded up, so that no message is parked early.
  const uint64_t note = (seconds + 1) * kSequences + sequence % kSequences;
  const auto saved = tasks_.Call<Status>([&](DurableStore& store, auto done) {
    store.SavePosition(log_, name, note, kTimeout, std::move(done));
  });
  if (!saved.ok()) return saved;
  return Duration::zero();
}

void TopicLog::AddTo(TopicStats* stats) {
  guard_->AddTo(stats);
  Time now{};
  tasks_.link()->With([&](DurableStore& store) { now = store.clock().Now(); });
  for (const auto& reader : Readers()) {
    if (reader->subscription().ended()) continue;
    const TopicStats::Subscription& one = stats->subscriptions.emplace_back(reader->Stats());
    const std::string& name = one.name.empty() ? one.pattern : one.name;
    if (reader->overtaken_at() > now - topic_limits::kOvertakenReportTime &&
        std::ranges::count(stats->overtaken, name) == 0) {
      stats->overtaken.push_back(name);
    }
  }
}

std::vector<std::shared_ptr<LogReader>> TopicLog::Readers() {
  std::vector<std::shared_ptr<LogReader>> readers;
  for (const auto& task : tasks_.List()) {
    readers.push_back(std::static_pointer_cast<LogReader>(task));
  }
  return readers;
}

std::shared_ptr<LogReader> TopicLog::Named(const std::string& name) {
  if (name.empty()) return nullptr;
  const auto readers = Readers();
  const auto found = std::ranges::find(readers, name, &LogReader::name);
  return found == readers.end() ? nullptr : *found;
}

}  // namespace quern::topic
