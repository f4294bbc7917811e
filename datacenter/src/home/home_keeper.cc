#include "home/home_keeper.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <absl/strings/match.h>

#include "quern/runtime/check.h"

namespace quern::datacenter {
namespace {

// A verdict is late by at most this part of the time between two renewals.
constexpr int kChecksPerRenewal = 4;

}  // namespace

HomeKeeper::HomeKeeper(HomeContext& context, const Evacuation& evacuation)
    : context_(context),
      records_(context,
               [this] {
                 if (records_.loaded() && !std::exchange(was_loaded_, true)) lease_.Renew();
                 const auto is_closed = [this](const auto& entry) {
                   return !entry.second.open() && !context_.table.HeldBy(entry.first).empty();
                 };
                 const bool moved = context_.table.digest() != notified_digest_;
                 if (moved || std::ranges::any_of(records_.all(), is_closed)) CheckSoon();
               }),
      recovery_(context, records_, [this] { lease_.Renew(); }),
      hand_overs_(context, evacuation, [this] { CheckSoon(); }),
      lease_(context, records_,
             {.may_renew = [this] { return MayRenew(); },
              .amend =
                  [this](Tenures* tenures) {
                    for (const HomeInfo& tenure : TenuresToWrite()) SetTenure(tenure, tenures);
                  },
              .renewed =
                  [this] {
                    recovery_.Remember();
                    CheckSoon();
                  }}) {
  context_.era.Observe([this](const Era&) {
    was_loaded_ = records_.loaded();
    HintMembers();
  });
  context_.messages.Handle<v1::HomeLeaseRequest>(
      Senders::kMembers, [this](const auto& from, const auto& request, const auto& reply) {
        OnRequest(from.process_id, request, reply);
      });
  context_.executor->PostAfter(context_.lease.length, [this] { CheckSuccessors(); });
  Tick();
}

// A mistyped name would otherwise show only when a datacenter is lost.
void HomeKeeper::CheckSuccessors() {
  if (!records_.loaded()) return;
  const auto count = [this](const std::string& name) {
    return std::ranges::count_if(records_.all(), [&](const auto& known) {
      return absl::EqualsIgnoreCase(known.first, name);
    });
  };
  for (const std::string& name : context_.options.successors) {
    if (count(name) > 0 && !context_.regions.IsOwn(name)) {
      context_.logger.Log(LogLevel::kWarn,
                          "a successor is passed over, because it has the store of another region",
                          {{"successor", name}});
    }
    if (count(name) > 0) continue;
    context_.logger.Log(LogLevel::kWarn,
                        "a successor is unknown; check its spelling, unless it has yet to start",
                        {{"successor", name}});
  }
}

// Returns why the homes are better served by a successor, or "". A datacenter that still serves some grains
// keeps its homes unless another one would take them without an added wait.
std::string_view HomeKeeper::WhyUnfit() const {
  if (!context_.port.HasNodeLease()) return "this node has no lease in its own control plane";
  const bool has_better_holder = attendance_.MostAreSilent() &&
                                 context_.options.failover_after == Duration::zero() &&
                                 !Policy().HeirOf(context_.datacenter).empty();
  return has_better_holder ? "most members are silent" : "";
}

// The homes move by the verdict of the heir, so this decision cannot make two holders. If only this keeper
// is unfit, the other one renews.
bool HomeKeeper::MayRenew() {
  if (!recovery_.checked()) return false;
  const std::string_view why = WhyUnfit();
  if (unfit_ != why.empty()) return !unfit_;
  unfit_ = !why.empty();
  if (!unfit_) {
    context_.logger.Log(LogLevel::kInfo, "this node may renew the lease of its homes again", {});
    return true;
  }
  context_.logger.Log(LogLevel::kWarn,
                      "this node stops renewing the lease of its homes; unless another member "
                      "renews it, they fail over",
                      {{"why", std::string(why)}});
  HomeMirror* const mirror = context_.options.mirror;
  if (mirror != nullptr && context_.port.HasNodeLease()) {
    // Silent members may have left saves behind. The successor continues without those that fail.
    for (const HomeInfo& home : context_.StoredHomes()) {
      mirror->Reconcile(home.term, [](const Status&) {});
    }
  }
  return false;
}

void HomeKeeper::OnView() {
  attendance_.OnView();
  const std::vector<remoting::PeerAddress> keepers = context_.Keepers();
  const auto self = std::ranges::find(keepers, context_.self, &remoting::PeerAddress::process_id);
  lease_.SetRank(self == keepers.end() ? std::nullopt
                                       : std::optional<size_t>(self - keepers.begin()));
  CheckSoon();
}

// A process outside the view gets no lease, because a hand-over waits only for the members.
void HomeKeeper::OnRequest(const remoting::ProcessId& member, const v1::HomeLeaseRequest& request,
                           const MessageTable::Reply& reply) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  const bool is_member = std::ranges::any_of(
      context_.view.members, [&](const auto& known) { return known.address.process_id == member; });
  if (!is_member) return reply(absl::UnavailableError("the asker is not in this keeper's view"));
  attendance_.OnRequest(member);
  context_.era.Merge(Era::Of(request.era()));
  if (hand_overs_.OnReport(member, request)) CheckSoon();
  v1::HomeLeaseReply answer;
  if (context_.era.get() != Era()) *answer.mutable_era() = context_.era.get().ToProto();
  for (const uint64_t term : request.quiet_terms()) {
    if (hand_overs_.IsQuiet(term)) answer.add_quiet_terms(term);
  }
  answer.set_era_unconfirmed(!context_.era.confirmed());
  const Time now = context_.clock.Now();
  if (now < lease_.valid_until() && !context_.global.store_recreated()) {
    QUERN_DCHECK(lease_.valid_until() - now <= context_.lease.fence_at);
    answer.set_valid_for_us(ToMicroseconds(lease_.valid_until() - now));
    for (const HomeInfo& home : context_.ServableHomes()) answer.add_terms(home.term);
  }
  if (request.tenures_digest() != context_.table.digest()) {
    for (const HomeInfo& home : context_.table.All()) SetTenure(home, answer.mutable_tenures());
  }
  reply(cluster::Pack(answer));
}

