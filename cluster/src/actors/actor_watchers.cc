#include "actors/actor_watchers.h"

#include <algorithm>

#include "quern/cluster/limits.h"
#include "quern/runtime/check.h"

namespace quern::cluster {

StatusOr<WatchState> ActorWatchers::OnOrder(const remoting::PeerAddress& from,
                                            const WatchOrder& order) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  Watcher& watcher = watchers_[from.process_id];
  watcher.peer = from;
  const auto found = watcher.actors.find(order.actor);
  if (order.ends) {
    if (found != watcher.actors.end()) {
      port_.ForgetEnd(order.actor, found->second);
      watcher.actors.erase(found);
    }
    return WatchState::kWatched;
  }
  if (found != watcher.actors.end()) return WatchState::kWatched;  // the order was repeated
  if (watcher.actors.size() + watcher.ended.size() >= kWatchesPerPeerMax) {
    return WatchState::kTooMany;
  }
  const uint64_t number = ++last_number_;
  const auto on_end = [this, post = post_, process = from.process_id, actor = order.actor, number] {
    post([this, process, actor, number] { OnEnd(process, actor, number); });
  };
  const StatusOr<bool> lives = port_.AwaitEnd(order.actor, number, on_end);
  if (!lives.ok()) return lives.status();
  if (!*lives) return WatchState::kEnded;
  watcher.actors.emplace(order.actor, number);
  return WatchState::kWatched;
}

void ActorWatchers::OnEnd(const remoting::ProcessId& process, const std::string& actor,
                          uint64_t number) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const auto found = watchers_.find(process);
  if (found == watchers_.end()) return;
  Watcher& watcher = found->second;
  const auto watched = watcher.actors.find(actor);
  if (watched == watcher.actors.end() || watched->second != number) return;
  watcher.actors.erase(watched);
  watcher.ended.push_back(actor);
  if (!std::exchange(watcher.reporting, true)) Report(process);
}

// One report at a time, with all actors that have ended meanwhile.
void ActorWatchers::Report(const remoting::ProcessId& process) {
  const auto found = watchers_.find(process);
  if (found == watchers_.end()) return;
  Watcher& watcher = found->second;
  const size_t count = std::min(watcher.ended.size(), kActorsEndedMax);
  watcher.reporting = count != 0;
  if (count == 0) return;
  const auto end = watcher.ended.begin() + static_cast<ptrdiff_t>(count);
  const auto answered = [this, process, count](const StatusOr<remoting::SystemBody>& answer) {
    const auto reported = watchers_.find(process);
    if (reported == watchers_.end()) return;
    Watcher& to = reported->second;
    if (!answer.ok()) {
      return void(
          executor_.PostAfter(RetryPause(to.tries++), [this, process] { Report(process); }));
    }
    to.tries = 0;
    to.ended.erase(to.ended.begin(), to.ended.begin() + static_cast<ptrdiff_t>(count));
    Report(process);
  };
  call_(watcher.peer, EndedBody({watcher.ended.begin(), end}), answered);
}

bool ActorWatchers::Has(const remoting::ProcessId& process) const {
  const auto found = watchers_.find(process);
  return found != watchers_.end() && !(found->second.actors.empty() && found->second.ended.empty());
}

void ActorWatchers::ForgetProcess(const remoting::ProcessId& process) {
  const auto lost = watchers_.extract(process);
  if (lost.empty()) return;
  for (const auto& [actor, number] : lost.mapped().actors) port_.ForgetEnd(actor, number);
}

void ActorWatchers::Stop() {
  while (!watchers_.empty()) ForgetProcess(remoting::ProcessId(watchers_.begin()->first));
}

}  // namespace quern::cluster
