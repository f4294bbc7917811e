#include "router/home_locator.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <string>
#include <utility>

#include "home/home_table.h"
#include "quern/cluster/locate_request.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/support/backoff.h"

namespace quern::datacenter {
namespace {

using cluster::Location;

constexpr Duration kPauseMin = std::chrono::milliseconds(10);
constexpr Duration kPauseMax = std::chrono::milliseconds(200);
// The time that an owner gives the global control plane for a claim.
constexpr Duration kTermPatience = std::chrono::seconds(3);
// The time that members which all leave get to start a grain.
constexpr Duration kLeaversPatience = std::chrono::seconds(1);
// The processes of a datacenter change with its restarts. Beyond so many, all are forgotten.
constexpr size_t kProcessesMax = 4096;
// After an older move of a home, each datacenter counts as its former holder.
constexpr size_t kMovesKept = 1024;

Status NotOwner(const std::string& text) {
  return WithReason(absl::AbortedError(text), Reason::kNotOwner);
}

// Reads an entry of RemoteMessage::call_chain(). That of an actor names no grain.
std::optional<GrainId> GrainOfAsker(std::string_view path) {
  constexpr std::string_view kReentrant = "(reentrant) ";
  if (path.starts_with(kReentrant)) path.remove_prefix(kReentrant.size());
  const size_t slash = path.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  GrainId id(path.substr(0, slash), path.substr(slash + 1));
  return id.Validate().ok() ? std::optional(std::move(id)) : std::nullopt;
}

// A datacenter is inactive while its last member still leaves. One that was not seen as a holder has mostly been gone
// for long, so it gets only the highest floor that it could have raised itself.
cluster::NodeExtension::FormerHolder AsFormerHolder(const DatacenterInfo& info, uint64_t next_term,
                                                    bool was_seen) {
  cluster::NodeExtension::FormerHolder holder{info.id, next_term, next_term, info.unreachable};
  if (info.state != DatacenterState::kInactive) return holder;
  if (!was_seen) holder.floor = TermBefore(next_term);
  holder.is_unreachable = info.gateways.empty() || (!was_seen && info.stale);
  if (!holder.is_unreachable) holder.last_member = info.gateways.front();
  return holder;
}

}  // namespace

struct HomeLocator::Search {
  GrainId id;
  Epoch stale;
  Time began;
  Time deadline;
  Located done;
  bool is_global = false;
  support::Backoff backoff{kPauseMin, kPauseMax};
  bool is_for_last_handler = false;  // of its grain's home, which moves
  std::set<std::string> known_askers{};
};

HomeLocator::HomeLocator(HomeFinder& finder, HomeProtocol& homes, const Registry& registry,
                         Gateways& gateways, cluster::NodeInterior& node)
    : finder_(finder),
      homes_(homes),
      context_(homes.context()),
      registry_(registry),
      gateways_(gateways),
      node_(node) {
  homes.table().Observe([this](const HomeInfo* before, const HomeInfo& now) {
    const bool is_first = before == nullptr || !homes_.member().knows_all_homes();
    if (is_first && now.generation > 1) first_seen_terms_.push_back(now.term);
    if (before == nullptr) return;
    Forget(before->holder);
    if (before->term != now.term) moves_.push_back({*before, now});
    if (moves_.size() > kMovesKept) moves_.pop_front();
    if (before->holder != now.holder || (now.moving && !before->moving)) OnMoved(now.name);
  });
}

void HomeLocator::Locate(const GrainId& id, const Epoch& stale, Time deadline, Located done) {
  Try(std::make_shared<Search>(Search{id, stale, context_.clock.Now(), deadline, std::move(done)}));
}

void HomeLocator::LocateForLastHandler(const GrainId& id, const Epoch& stale, Time deadline,
                                       Located done) {
  Try(std::make_shared<Search>(Search{.id = id,
                                      .stale = stale,
                                      .began = context_.clock.Now(),
                                      .deadline = deadline,
                                      .done = std::move(done),
                                      .is_for_last_handler = true}));
}

void HomeLocator::Try(const SearchPtr& search) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  finder_.Find(search->id, HomeFinder::IfUnclaimed::kClaim, search->deadline,
               [this, search](const StatusOr<GrainHome>& place) {
                 search->is_global = !place.ok() || place->home.has_value();
                 place.ok() ? OnHome(search, *place) : OnLocated(search, place.status());
               });
}

