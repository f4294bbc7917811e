#include "home/claims.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/datacenter/home_limits.h"
#include "quern/support/backoff.h"

namespace quern::datacenter {
namespace {

using cluster::Table;

constexpr Duration kPauseMin = std::chrono::milliseconds(2);
constexpr Duration kPauseMax = std::chrono::milliseconds(200);
constexpr Duration kRequestTimeoutMax = std::chrono::seconds(2);

}  // namespace

struct Claims::Search {
  GrainId id;
  std::string key;
  ClaimRecord proposal;  // without a home, none is made
  Time deadline;
  Done done;
  support::Backoff backoff{kPauseMin, kPauseMax};
  Era era{};  // in which its last read began
};

Claims::Claims(HomeContext& context) : context_(context) {
  context_.era.Observe([this](const Era& before) {
    if (before == context_.era.get()) return;
    recent_.clear();
    older_.clear();
  });
}

void Claims::Find(const GrainId& id, std::string proposal, Time deadline, Done done) {
  Confirm(id, {.home = std::move(proposal)}, deadline, std::move(done));
}

// A cached claim that does not fit may have been changed by a start since.
void Claims::Confirm(const GrainId& id, ClaimRecord named, Time deadline, Done done) {
  if (const auto found = recent_.find(id); found != recent_.end() && Fits(found->second, named))
    return done(found->second.home);
  if (const auto found = older_.find(id); found != older_.end() && Fits(found->second, named)) {
    const ClaimRecord claim = found->second;
    Remember(id, claim);
    return done(claim.home);
  }
  if (waiting_.size() >= cluster::kLocatesWaitingMax) {
    return done(absl::ResourceExhaustedError("find the home of " + id.ToString() + ": " +
                                             std::to_string(waiting_.size()) +
                                             " grains wait for theirs already; slow down"));
  }
  waiting_.push_back(
      std::make_shared<Search>(Search{.id = id,
                                      .key = ClaimRecord::KeyOf(context_.cluster, id),
                                      .proposal = std::move(named),
                                      .deadline = deadline,
                                      .done = std::move(done)}));
  StartWaiting();
}

// A global grain takes over the state in the store of its datacenter, so it may have been fixed here.
bool Claims::Fits(const ClaimRecord& claim, const ClaimRecord& proposal) const {
  using enum ClaimRecord::Origin;
  if (proposal.origin == kCall) return claim.origin != kFixed;
  if (claim.home != proposal.home) return false;
  if (proposal.origin == kFixed) return claim.origin == kFixed;
  return claim.origin != kFixed || claim.home == context_.datacenter;
}

void Claims::Remember(const GrainId& id, const ClaimRecord& claim) {
  if (recent_.size() >= kClaimsCachedMax / 2) older_ = std::exchange(recent_, {});
  recent_[id] = claim;
}

std::string_view Claims::Obstacle() const {
  if (context_.global.store_recreated()) return "it has lost writes";
  const bool is_held =
      context_.interruptions != nullptr && context_.interruptions->IsBeingChecked();
  return is_held ? "it is being checked for lost writes" : "";
}

// With an obstacle, Create() may finish its search at once, which would lead here again. A read never does.
void Claims::StartWaiting() {
  while (!waiting_.empty() && in_flight_ < kClaimsInFlightMax) {
    ++in_flight_;
    const SearchPtr search = std::move(waiting_.front());
    waiting_.pop_front();
    search->era = context_.era.get();
    const bool creates = !search->proposal.home.empty() &&
                         growing_kinds_.contains(search->id.kind) && Obstacle().empty();
    creates ? Create(search) : Read(search);
  }
}

Duration Claims::TimeoutOf(const Search& search) const {
  return std::clamp(search.deadline - context_.clock.Now(), kPauseMin, kRequestTimeoutMax);
}

void Claims::Read(const SearchPtr& search) {
  search->era = context_.era.get();
  context_.global.Get(Table::kState, search->key, TimeoutOf(*search),
                      context_.executor->Wrap<StatusOr<cluster::Record>>(
                          [this, search](const auto& read) { OnRead(search, read); }));
}

void Claims::OnRead(const SearchPtr& search, const StatusOr<cluster::Record>& read) {
  if (absl::IsNotFound(read.status())) {
    if (!search->proposal.home.empty()) return Create(search);
    return Finish(*search, absl::NotFoundError(search->id.ToString() + " has no home yet"));
  }
  if (!read.ok()) return ReadAgain(search, std::string(read.status().message()));
  if (!search->proposal.home.empty()) growing_kinds_.erase(search->id.kind);
  if (const auto claim = ClaimRecord::Parse(read->value)) return Found(search, *claim);
  Finish(*search,
         absl::DataLossError("find the home of " + search->id.ToString() + ": the record " +
                             search->key + " of the global control plane is damaged"));
}

// Every outcome but success leads to another read, which shows whose write has won.
void Claims::Create(const SearchPtr& search) {
  if (const std::string_view why = Obstacle(); !why.empty()) return ReadAgain(search, why);
  context_.global.Create(
      Table::kState, search->key, search->proposal.Encode(), TimeoutOf(*search),
      context_.executor->Wrap<cluster::CasResult>([this, search](const cluster::CasResult& result) {
        if (result.outcome != cluster::CasOutcome::kApplied)
          return ReadAgain(search, result.detail);
        if (result.adds_record && context_.options.mirror != nullptr)
          context_.options.mirror->NoteClaimCreated(result.revision);
        growing_kinds_.insert(search->id.kind);
        Found(search, search->proposal);
      }));
}

// A claim from before a loss may be gone, and one from just after it may be the grain's second.
void Claims::Found(const SearchPtr& search, const ClaimRecord& claim) {
  if (search->era != context_.era.get()) return Read(search);
  if (context_.global.store_recreated()) return ReadAgain(search, "it has lost writes");
  if (Fits(claim, search->proposal)) return Finish(*search, claim);
  const bool is_named = search->proposal.origin != ClaimRecord::Origin::kCall;
  Finish(*search,
         absl::FailedPreconditionError(
             search->id.ToString() + " has " + claim.ToString() + ", but this node gives it " +
             (is_named ? search->proposal : ClaimRecord()).ToString() +
             ": give all nodes the same home rule and scopes, or move its state "
             "(docs/operate/changing-datacenters.md)"));
}

void Claims::ReadAgain(const SearchPtr& search, std::string_view why) {
  const Duration pause = search->backoff.Next();
  if (TimeAfter(context_.clock.Now(), pause) >= search->deadline) {
    const Status silent = absl::UnavailableError(
        "find the home of " + search->id.ToString() +
        ": the global control plane has not answered in time: " + std::string(why));
    return Finish(*search, WithReason(silent, Reason::kStorageUnavailable));
  }
  context_.executor->PostAfter(pause, [this, search] { Read(search); });
}

void Claims::Finish(const Search& search, const StatusOr<ClaimRecord>& claim) {
  if (claim.ok()) Remember(search.id, *claim);
  --in_flight_;
  StartWaiting();
  claim.ok() ? search.done(claim->home) : search.done(claim.status());
}

}  // namespace quern::datacenter
