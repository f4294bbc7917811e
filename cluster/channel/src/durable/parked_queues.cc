#include "durable/parked_queues.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "durable/store_link.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/limits.h"
#include "quern/runtime/codec.h"

namespace quern::durable {
namespace {

Status NoStoreToParkIn() {
  return absl::FailedPreconditionError(
      "there is no durable store: run the node with a NATS control plane, or call "
      "SystemChannels::SetDurableStore()");
}

}  // namespace

void ParkedQueues::SetStore(const std::shared_ptr<DurableStore>& store) {
  const absl::MutexLock lock(&mutex_);
  store_ = store;
  has_store_ = store != nullptr;
}

bool ParkedQueues::has_store() const {
  const absl::MutexLock lock(&mutex_);
  return has_store_;
}

void ParkedQueues::Stop() {
  const absl::MutexLock lock(&mutex_);
  stopped_ = true;
}

std::shared_ptr<DurableStore> ParkedQueues::store() const {
  const absl::MutexLock lock(&mutex_);
  return stopped_ ? nullptr : store_.lock();
}

void ParkedQueues::Watch(std::string_view name, std::string_view type) {
  const absl::MutexLock lock(&mutex_);
  if (type == kLogType) {
    unread_.try_emplace(std::string(name));
    return;
  }
  if (queues_.size() >= kChannelsMax && name != kParkedQueue) return;
  const auto [queue, added] = queues_.try_emplace(std::string(name));
  queue->second.type = type;
  queue->second.is_open = true;
  if (added) next_count_ = Time::min();
}

std::vector<std::string> ParkedQueues::Names() const {
  if (store() == nullptr) return {};
  std::vector<std::string> names{std::string(kParkedQueue)};
  const absl::MutexLock lock(&mutex_);
  for (const auto& [name, queue] : queues_) {
    if (name != kParkedQueue && (queue.is_open || queue.depth.dead_letters > 0))
      names.push_back(name);
  }
  return names;
}

StatusOr<QueueView> ParkedQueues::Open(const std::string& name, Duration timeout) {
  std::shared_ptr<DurableStore> open = store();
  if (open == nullptr) return NoStoreToParkIn();
  if (name == kParkedQueue) Watch(kParkedQueue, kParkedType);
  const absl::MutexLock lock(&mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) {
    return absl::NotFoundError("this node does not know the durable channel " + Quote(name));
  }
  return QueueView{std::move(open), {.name = name, .type = found->second.type}, timeout};
}

std::map<std::string, QueueDepth> ParkedQueues::Count(Duration patience) {
  if (BeginCount() && patience > Duration::zero()) AwaitCount(patience);
  return Depths();
}

StatusOr<std::map<std::string, QueueDepth>> ParkedQueues::CountNow(Duration patience) {
  if (store() == nullptr) return Depths();
  {
    const absl::MutexLock lock(&mutex_);
    next_count_ = Time::min();
    wants_unread_ = true;
  }
  BeginCount();
  AwaitCount(patience);
  {
    const absl::MutexLock lock(&mutex_);
    if (std::min(counted_at_, unread_at_) < context_.Now() - durable_limits::kParkedCountInterval) {
      return absl::DeadlineExceededError("the durable store has not answered yet");
    }
    if (!counted_status_.ok()) return counted_status_;
  }
  return Depths();
}

void ParkedQueues::AwaitCount(Duration patience) {
  counted_.Await(context_, context_.DeadlineAfter(patience), [this] {
    const absl::MutexLock lock(&mutex_);
    return counting_ == 0;
  });
}

std::map<std::string, QueueDepth> ParkedQueues::Depths() const {
  std::map<std::string, QueueDepth> counts{{std::string(kParkedQueue), QueueDepth()}};
  const absl::MutexLock lock(&mutex_);
  for (const auto& [name, queue] : queues_) counts[name] = queue.depth;
  return counts;
}

bool ParkedQueues::BeginCount() {
  const std::shared_ptr<DurableStore> open = store();
  std::map<std::string, Queue> queues;
  std::vector<std::string> logs;
  {
    const absl::MutexLock lock(&mutex_);
    if (open == nullptr || counting_ != 0 || context_.Now() < next_count_) return false;
    next_count_ = TimeAfter(context_.Now(), durable_limits::kParkedCountInterval);
    queues = queues_;
    std::erase_if(queues, [](const auto& entry) { return !entry.second.is_open; });
    finds_unread_ = std::exchange(wants_unread_, false);
    for (const auto& [log, names] : unread_) {
      if (finds_unread_) logs.push_back(log);
    }
    counting_ = queues.size() + logs.size() + 1;
  }
  for (const std::string& log : logs) FindUnread(*open, log);
  List(*open, durable_limits::kCallTimeout,
       [self = shared_from_this()](const Status& listed) { self->EndCall(listed); });
  for (const auto& entry : queues) {
    open->Depth({.name = entry.first, .type = entry.second.type}, durable_limits::kCallTimeout,
                [self = shared_from_this(), name = entry.first](const StatusOr<QueueDepth>& depth) {
                  self->OnCounted(name, depth);
                });
  }
  return true;
}

// A listing would create a log that is missing. The store outlives its callbacks, which must not own it.
void ParkedQueues::FindUnread(DurableStore& store, const std::string& log) {
  const auto listed = std::bind_front(&ParkedQueues::OnLogListed, shared_from_this(), log);
  store.Peek(
      {.name = log, .pattern = ">", .count = 1}, durable_limits::kCallTimeout,
      [open = &store, log, listed](const StatusOr<std::vector<StoredRecord>>& any) {
        if (any.ok() && any->empty()) return listed(StoreListing());
        if (!any.ok() && !absl::IsUnimplemented(any.status())) return listed(any.status());
        open->List(
            {.log = {log}, .saved_after = WallTime::min(), .any_lag = true, .only_reads = true},
            durable_limits::kCallTimeout, listed);
      });
}

// A dropped name has the position 0, and the notes of names lie beyond the end.
void ParkedQueues::OnLogListed(const std::string& log, const StatusOr<StoreListing>& listing) {
  {
    const absl::MutexLock lock(&mutex_);
    if (listing.ok()) {
      std::vector<std::string>& names = unread_[log];
      names.clear();
      for (const LogPosition& position : listing->positions) {
        if (position.next != 0 && std::max(position.unread, listing->first) < listing->end)
          names.push_back(position.subscriber);
      }
    }
  }
  EndCall(absl::IsUnimplemented(listing.status()) ? absl::OkStatus() : listing.status());
}

std::vector<std::string> ParkedQueues::NamesWithUnread() const {
  const absl::MutexLock lock(&mutex_);
  std::vector<std::string> all;
  for (const auto& [log, names] : unread_) all.insert(all.end(), names.begin(), names.end());
  return all;
}

// The last number stays while the store is unavailable, so that an alert does not end.
void ParkedQueues::OnCounted(const std::string& name, const StatusOr<QueueDepth>& depth) {
  {
    const absl::MutexLock lock(&mutex_);
    if (depth.ok()) queues_.at(name).depth = *depth;
  }
  EndCall(depth.status());
}

void ParkedQueues::EndCall(const Status& result) {
  {
    const absl::MutexLock lock(&mutex_);
    counting_status_.Update(result);
    if (--counting_ == 0 && !stopped_) {
      counted_status_ = std::exchange(counting_status_, absl::OkStatus());
      counted_at_ = context_.Now();
      if (finds_unread_) unread_at_ = counted_at_;
    }
  }
  counted_.NotifyAll();
}

Status ParkedQueues::Discover(Duration timeout) {
  const std::shared_ptr<DurableStore> open = store();
  if (open == nullptr) return absl::OkStatus();
  return AwaitStore<Status>(context_, [&](const Route::Done& done) { List(*open, timeout, done); });
}

void ParkedQueues::List(DurableStore& store, Duration timeout, const Route::Done& done) {
  ListQuery query{.log = {}, .queues = true};
  {
    const absl::MutexLock lock(&mutex_);
    for (const auto& [name, queue] : queues_) {
      if (queue.is_open) query.except.insert(name);
    }
  }
  store.List(query, timeout,
             [self = shared_from_this(), done](const StatusOr<StoreListing>& listing) {
               if (listing.ok()) self->OnListed(listing->queues);
               if (absl::IsUnimplemented(listing.status())) self->Watch(kParkedQueue, kParkedType);
               done(absl::IsUnimplemented(listing.status()) ? absl::OkStatus() : listing.status());
             });
}

void ParkedQueues::OnListed(const std::vector<ListedQueue>& listed) {
  const absl::MutexLock lock(&mutex_);
  std::erase_if(queues_, [](const auto& entry) { return !entry.second.is_open; });
  for (const ListedQueue& queue : listed) {
    if (queue.depth.jobs + queue.depth.dead_letters == 0 || queues_.size() >= kChannelsMax)
      continue;
    queues_.try_emplace(queue.name, Queue{.type = queue.type, .depth = queue.depth});
  }
}

void ParkedQueues::NoteRemoval(const std::string& name) {
  const absl::MutexLock lock(&mutex_);
  const auto queue = queues_.find(name);
  if (queue == queues_.end()) return;
  uint64_t& parked = queue->second.depth.dead_letters;
  if (parked > 0) --parked;
  next_count_ = Time::min();
}

void ParkedQueues::NoteStalled(std::string_view name, Duration lasting) {
  const absl::MutexLock lock(&mutex_);
  const auto queue = queues_.find(std::string(name));
  if (queue != queues_.end()) queue->second.stalled_until = context_.DeadlineAfter(lasting);
}

int64_t ParkedQueues::CountStalled() const {
  const Time now = context_.Now();
  const absl::MutexLock lock(&mutex_);
  return std::ranges::count_if(
      queues_, [now](const auto& entry) { return now < entry.second.stalled_until; });
}

void ParkedQueues::Add(const ParkedLetter& letter, int tries, const Status& why,
                       const Route::Done& done) {
  StoredRecord stored{.record = {.type = std::string(kParkedType)},
                      .tries = tries,
                      .reason = why.ToString(absl::StatusToStringMode::kWithNoExtraData)};
  const auto finish = [self = shared_from_this(), source = letter.source, reason = stored.reason,
                       done](const StatusOr<DurableWrite>& written) {
    self->OnAdded(source, reason, written.status());
    done(written.status());
  };
  const StatusOr<QueueView> view = Open(std::string(kParkedQueue), durable_limits::kCallTimeout);
  if (!view.ok()) return finish(view.status());
  if (letter.stream != 0) stored.record.id = std::to_string(letter.stream);
  DerivedCodec<ParkedLetter>::Encode(letter, &stored.record.bytes);
  view->store->AddDeadLetter(view->queue, stored, view->timeout, finish);
}

void ParkedQueues::OnAdded(const std::string& source, const std::string& why, const Status& added) {
  const absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  if (added.ok()) {
    ++queues_.at(std::string(kParkedQueue)).depth.dead_letters;
    next_count_ = Time::min();
  }
  Throttle& throttle = added.ok() ? successes_ : failures_;
  ++throttle.events;
  if (context_.Now() < throttle.next) return;
  throttle.next = TimeAfter(context_.Now(), durable_limits::kParkedLogInterval);
  logger_.Log(LogLevel::kWarn,
              added.ok() ? "a message that keeps failing is parked"
                         : "a message that keeps failing cannot be parked, and is retried",
              {{"of", source},
               {"why", why},
               {"since_last_line", std::exchange(throttle.events, 0)},
               {added.ok() ? "advice" : "store",
                added.ok() ? std::string("See it with: quern parked") : added.ToString()}});
}

}  // namespace quern::durable