void HomeLocator::OnHome(const SearchPtr& search, const GrainHome& place) {
  const bool is_here = place.datacenter == context_.datacenter;
  if (place.home.has_value()) {
    if (is_here && place.home->moving && search->id.kind == quern::internal::kHomeShardKind) {
      return AskIfActive(search);
    }
    if (is_here && place.home->moving) node_.NoteMovingHome(search->id, place.home->term);
    const bool may_serve =
        is_here ? homes_.member().ServesLastHandlers(place.home->term) : place.home->moving;
    if (may_serve && HoldsUp(search, *place.home)) return AskForLastHandler(search, place);
    const Status usable = is_here ? CheckServed(search->id, *place.home)
                                  : registry_.Check(place.datacenter, Registry::Purpose::kHeldHome);
    // A holder exists, so a refusal without a reason means that its record is still on its way here.
    if (!usable.ok() && ReasonOf(usable) == Reason::kNone) return TryAgain(search, usable);
    if (!usable.ok()) return OnLocated(search, usable);
    if (place.home->moving) return TryAgain(search, NotOwner("its home is moving"));
  }
  if (!is_here) return AskGateway(search, place);
  if (place.home.has_value()) return AskOwnCluster(search, *place.home);
  node_.LocateInCluster(
      search->id, search->stale, search->deadline,
      [this, search](const StatusOr<Location>& found) { OnLocated(search, found); });
}

// The shards of a moving home outlast its other grains, whose handlers may still need them.
void HomeLocator::AskIfActive(const SearchPtr& search) {
  node_.InspectInCluster(search->id, search->deadline,
                         [this, search](const StatusOr<Location>& found) {
                           if (found.ok() && found->epoch != search->stale)
                             return search->done(found);
                           TryAgain(search, NotOwner("its home is moving"));
                         });
}

// An ask may have passed other homes and datacenters on its way from a handler of this home. The home of an asker
// may be known only at the next try.
bool HomeLocator::HoldsUp(const SearchPtr& search, const HomeInfo& home) {
  for (const std::string& path : node_.AskersOf(search->id)) {
    if (search->is_for_last_handler) break;
    const std::optional<GrainId> asker = GrainOfAsker(path);
    if (!asker.has_value() || !search->known_askers.insert(path).second) continue;
    finder_.Find(*asker, HomeFinder::IfUnclaimed::kFail, search->deadline,
                 [search, term = home.term](const StatusOr<GrainHome>& its) {
                   search->is_for_last_handler |= its.ok() && its->home && its->home->term == term;
                 });
  }
  return search->is_for_last_handler || node_.HoldsUpTerm(search->id, home.term);
}

// The move waits for that handler, so its call cannot wait for the move.
void HomeLocator::AskForLastHandler(const SearchPtr& search, const GrainHome& place) {
  const Time until =
      std::min(TimeAfter(context_.clock.Now(), context_.lease.length / 4), search->deadline);
  const auto done = [this, search](const StatusOr<Location>& found) {
    if (found.ok() || IsActivationOutcome(found.status())) return OnLocated(search, found);
    TryAgain(search, NotOwner("its home is moving"));
  };
  if (place.datacenter == context_.datacenter)
    return node_.LocateInCluster(search->id, search->stale, until, done);
  remoting::SystemBody request = cluster::LocateRequestFor(search->id, search->stale);
  request.type = cluster::kLocateForLastHandlerType;
  gateways_.Call(
      place.datacenter, request, until,
      [id = search->id, done](const auto& answer) { done(cluster::LocatedAt(id, answer)); },
      Registry::Purpose::kHeldHome);
}

// Members that leave still start the grains that OnDeactivate() calls, so a home is evacuated only
// after they have refused. If there are several, the directory would ask them until the deadline.
void HomeLocator::AskOwnCluster(const SearchPtr& search, const HomeInfo& home) {
  const Time soon = context_.clock.Now() + kLeaversPatience;
  const bool is_brief = homes_.evacuation().IsPossible() && soon < search->deadline;
  node_.LocateInCluster(search->id, search->stale, is_brief ? soon : search->deadline,
                        [this, search, home](const StatusOr<Location>& found) {
                          if (absl::IsUnavailable(found.status()) && homes_.Evacuate(home)) {
                            search->deadline = std::min(
                                search->deadline,
                                TimeAfter(context_.clock.Now(), homes_.evacuation().patience()));
                            return TryAgain(search, found.status());
                          }
                          OnLocated(search, found);
                        });
}

void HomeLocator::AskGateway(const SearchPtr& search, const GrainHome& place) {
  const auto purpose = search->is_global ? Registry::Purpose::kHeldHome : Registry::Purpose::kAny;
  const std::string home = place.home.has_value() ? place.home->name : "";
  const uint64_t request = ++last_request_;
  if (!home.empty()) asking_[home].emplace(request, search);
  gateways_.Call(
      place.datacenter, cluster::LocateRequestFor(search->id, search->stale), search->deadline,
      [this, search, home, request,
       datacenter = place.datacenter](const StatusOr<remoting::SystemBody>& answer) {
        if (!home.empty() && asking_[home].erase(request) == 0) return;  // it has started again
        const StatusOr<Location> location = cluster::LocatedAt(search->id, answer);
        if (location.ok()) {
          if (processes_[datacenter].size() >= kProcessesMax) Forget(datacenter);
          processes_[datacenter].insert(location->peer.process_id);
        }
        OnLocated(search, location);
      },
      purpose);
}