Succession HomeKeeper::Policy() const { return {records_.all(), context_}; }

void HomeKeeper::Tick() {
  CheckSoon();
  context_.executor->PostAfter(context_.lease.renew_every / kChecksPerRenewal, [this] { Tick(); });
}

void HomeKeeper::CheckSoon() {
  if (std::exchange(checks_soon_, true)) return;
  context_.executor->Post([this] {
    checks_soon_ = false;
    Check();
  });
}

void HomeKeeper::Check() {
  if (unfit_ || lease_.renews()) NotifyMembers();
  if (unfit_ || !lease_.renews()) return;
  if (!TenuresToWrite().empty()) lease_.Renew();
  const Succession policy = Policy();
  for (const auto& [name, seen] : records_.all()) {
    std::vector<HomeInfo> inherited;
    bool has_orphans = false;
    if (name != context_.datacenter && policy.IsLost(seen, lease_.steady_since())) {
      for (const HomeInfo& home : context_.table.HeldBy(name)) {
        const std::string heir = policy.HeirOfHome(home);
        if (heir == context_.datacenter) inherited.push_back(home);
        has_orphans |= heir.empty();
      }
    }
    if (!inherited.empty()) TakeOver(seen, inherited);
    if (!has_orphans) {
      orphaned_.erase(name);
    } else if (orphaned_.insert(name).second) {
      context_.logger.Log(LogLevel::kWarn,
                          "a datacenter is gone, and none of its successors can take its homes",
                          {{"datacenter", name}});
    }
  }
}

std::vector<HomeInfo> HomeKeeper::TenuresToWrite() {
  const SeenLease* own = records_.Find(context_.datacenter);
  if (own == nullptr || !lease_.renews()) return {};
  return hand_overs_.Advance(Policy(), own->length());
}

// This one write is the verdict. A renewal that was applied meanwhile makes it fail, and once it is
// applied, the other datacenter must read it before it can renew again.
void HomeKeeper::TakeOver(const SeenLease& lost, const std::vector<HomeInfo>& homes) {
  // An open lease is taken only after this node has seen it unchanged for its whole length.
  QUERN_DCHECK(!lost.open() || context_.clock.Now() - lost.changed >= lost.length());
  const std::string name = lost.record.datacenter();
  if (!taking_over_.insert(name).second) return;
  v1::HomeLease record = lost.record;
  record.set_state(v1::HomeLease::STATE_LOST);
  for (const HomeInfo& home : homes) {
    SetTenure(NextTenure(home, context_.datacenter), record.mutable_tenures());
  }
  records_.Write(record, lost.revision, [this, name](bool applied) {
    if (applied) {
      taking_over_.erase(name);
      return CheckSoon();
    }
    context_.executor->PostAfter(context_.lease.renew_every / kChecksPerRenewal,
                                 [this, name] { taking_over_.erase(name); });
  });
}

void HomeKeeper::NotifyMembers() {
  const bool moved =
      std::exchange(notified_digest_, context_.table.digest()) != context_.table.digest();
  const bool regained =
      std::exchange(notified_steady_since_, lease_.steady_since()) != lease_.steady_since();
  if (moved || regained) HintMembers();
}

void HomeKeeper::HintMembers() {
  for (const cluster::MemberInfo& member : context_.view.members) {
    if (member.knows_homes) context_.port.Send(member.address, cluster::Pack(v1::HomesChanged()));
  }
}

// The lease stays open if a copy fails. The homes then move like those of a lost datacenter.
void HomeKeeper::Close(const std::function<void()>& done) {
  const std::vector<HomeInfo> held = context_.StoredHomes();
  HomeMirror* const mirror = context_.options.mirror;
  if (mirror == nullptr || held.empty()) return lease_.Close(done);
  const auto copied = context_.executor->Wrap<Status>(
      [this, done, left = std::make_shared<size_t>(held.size())](const Status& status) {
        if (!status.ok()) return done();
        if (--*left == 0) lease_.Close(done);
      });
  for (const HomeInfo& home : held) {
    mirror->Flush(home.term, context_.executor->Wrap<Status>([=](const Status& flushed) {
      flushed.ok() ? mirror->Reconcile(home.term, copied) : copied(flushed);
    }));
  }
}

}  // namespace quern::datacenter
