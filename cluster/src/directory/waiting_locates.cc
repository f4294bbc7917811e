#include "directory/waiting_locates.h"

#include <chrono>

#include "quern/cluster/process_id.h"
#include "quern/runtime/check.h"

namespace quern::cluster::internal {

void WaitingLocates::Add(const GrainId& id, const remoting::ProcessId& asker,
                         const ReplyTo<v1::LocateReply>& reply) {
  // Expires a little earlier than the caller's request, so that the caller receives the reason.
  const Time expires = TimeAfter(core_.clock.Now(), core_.options.call_timeout / 4 * 3);
  waiters_[id].push_back({expires, asker, reply});
  ++size_;
  expiries_.emplace_back(expires, id);
  ExpireLater();
}

const remoting::ProcessId& WaitingLocates::FirstAsker(const GrainId& id) const {
  return waiters_.find(id)->second.front().asker;
}

std::vector<WaitingLocates::Waiter> WaitingLocates::Take(const GrainId& id) {
  const auto node = waiters_.extract(id);
  if (node.empty()) return {};
  size_ -= node.mapped().size();
  return std::move(node.mapped());
}

void WaitingLocates::Answer(const GrainId& id, v1::LocateReply answer) {
  const std::vector<Waiter> waiters = Take(id);
  if (waiters.size() == 1) return waiters.front().reply(std::move(answer));
  for (const Waiter& waiter : waiters) waiter.reply(answer);
}

void WaitingLocates::Fail(const GrainId& id, const Status& status) {
  for (const Waiter& waiter : Take(id)) waiter.reply(status);
}

void WaitingLocates::Fail(const GrainId& id, const v1::ActivationFailure& failure) {
  v1::LocateReply answer;
  answer.set_view_version(core_.version());
  *answer.mutable_failure() = failure;
  Answer(id, std::move(answer));
}

void WaitingLocates::Reset() {
  QUERN_DCHECK(size_ == 0);
  expiries_.clear();
  expiring_ = false;
}

// One timer for all waiters. They may expire slightly late, which is harmless, because callers have
// timers of their own.
void WaitingLocates::ExpireLater() {
  if (std::exchange(expiring_, true)) return;
  core_.After(core_.options.call_timeout / 8, [this] {
    expiring_ = false;
    const Time now = core_.clock.Now();
    if (size_ == 0) expiries_.clear();
    for (; !expiries_.empty() && expiries_.front().first <= now; expiries_.pop_front()) {
      Expire(expiries_.front().second, now);
    }
    if (!expiries_.empty()) ExpireLater();
  });
}

void WaitingLocates::Expire(const GrainId& id, Time now) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return;
  const std::vector<Waiter> gone =
      TakeIf(&found->second, [now](const Waiter& waiter) { return waiter.expires <= now; });
  if (gone.empty()) return;
  if (found->second.empty()) waiters_.erase(found);
  size_ -= gone.size();
  const Status status = absl::UnavailableError(WhyWaiting(id));
  for (const Waiter& waiter : gone) waiter.reply(status);
}

std::string WaitingLocates::WhyWaiting(const GrainId& id) const {
  const uint32_t number = PartitionOf(id, *core_.view);
  std::string why = "locate " + id.ToString() + ": ";
  const auto& missing = partitions_.missing(number);
  if (!missing.empty()) {
    why += "partition " + std::to_string(number) + " waits for the report of";
    for (const auto& host : missing) {
      const Member* member = core_.view->Find(host);
      why += " " + (member == nullptr ? ToHex(host) : member->node_id);
    }
    return why;
  }
  const OwnerEntry* const entry = entries_.Find(id);
  const Member* host = entry == nullptr ? nullptr : core_.view->Find(entry->host);
  if (host == nullptr) return why + "no answer from any host";
  if (!entry->ordered.has_value()) return why + "no answer from " + host->node_id;
  const Duration since = core_.clock.Now() - *entry->ordered;
  return why + host->node_id + " has been activating it for " +
         std::to_string(since / std::chrono::milliseconds(1)) +
         " ms; its store may be away, or its OnActivate asks a grain that waits for this one";
}

}  // namespace quern::cluster::internal