// Any datacenter may have held a term whose end this node has not seen.
std::vector<cluster::NodeExtension::FormerHolder> HomeLocator::FormerHoldersOf(
    uint64_t term) const {
  uint64_t seen_from = term;
  for (const Move& move : moves_) {
    if (BaseTermOf(move.to.term) == BaseTermOf(term)) seen_from = std::max(seen_from, move.to.term);
  }
  std::map<std::string, uint64_t> next_terms;
  for (const Move& move : std::views::reverse(moves_)) {
    if (move.to.term != seen_from || move.from.generation + 1 != move.to.generation) continue;
    next_terms.try_emplace(move.from.holder, std::exchange(seen_from, move.from.term));
  }
  std::vector<cluster::NodeExtension::FormerHolder> holders;
  for (const DatacenterInfo& info : registry_.All()) {
    const bool was_seen = next_terms.contains(info.id);
    if (info.id == context_.datacenter || (!was_seen && GenerationOf(seen_from) <= 1)) continue;
    holders.push_back(AsFormerHolder(info, was_seen ? next_terms[info.id] : seen_from, was_seen));
  }
  return holders;
}

std::optional<std::vector<uint64_t>> HomeLocator::FirstSeenTerms() const {
  return homes_.member().knows_all_homes() ? std::optional(first_seen_terms_) : std::nullopt;
}

bool HomeLocator::IsFormerHolderUnreachable(uint64_t term) {
  const auto move = std::ranges::find(moves_, term, [](const Move& one) { return one.from.term; });
  return move != moves_.end() && move->from.holder != move->to.holder &&
         std::ranges::any_of(registry_.All(), [&](const DatacenterInfo& info) {
           return info.id == move->from.holder && info.unreachable;
         });
}

void HomeLocator::OnMoved(const std::string& home) {
  for (const auto& [request, search] : std::exchange(asking_[home], {})) {
    TryAgain(search, NotOwner("its home has moved"));
  }
}

// A holder that has just stopped in order is worth a short wait, because a successor is about to
// take its homes.
void HomeLocator::OnLocated(const SearchPtr& search, const StatusOr<Location>& location) {
  const Reason reason = ReasonOf(location.status());
  const bool is_early = context_.clock.Now() - search->began < context_.lease.renew_every;
  if (search->is_global &&
      (reason == Reason::kNotOwner || (reason == Reason::kDcDraining && is_early))) {
    return TryAgain(search, location.status());
  }
  search->done(location);
}

void HomeLocator::TryAgain(const SearchPtr& search, const Status& why) {
  const Duration pause = search->backoff.Next();
  if (TimeAfter(context_.clock.Now(), pause) >= search->deadline || context_.executor->stopped()) {
    if (absl::IsUnavailable(why)) return search->done(why);
    return search->done(
        absl::UnavailableError("locate " + search->id.ToString() +
                               ": not found by the deadline; last: " + std::string(why.message())));
  }
  context_.executor->PostAfter(pause, [this, search] { Try(search); });
}

Status HomeLocator::CheckServed(const GrainId& id, const HomeInfo& home) const {
  if (homes_.member().Serves(home.term)) return absl::OkStatus();
  const std::string what = "locate " + id.ToString() + ": ";
  if (!context_.era.get().open) {
    return WithReason(
        absl::UnavailableError(what + "the global control plane has lost writes; its "
                                      "recovery takes one lease, and needs all datacenters"),
        Reason::kDcStale);
  }
  if (homes_.member().lease_ended()) {
    return WithReason(
        absl::UnavailableError(what + context_.datacenter + " has no lease for the home " +
                               home.name + "; check the global control plane"),
        Reason::kDcStale);
  }
  return NotOwner(what + "its home " + home.name + " is moving");
}

void HomeLocator::FindTerm(const GrainId& id, std::function<void(StatusOr<uint64_t>)> done) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  const auto answer = context_.executor->Wrap<StatusOr<uint64_t>>(std::move(done));
  finder_.Find(id, HomeFinder::IfUnclaimed::kClaim, context_.clock.Now() + kTermPatience,
               [this, id, answer](const StatusOr<GrainHome>& place) {
                 if (!place.ok()) return answer(place.status());
                 if (place->datacenter != context_.datacenter || !place->home.has_value()) {
                   return answer(
                       NotOwner("place " + id.ToString() + ": it belongs to " + place->datacenter));
                 }
                 if (homes_.member().ServesLastHandlers(place->home->term))
                   return answer(place->home->term);
                 const Status served = CheckServed(id, *place->home);
                 served.ok() ? answer(place->home->term) : answer(served);
               });
}

void HomeLocator::OnDatacenters() {
  for (const auto& [datacenter, processes] : processes_) {
    if (!registry_.Check(datacenter).ok()) Forget(datacenter);
  }
}

void HomeLocator::Forget(const std::string& datacenter) {
  const auto found = processes_.find(datacenter);
  if (found == processes_.end()) return;
  for (const remoting::ProcessId& process : std::exchange(found->second, {})) {
    node_.ForgetLocations(process);
  }
}

}  // namespace quern::datacenter
