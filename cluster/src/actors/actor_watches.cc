#include "actors/actor_watches.h"

#include "quern/cluster/actor_address.h"
#include "quern/cluster/limits.h"
#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

// Returns true if another attempt would fail in the same way.
bool IsFinal(const Status& status) {
  return absl::IsUnimplemented(status) || absl::IsPermissionDenied(status) ||
         absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) ||
         absl::IsDataLoss(status);
}

}  // namespace

Duration RetryPause(int tries) {
  return support::Backoff(std::chrono::milliseconds(50), std::chrono::seconds(1)).At(tries);
}

void ActorWatches::Watch(const std::string& address, const WatchPtr& watch) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const std::string what = "watch " + address + ": ";
  if (stopped_) {
    return watch->on_begun(absl::UnavailableError(what + "this node has left its cluster"));
  }
  const StatusOr<ActorAddress> parsed = ActorAddress::Parse(address);
  if (!parsed.ok()) return watch->on_begun(parsed.status());
  const std::string& actor = parsed->path;
  Actors& actors = processes_[parsed->peer.process_id];
  const auto found = actors.find(actor);
  if (found == actors.end() && actors.size() >= kWatchesPerPeerMax) {
    return watch->on_begun(absl::ResourceExhaustedError(what + "this node watches " +
                                                        std::to_string(kWatchesPerPeerMax) +
                                                        " actors of that node, the maximum"));
  }
  Watched& watched = found == actors.end() ? actors[actor] : found->second;
  watched.watches.push_back(watch);
  if (watched.confirmed) return watch->on_begun(absl::OkStatus());
  if (watched.number != 0) return;  // the answer is on its way
  watched.peer = parsed->peer;
  watched.number = ++last_number_;
  Ask(watched.peer.process_id, actor, watched.number);
}

void ActorWatches::Unwatch(const std::string& address, const WatchPtr& watch) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  const StatusOr<ActorAddress> parsed = ActorAddress::Parse(address);
  if (!parsed.ok()) return;
  Watched* const watched = Find(parsed->peer.process_id, parsed->path, /*number=*/0);
  if (watched == nullptr || std::erase(watched->watches, watch) == 0) return;
  if (!watched->watches.empty()) return;
  // If this message is lost, the other node will report an end that is ignored here.
  call_(watched->peer, ToBody(WatchOrder{.actor = parsed->path, .ends = true}),
        [](const StatusOr<remoting::SystemBody>&) {});
  Take(parsed->peer.process_id, parsed->path);
}

// `number` is 0 for any watch of the actor.
ActorWatches::Watched* ActorWatches::Find(const remoting::ProcessId& process,
                                          const std::string& actor, uint64_t number) {
  const auto actors = processes_.find(process);
  if (actors == processes_.end()) return nullptr;
  const auto found = actors->second.find(actor);
  if (found == actors->second.end()) return nullptr;
  return number == 0 || found->second.number == number ? &found->second : nullptr;
}

void ActorWatches::Ask(const remoting::ProcessId& process, const std::string& actor,
                       uint64_t number) {
  const Watched* const watched = Find(process, actor, number);
  if (watched == nullptr) return;
  call_(watched->peer, ToBody(WatchOrder{.actor = actor}),
        [this, process, actor, number](const StatusOr<remoting::SystemBody>& answer) {
          OnAnswer(process, actor, number, ReadWatchState(answer));
        });
}

void ActorWatches::OnAnswer(const remoting::ProcessId& process, const std::string& actor,
                            uint64_t number, const StatusOr<WatchState>& state) {
  Watched* const watched = Find(process, actor, number);
  if (watched == nullptr || (watched->confirmed && !watched->renewing)) return;
  if (state.ok() && *state == WatchState::kWatched) {
    watched->renewing = false;
    if (std::exchange(watched->confirmed, true)) return;
    for (const WatchPtr& watch : std::vector(watched->watches)) watch->on_begun(absl::OkStatus());
    return;
  }
  if (state.ok() && *state == WatchState::kEnded) {
    return End(*Take(process, actor), /*node_lost=*/false);
  }
  if (state.ok() || IsFinal(state.status())) {
    if (watched->confirmed) return End(*Take(process, actor), /*node_lost=*/true);
    const Status why =
        state.ok() ? absl::ResourceExhaustedError(
                         "watch " + actor + ": this node watches too many actors of that node")
                   : state.status();
    const std::optional<Watched> refused = Take(process, actor);
    for (const WatchPtr& watch : refused->watches) watch->on_begun(why);
    return;
  }
  // The message may not have arrived. A process that no view here has had may just have joined, or
  // be gone for long.
  if (++watched->tries >= kUnknownPeerTriesMax && !is_member_(process)) {
    return End(*Take(process, actor), /*node_lost=*/true);
  }
  executor_.PostAfter(RetryPause(watched->tries - 1),
                      [this, process, actor, number] { Ask(process, actor, number); });
}

std::optional<ActorWatches::Watched> ActorWatches::Take(const remoting::ProcessId& process,
                                                        const std::string& actor) {
  const auto actors = processes_.find(process);
  if (actors == processes_.end()) return std::nullopt;
  const auto found = actors->second.find(actor);
  if (found == actors->second.end()) return std::nullopt;
  Watched taken = std::move(found->second);
  actors->second.erase(found);
  if (actors->second.empty()) processes_.erase(actors);
  return taken;
}

// Watches that wait for the answer begin and end at once.
void ActorWatches::End(const Watched& watched, bool node_lost) {
  for (const WatchPtr& watch : watched.watches) {
    if (!watched.confirmed) watch->on_begun(absl::OkStatus());
    watch->on_ended(node_lost);
  }
}

void ActorWatches::OnEnded(const remoting::ProcessId& process,
                           const std::vector<std::string>& actors) {
  for (const std::string& actor : actors) {
    if (const std::optional<Watched> ended = Take(process, actor)) {
      End(*ended, /*node_lost=*/false);
    }
  }
}

void ActorWatches::Renew(const remoting::ProcessId& process) {
  const auto actors = processes_.find(process);
  if (actors == processes_.end()) return;
  for (auto& [actor, watched] : actors->second) {
    if (!watched.confirmed || std::exchange(watched.renewing, true)) continue;
    watched.tries = 0;
    executor_.Post(
        [this, process, actor, number = watched.number] { Ask(process, actor, number); });
  }
}

void ActorWatches::ForgetProcess(const remoting::ProcessId& process) {
  const auto lost = processes_.extract(process);
  if (lost.empty()) return;
  for (const auto& [actor, watched] : lost.mapped()) End(watched, /*node_lost=*/true);
}

void ActorWatches::Stop() {
  stopped_ = true;
  while (!processes_.empty()) ForgetProcess(remoting::ProcessId(processes_.begin()->first));
}

}  // namespace quern::cluster
