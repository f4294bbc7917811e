#include "grain/worker_pools.h"

#include <algorithm>
#include <span>
#include <utility>

#include "grain/services.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

Status PoolsStopping() { return StopError("the system is stopping"); }

bool Takes(const CellPtr<Activation>& member) {
  return member->state() != ActivationState::kDeactivating;
}

// Returns the members that have begun: the oldest ones, up to the limit of the kind. The others are
// successors. They collect messages, and each begins when a member in front of it has ended.
std::span<const CellPtr<Activation>> Begun(std::span<const CellPtr<Activation>> members) {
  if (members.empty()) return members;
  const auto limit = static_cast<size_t>(members.front()->kind().options.stateless_workers);
  return members.first(std::min(members.size(), limit));
}

// Returns true if `message` is an ask for which one of the ending members waits.
bool HoldsUpAnEnd(Envelope& message, std::span<const CellPtr<Activation>> members) {
  const CallChain* askers = message.is_ask() ? message.ask().chain : nullptr;
  return askers != nullptr && std::ranges::any_of(members, [&](const CellPtr<Activation>& member) {
           return !Takes(member) && askers->Contains(*member);
         });
}

}  // namespace

CellPtr<Activation> WorkerPools::Choose(Pool& pool, int workers_max) {
  const auto& members = pool.members;
  int here = 0;
  for (const CellPtr<Activation>& member : members) {
    if (!Takes(member)) continue;
    if (member->acceptance().waiting() == 0) return member;
    ++here;
  }
  if (here < workers_max) return {};
  for (size_t looked = 0; looked < members.size(); ++looked) {
    const CellPtr<Activation>& next = members[pool.turn++ % members.size()];
    if (Takes(next)) return next;
  }
  return {};  // all members have just begun to end
}

TellResult WorkerPools::Route(const GrainKind& kind, const GrainId& id, RemoteMessage message) {
  for (;;) {
    CellPtr<Activation> member;
    {
      absl::ReleasableMutexLock lock(&mutex_);
      if (closed_) break;
      if (!move_.expired()) {
        lock.Release();
        return SendAway(id, std::move(message));
      }
      Pool& pool = pools_[id];
      member = Choose(pool, kind.options.stateless_workers);
      const auto begun = Begun(pool.members);
      const bool full = std::ssize(begun) == kind.options.stateless_workers;
      if (full && HoldsUpAnEnd(*message.get(), begun)) {
        // A successor would wait for the asker to end, so only a member that has begun will do.
        const auto other = std::ranges::find_if(begun, [](const auto& one) { return Takes(one); });
        member = other == begun.end() ? CellPtr<Activation>() : *other;
      } else if (!member) {
        live_.Begun();
        auto* activation = new Activation(this, &services_, &kind, id, Epoch());
        pool.members.push_back(CellPtr<Activation>::Adopt(activation));
        // Always accepted: the activation has not begun yet.
        activation->Offer(std::move(message).release());
        if (!full) activation->Begin({});
        return TellResult::kAccepted;
      }
    }
    if (!member) {
      Status cycle = CycleError(*message.get()->ask().chain, id.ToString());
      std::move(message).Fail(std::move(cycle));
      return TellResult::kStopped;
    }
    if (const std::optional<TellResult> taken = member->Offer(message.get())) {
      std::move(message).release();
      return *taken;
    }
    // The member began to end in between: choose again.
  }
  std::move(message).Fail(PoolsStopping());
  return TellResult::kStopped;
}

TellResult WorkerPools::SendAway(const GrainId& id, RemoteMessage message) {
  if (const RouterSlot::Use router = services_.router().Enter()) {
    // The sender moves too, and the next node would fence its former activation.
    if (!message.get()->is_ask()) ExtraOf(*message.get()).sender.epoch = {};
    return router->RouteGrain(id, std::move(message));
  }
  std::move(message).Fail(PoolsStopping());
  return TellResult::kStopped;
}

std::shared_ptr<const std::atomic<bool>> WorkerPools::Move(const Status& why) {
  absl::MutexLock lock(&mutex_);
  auto ended = std::make_shared<std::atomic<bool>>(pools_.empty());
  move_ = ended;
  for (const auto& [id, pool] : pools_) {
    for (const auto& member : pool.members) member->RequestEnd(why);
  }
  return ended;
}

bool WorkerPools::IsMoving() const {
  absl::MutexLock lock(&mutex_);
  return !move_.expired();
}

void WorkerPools::OnEnded(Activation& activation, ActivationEnd end) {
  const GrainKind& kind = activation.kind();
  const GrainId id = activation.grain_id();
  // Another member may handle the remaining messages. If this one never became active, they fail
  // with its error, unless a stop has caused that.
  const size_t old = activation.acceptance().old_waiting();
  for (size_t i = 0; i < end.unhandled.size(); ++i) {
    RemoteMessage message(end.unhandled[i]);
    if (!end.was_active && !activation.StopRequested()) {
      std::move(message).Fail(WithCause(end.why, ErrorCause::kNotStarted, id.ToString()));
    } else if (i < old) {
      std::move(message).Fail(PoolsStopping());
    } else {
      Route(kind, id, std::move(message));
    }
  }
  CellPtr<Activation> ended;  // released last, without the lock
  {
    absl::MutexLock lock(&mutex_);
    const auto pool = pools_.find(id);
    auto& members = pool->second.members;
    const auto member = std::ranges::find(members, &activation, &CellPtr<Activation>::get);
    ended = std::move(*member);
    members.erase(member);
    const auto limit = static_cast<size_t>(kind.options.stateless_workers);
    if (members.size() >= limit) members[limit - 1]->Begin({});  // the first successor
    if (members.empty()) pools_.erase(pool);
    if (const auto move = move_.lock()) *move = pools_.empty();
  }
  live_.Gone();
}

bool WorkerPools::Deactivate(const GrainId& id, const Status& why) {
  absl::MutexLock lock(&mutex_);
  const auto pool = pools_.find(id);
  if (pool == pools_.end()) return false;
  for (const auto& member : pool->second.members) member->RequestEnd(why);
  return true;
}

GrainInfo WorkerPools::InfoOf(const Pool& pool) {
  GrainInfo info = pool.members.front()->Info();
  info.workers = Begun(pool.members).size();
  info.messages = 0;
  for (const auto& member : pool.members) {
    info.messages += member->acceptance().waiting();
    info.idle = std::min(info.idle, member->Info().idle);
  }
  return info;
}

std::optional<GrainInfo> WorkerPools::Peek(const GrainId& id) const {
  absl::MutexLock lock(&mutex_);
  const auto pool = pools_.find(id);
  if (pool == pools_.end()) return std::nullopt;
  return InfoOf(pool->second);
}

std::vector<GrainInfo> WorkerPools::List(std::string_view kind) const {
  std::vector<GrainInfo> all;
  absl::MutexLock lock(&mutex_);
  for (const auto& [id, pool] : pools_) {
    if (kind.empty() || id.kind == kind) all.push_back(InfoOf(pool));
  }
  return all;
}

std::vector<CellPtr<Activation>> WorkerPools::All() const {
  std::vector<CellPtr<Activation>> all;
  absl::MutexLock lock(&mutex_);
  for (const auto& [id, pool] : pools_) {
    all.insert(all.end(), pool.members.begin(), pool.members.end());
  }
  return all;
}

void WorkerPools::Close() {
  absl::MutexLock lock(&mutex_);
  closed_ = true;
}

}  // namespace quern::internal
