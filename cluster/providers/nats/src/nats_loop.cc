#include "nats_loop.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <nats/nats.h>

#include "nats_limits.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::cluster {

NatsLoop::NatsLoop(const Clock& clock, OnMessage on_message)
    : clock_(clock), on_message_(std::move(on_message)) {}

NatsLoop::~NatsLoop() {
  absl::MutexLock lock(&mutex_);
  for (const Inbound& inbound : messages_) natsMsg_Destroy(inbound.message);
}

Status NatsLoop::Start(std::string_view purpose) {
  return quern::internal::StartThread(purpose, thread_, [this] { Run(); });
}

void NatsLoop::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  wake_.Signal();
  if (thread_.joinable()) thread_.join();
}

void NatsLoop::Post(Closure closure) {
  {
    absl::MutexLock lock(&mutex_);
    if (stopping_) return;
    closures_.push_back(std::move(closure));
  }
  wake_.Signal();
}

void NatsLoop::PostMessage(uint64_t receiver, natsMsg* message) {
  {
    absl::MutexLock lock(&mutex_);
    if (!stopping_) messages_.push_back({receiver, std::exchange(message, nullptr)});
  }
  if (message != nullptr) return natsMsg_Destroy(message);
  wake_.Signal();
}

uint64_t NatsLoop::After(Duration delay, Closure closure) {
  QUERN_DCHECK(IsCallerSerialized());
  const uint64_t id = ++last_timer_;
  const Time due = TimeAfter(clock_.Now(), delay);
  timers_.emplace(std::pair(due, id), std::move(closure));
  due_[id] = due;
  return id;
}

void NatsLoop::Cancel(uint64_t timer) {
  QUERN_DCHECK(IsCallerSerialized());
  const auto found = due_.find(timer);
  if (found == due_.end()) return;
  timers_.erase({found->second, timer});
  due_.erase(found);
}

bool NatsLoop::Take(std::vector<Inbound>* messages, std::vector<Closure>* closures) {
  while (true) {
    std::optional<Duration> left;
    if (!timers_.empty()) {
      left = std::max(timers_.begin()->first.first, timers_not_before_) - clock_.Now();
    }
    {
      absl::MutexLock lock(&mutex_);
      const bool due = left.has_value() && *left <= Duration::zero();
      if (due || stopping_ || !messages_.empty() || !closures_.empty()) {
        messages->swap(messages_);
        closures->swap(closures_);
        return !stopping_ || !messages->empty() || !closures->empty();
      }
    }
    wake_.Wait(left);
  }
}

// After a pause of the process (SIGSTOP, a suspended machine) all timers are overdue, while answers
// may be waiting in the socket. The answers are handled first.
void NatsLoop::RunTimers() {
  const Time woke = clock_.Now();
  const bool overdue =
      !timers_.empty() && woke - timers_.begin()->first.first > kNatsPauseSuspected;
  if (overdue && woke - last_ran_ > kNatsPauseSuspected)
    timers_not_before_ = woke + kNatsPauseGrace;
  last_ran_ = woke;
  while (!timers_.empty()) {
    const Time now = clock_.Now();
    if (timers_.begin()->first.first > now || timers_not_before_ > now) return;
    auto node = timers_.extract(timers_.begin());
    due_.erase(node.key().second);
    node.mapped()();
  }
}

void NatsLoop::Run() {
  running_ = std::this_thread::get_id();
  std::vector<Inbound> messages;
  std::vector<Closure> closures;
  while (Take(&messages, &closures)) {
    for (const Inbound& inbound : messages) {
      on_message_(inbound.receiver, inbound.message);
      natsMsg_Destroy(inbound.message);
    }
    messages.clear();
    for (Closure& closure : closures) closure();
    closures.clear();
    RunTimers();
  }
  timers_.clear();
  running_ = std::thread::id();
}

}  // namespace quern::cluster
