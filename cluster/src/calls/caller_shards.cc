#include "calls/caller_shards.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/sender_epochs.h"

namespace quern::cluster {
namespace {

using quern::internal::UnfinishedWork;

size_t CountTells(const WaitingLine::Calls& calls) {
  return static_cast<size_t>(std::ranges::count_if(calls, [](const GrainCallPtr& call) {
    return quern::internal::IsTellOfProgram(call->message);
  }));
}

size_t CountTells(const WaitingLine& line) {
  size_t tells = 0;
  for (const auto& [rank, calls] : line.calls_by_rank()) tells += CountTells(calls);
  return tells;
}

}  // namespace

std::vector<UnfinishedWork> CallerShards::WaitingTells() {
  std::vector<UnfinishedWork> work = {{.place = UnfinishedWork::Place::kRoute}};
  for (Shard& shard : shards_) {
    const ShortLock::Holder lock(shard.mutex);
    work.front().dropped += shard.dropped_tells;
    for (const auto& [id, line] : shard.waiting) {
      const size_t tells = CountTells(line);
      if (tells == 0) continue;
      work.push_back({.place = UnfinishedWork::Place::kRoute,
                      .name = id.ToString(),
                      .grain = id,
                      .open = tells});
    }
  }
  return work;
}

void CallerShards::CountDropped(const GrainId& id, const WaitingLine::Calls& calls) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  shard.dropped_tells += CountTells(calls);
}

bool CallerShards::HasWaiting(const GrainId& id) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  return shard.waiting.contains(id);
}

bool CallerShards::Holds(const GrainId& id,
                         absl::FunctionRef<bool(const GrainCallPtr&)> is_wanted) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  if (waiting == shard.waiting.end()) return false;
  return std::ranges::any_of(waiting->second.calls_by_rank(), [&](const auto& ranked) {
    return std::ranges::any_of(ranked.second, is_wanted);
  });
}

// A tell that was meant for an activation here does not hold up its sender, because this node forwards it.
bool CallerShards::HoldsUpTerm(const GrainId& id, uint64_t term) {
  return Holds(id, [term](const GrainCallPtr& call) {
    const RemoteMessage& message = call->message;
    if (message.sender().epoch.home_term != term) return false;
    return message.expects_reply() ? !message.given_up() : call->rank.addressed.IsZero();
  });
}

std::set<std::string> CallerShards::AskersOf(const GrainId& id) {
  std::set<std::string> askers;
  std::vector<std::string> chain;
  Holds(id, [&](const GrainCallPtr& call) {
    if (!call->message.expects_reply() || call->message.given_up()) return false;
    call->message.CopyCallChain(&chain);
    askers.insert(chain.begin(), chain.end());
    return false;
  });
  return askers;
}

// A message that comes back from a mailbox may be from any peer.
bool CallerShards::HoldsFrom(const GrainId& id, const remoting::ProcessId& from) {
  return Holds(id, [&](const GrainCallPtr& call) { return call->returned || call->from == from; });
}

void CallerShards::NoteMovingHome(const GrainId& id, uint64_t term) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  if (waiting != shard.waiting.end()) waiting->second.SetMovingTerm(term);
}

// No activation has the epoch of the own calls. It is below all of the term, so they come after forwarded ones.
std::set<std::pair<GrainId, Epoch>> CallerShards::ForwardAfter(
    const std::function<bool(uint64_t)>& has_ended, uint64_t process) {
  std::set<std::pair<GrainId, Epoch>> addressed;
  for (Shard& shard : shards_) {
    const ShortLock::Holder lock(shard.mutex);
    for (auto& [id, line] : shard.waiting) {
      const uint64_t term = line.moving_term();
      if (term == 0 || !has_ended(term)) continue;
      line.SetMovingTerm(0);
      for (const Epoch& epoch : line.ForwardAllAs({.home_term = term, .counter = process}))
        addressed.emplace(id, epoch);
    }
  }
  return addressed;
}

bool CallerShards::HasWaitingTells(const GrainId& id) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  return waiting != shard.waiting.end() && CountTells(waiting->second) > 0;
}

bool CallerShards::IsLocating(const GrainId& id) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  return waiting != shard.waiting.end() && waiting->second.location() == nullptr &&
         waiting->second.parked_as() == 0;
}

bool CallerShards::IsParked(const GrainId& id) {
  Shard& shard = Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  return waiting != shard.waiting.end() && waiting->second.parked_as() != 0;
}

// Begins a new era. The old one is over when every call that holds its pointer has ended.
std::function<bool()> CallerShards::EarlierCallsHaveEnded() {
  std::vector<std::weak_ptr<const int>> eras;
  for (Shard& shard : shards_) {
    const ShortLock::Holder lock(shard.mutex);
    eras.push_back(std::exchange(shard.era, std::make_shared<const int>(0)));
  }
  return [eras = std::move(eras)] {
    return std::ranges::all_of(eras, [](const auto& era) { return era.expired(); });
  };
}

std::vector<GrainId> CallerShards::TakeReceivers(const GrainId& sender) {
  std::vector<GrainId> receivers;
  for (Shard& shard : shards_) {
    if (!shard.recent_ages) continue;  // the tells of the sender were noted before its end
    const ShortLock::Holder lock(shard.mutex);
    shard.recent.Take(sender, &receivers);
  }
  std::ranges::sort(receivers);
  return receivers;
}

void CallerShards::NoteEnded(const GrainId& receiver, const GrainId& sender, const Epoch& epoch) {
  Shard& shard = Of(receiver);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(receiver);
  if (waiting != shard.waiting.end()) waiting->second.NoteEnded(sender, epoch);
}

void CallerShards::Inherit(const std::set<GrainId>& receivers, const GrainId& sender,
                           const Epoch& ended, const Epoch& successor) {
  for (const GrainId& receiver : receivers) {
    Shard& shard = Of(receiver);
    const ShortLock::Holder lock(shard.mutex);
    NoteTell(shard, sender, receiver);
    const auto waiting = shard.waiting.find(receiver);
    if (waiting == shard.waiting.end()) continue;
    for (const auto& [rank, calls] : waiting->second.calls_by_rank()) {
      for (const GrainCallPtr& call : calls) {
        const SenderStamp& stamp = call->message.sender();
        if (call->IsOwn() && stamp.epoch == ended && stamp.grain == sender)
          quern::internal::SetSenderEpoch(call->message, successor);
      }
    }
  }
}

void CallerShards::Stop() {
  for (Shard& shard : shards_) {
    std::unordered_map<GrainId, WaitingLine, GrainIdHash> waiting;
    {
      const ShortLock::Holder lock(shard.mutex);
      shard.stopped = true;
      waiting.swap(shard.waiting);
      for (const auto& [id, line] : waiting) shard.dropped_tells += CountTells(line);
    }
    for (auto& [id, line] : waiting) {
      FailAll(line.TakeAll(),
              absl::UnavailableError("call " + id.ToString() + ": this node stops"));
    }
  }
}

}  // namespace quern::cluster
