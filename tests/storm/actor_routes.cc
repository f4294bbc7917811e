// The routes of asks and tells to actors: plain ones, children, routers, remote and named ones.

#include <map>

#include "quern/named_actors.h"
#include "quern/runtime/router.h"
#include "retry.h"
#include "route.h"
#include "worker.h"

namespace quern::storm {
namespace {

RouterOptions OptionsOfRouter(const Site& site) {
  constexpr Routing kStrategies[] = {Routing::kRoundRobin, Routing::kRandom, Routing::kLeastMailbox,
                                     Routing::kConsistentHash};
  RouterOptions options{.strategy = kStrategies[site.stream->variant % 4]};
  if (options.strategy != Routing::kConsistentHash) return options;
  options.key =
      RouteBy<WorkerApi>([site](const Job& job) { return std::to_string(site.piece(job.id).key); });
  return options;
}

// A parent with one child per key.
class Desk : public Actor<WorkerApi> {
 public:
  explicit Desk(const Site& site) : site_(site) {}

  Status On(const Job& job, Context& context) {
    const std::string name = std::to_string(site_.piece(job.id).key);
    auto child = context.Child<WorkerApi>(name);
    if (!child.ok()) child = context.Spawn<Worker>(site_.OptionsOfActors(), name);
    // A child that passivates refuses new work. An asker tries again itself.
    if (site_.piece(job.id).is_ask)
      return child.ok() ? Status(context.Forward(*child))
                        : absl::UnavailableError(child.status().message());
    if (!child.ok() || child->Tell(job) != TellResult::kAccepted) After(kCallPause, job);
    return absl::OkStatus();
  }
  void On(const Reopen&, Context& context) {
    std::vector<std::string> names = context.children();
    std::ranges::sort(names);  // a run must repeat
    for (const std::string& name : names) {
      if (const auto child = context.Child<WorkerApi>(name); child.ok()) child->Tell(Reopen{});
    }
  }

 private:
  const Site site_;
};

// The callers spawn the actor whenever it is missing.
class LocalActorRoute : public Route {
 public:
  using Route::Route;

  Status Send(const Process& process, Piece& piece) override {
    return RetryRefused(piece, stream(), [&] {
      auto actor = process.system->Find<WorkerApi>("/" + NameOf(stream().feature));
      if (!actor.ok()) actor = Spawn(process);
      return actor.ok() ? Deliver(*actor, piece) : absl::UnavailableError(actor.status().message());
    });
  }
  void Act(const Process& process, EventKind /*stash*/, bool begins) override {
    const auto actor = process.system->Find<WorkerApi>("/" + NameOf(stream().feature));
    if (actor.ok() && !begins) actor->Tell(Reopen{});
  }

 private:
  StatusOr<Ref<WorkerApi>> Spawn(const Process& process) const {
    const Site site = SiteOf(process);
    const std::string name = NameOf(stream().feature);
    if (stream().feature == Feature::kChild) return process.system->Spawn<Desk>(name, site);
    return process.system->Spawn<Worker>(site.OptionsOfActors(), name);
  }
};

class RouterRoute : public Route {
 public:
  using Route::Route;

  Status Open(const Process& process) override {
    RouterOptions options = OptionsOfRouter(SiteOf(process));
    options.size = kPoolSize;
    options.routee = SiteOf(process).OptionsOfActors();
    const auto router = process.system->SpawnRouter<Worker>("router", options);
    if (router.ok()) routers_[&process] = *router;
    return router.status();
  }
  Status Send(const Process& process, Piece& piece) override {
    return Deliver<WorkerApi>(routers_[&process], piece);
  }
  void Act(const Process& process, EventKind kind, bool begins) override {
    const RouterRef<WorkerApi>& router = routers_[&process];
    if (kind == EventKind::kResize) {
      const int size = static_cast<int>(router.Routees().size());
      router.Resize((begins ? 1 : kPoolSize) - size).IgnoreError();
    } else if (!begins) {
      router.Broadcast(Reopen{});
    }
  }

 private:
  std::map<const Process*, RouterRef<WorkerApi>> routers_;
};

// Each process has a worker. Its callers use that of another node, or a router over those of all nodes.
class RemoteRoute : public Route {
 public:
  using Route::Route;

  Status Open(const Process& process) override {
    const auto own =
        process.system->Spawn<Worker>(SiteOf(process).OptionsOfActors(), NameOf(stream().feature));
    if (own.ok()) own_[&process] = targets_[&process] = *own;
    return own.status();
  }
  void Connect(const Process& process) override {
    if (stream().feature == Feature::kRemoteActor) return FindOther(process);
    std::vector<Ref<WorkerApi>> routees = {own_[&process]};
    for (const std::string& peer : process.peers) {
      if (const auto found = FindOn(process, peer); found.ok()) routees.push_back(*found);
    }
    const auto router =
        process.system->RouteOver<WorkerApi>("spread", OptionsOfRouter(SiteOf(process)), routees);
    if (router.ok()) targets_[&process] = *router;
  }
  Status Send(const Process& process, Piece& piece) override {
    if (stream().feature == Feature::kRemoteRouter) return Deliver(targets_[&process], piece);
    return RetryRefused(piece, stream(), [&] {
      Status result = Deliver(Ref<WorkerApi>(targets_[&process]), piece);
      if (absl::IsUnavailable(result)) FindOther(process);
      return result;
    });
  }
  void Act(const Process& process, EventKind /*stash*/, bool begins) override {
    if (!begins) own_[&process].Tell(Reopen{});
  }

 private:
  StatusOr<Ref<WorkerApi>> FindOn(const Process& process, const std::string& peer) const {
    return process.system->Find<WorkerApi>(peer + "/" + NameOf(stream().feature),
                                           std::chrono::seconds(1));
  }
  void FindOther(const Process& process) {
    StatusOr<Ref<WorkerApi>> other;
    if (!process.peers.empty()) other = FindOn(process, std::string(process.peers.back()));
    targets_[&process] = other.value_or(own_[&process]);
  }

  std::map<const Process*, Ref<WorkerApi>> own_;
  std::map<const Process*, Ref<WorkerApi>> targets_;
};

// Each process spawns the singleton. Another actor is spawned once, or by each call if it can passivate.
class NamedRoute : public Route {
 public:
  using Route::Route;

  void Host(const Process& process, Kinds& kinds) override {
    NamedKindOptions options{.actor = {.options = SiteOf(process).OptionsOfActors()}};
    options.placement = SiteOf(process).OptionsOfGrains("").placement;
    kinds.push_back(NamedKindOf<Worker>(options));
  }
  Status Open(const Process& process) override {
    if (stream().variant == 0 && has_spawned_) return absl::OkStatus();
    Status spawned = Spawn(process);
    // A later process may start during a fault, and the name exists by then.
    return std::exchange(has_spawned_, true) ? Status() : spawned;
  }
  Status Send(const Process& process, Piece& piece) override {
    const Ref<WorkerApi> actor = Named<WorkerApi>(*process.system, kName);
    if (stream().idle_ms == 0 && stream().deactivate_every == 0) return Deliver(actor, piece);
    return RetryRefused(piece, stream(), [&] {
      Status is_there = Spawn(process);
      // A message keeps the actor from being idle until the tell has arrived.
      if (is_there.ok() && !piece.is_ask) is_there = actor.Ask(Reopen{}, FromMillis(piece.timeout));
      return is_there.ok() ? Deliver(actor, piece) : is_there;
    });
  }
  void Act(const Process& process, EventKind /*stash*/, bool begins) override {
    if (!begins) Named<WorkerApi>(*process.system, kName).Tell(Reopen{});
  }

 private:
  static constexpr std::string_view kName = "clerk";

  Status Spawn(const Process& process) const {
    if (stream().variant == 1) return SpawnSingleton<WorkerApi>(*process.system, kName).status();
    Status spawned = SpawnNamed<WorkerApi>(*process.system, kName).status();
    return absl::IsAlreadyExists(spawned) ? Status() : spawned;
  }

  bool has_spawned_ = false;
};

}  // namespace

std::unique_ptr<Route> NewActorRoute(Stage& stage, const Stream& stream) {
  switch (stream.feature) {
    case Feature::kActor:
    case Feature::kChild:
      return std::make_unique<LocalActorRoute>(stage, stream);
    case Feature::kRouter:
      return std::make_unique<RouterRoute>(stage, stream);
    case Feature::kRemoteActor:
    case Feature::kRemoteRouter:
      return std::make_unique<RemoteRoute>(stage, stream);
    case Feature::kNamedActor:
      return std::make_unique<NamedRoute>(stage, stream);
    default:
      return nullptr;
  }
}

}  // namespace quern::storm
