#include "home/home_member.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "home/lease_records.h"
#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::datacenter {
namespace {

// Each look for the grains of a term visits all activations, so the pauses grow.
constexpr support::Backoff kEndBackoff(std::chrono::milliseconds(5),
                                       std::chrono::milliseconds(500));
// A moving home waits this long for the tells of its last grains.
constexpr Duration kLastTellsTimeout = std::chrono::seconds(1);
// A node that has no lease asks so many times more often.
constexpr int kHurry = 8;

}  // namespace

HomeMember::HomeMember(HomeContext& context) : context_(context) {
  context_.table.Observe(
      [this](const HomeInfo* before, const HomeInfo& now) { OnTenure(before, now); });
  context_.era.Observe([this](const Era& before) { OnEra(before); });
  context_.messages.Handle<v1::HomesChanged>(
      Senders::kMembers, [this](const auto&, const auto&, const auto&) { AskSoon(); });
  Tick();
}

void HomeMember::OnView() {
  if (std::exchange(keepers_, context_.Keepers()) != keepers_) AskSoon();
}

bool HomeMember::Serves(uint64_t term) const {
  const auto found = leases_.find(term);
  return found != leases_.end() && context_.clock.Now() < found->second.until;
}

std::optional<uint64_t> HomeMember::TermOf(std::string_view home) const {
  const absl::ReaderMutexLock lock(&leases_mutex_);
  for (const auto& [term, lease] : leases_) {
    if (lease.home == home && context_.clock.Now() < lease.until) return term;
  }
  return std::nullopt;
}

// The runtime learns of the lease before a worker can start a grain under it.
void HomeMember::Extend(const HomeInfo& home, Time until) {
  if (const auto known = leases_.find(home.term); known != leases_.end()) {
    until = std::max(until, known->second.until);
  }
  context_.port.SetServingUntil(home.term, until);
  const absl::MutexLock lock(&leases_mutex_);
  leases_[home.term] = {home.name, until};
}

void HomeMember::DropLease(uint64_t term) {
  const absl::MutexLock lock(&leases_mutex_);
  leases_.erase(term);
}

void HomeMember::EndLeases() {
  for (const uint64_t term : ending_) Fence(term);
  while (!leases_.empty()) Fence(leases_.begin()->first);
}

void HomeMember::Tick() {
  Ask();
  WatchWhileAlone();
  const bool is_new = context_.table.Find(context_.datacenter) == nullptr && !lease_ended();
  context_.executor->PostAfter(context_.lease.renew_every / (is_new ? kHurry : 1),
                               [this] { Tick(); });
}

// Without keepers the homes fail over. The node gets no lease, but its calls can follow them.
void HomeMember::WatchWhileAlone() {
  if (context_.clock.Now() - answered_at_ <= context_.lease.length / 2) return watch_.reset();
  if (watch_ != nullptr) return;
  watch_ = context_.global.Watch(
      cluster::Table::kControl, LeasePrefix(context_.cluster),
      context_.executor->Wrap<cluster::WatchEvent>([this](const cluster::WatchEvent& event) {
        v1::HomeLease lease;
        if (lease.ParseFromString(event.record.value)) context_.table.Merge(lease.tenures());
      }));
}

void HomeMember::AskSoon() {
  if (std::exchange(asks_soon_, true)) return;
  context_.executor->Post([this] {
    asks_soon_ = false;
    Ask();
  });
}

void HomeMember::Ask() {
  v1::HomeLeaseRequest request;
  request.set_view_version(context_.view.version);
  request.set_tenures_digest(context_.table.digest());
  if (context_.era.get() != Era()) *request.mutable_era() = context_.era.get().ToProto();
  request.mutable_released_terms()->Assign(released_.begin(), released_.end());
  request.mutable_quiet_terms()->Assign(quiet_.begin(), quiet_.end());
  for (const remoting::PeerAddress& keeper : keepers_) {
    context_.port.Call(keeper, cluster::Pack(request), context_.lease.renew_every,
                       [this, asked = context_.clock.Now()](const auto& body) {
                         const auto reply = cluster::Unpack<v1::HomeLeaseReply>(body);
                         if (reply.ok()) OnReply(asked, *reply);
                       });
  }
}

// The own table has the last word: a reply that was sent before a home began to move must not revive a
// lease that this node has released.
void HomeMember::OnReply(Time asked, const v1::HomeLeaseReply& reply) {
  answered_at_ = context_.clock.Now();
  const Era era = Era::Of(reply.era());
  reply.era_unconfirmed() ? context_.era.Merge(era) : context_.era.Confirm(era);
  context_.table.Merge(reply.tenures());
  for (const uint64_t term : reply.quiet_terms()) sparing_.erase(term);
  if (reply.valid_for_us() == 0) return;
  was_leased_ = true;
  const Time until = asked + FromMicroseconds(reply.valid_for_us());
  context_.leased_until = std::max(context_.leased_until, until);
  for (const HomeInfo& home : context_.ServableHomes()) {
    if (std::ranges::count(reply.terms(), home.term) == 0) continue;
    QUERN_DCHECK(!ending_.contains(home.term) && !released_.contains(home.term));
    Extend(home, until);
  }
}

// The grains end when the first tenures of the new era arrive.
void HomeMember::OnEra(const Era& before) {
  const Era& era = context_.era.get();
  if (era == before) return;
  EndLeases();
  AskSoon();
  if (!era.open) {
    context_.logger.Log(LogLevel::kError,
                        "the global control plane has lost writes: global grains and locks "
                        "continue once all old leases have run out",
                        {{"era", era.number}});
  } else if (!before.open) {
    context_.logger.Log(LogLevel::kInfo, "the global control plane has recovered",
                        {{"era", era.number}});
  }
}

void HomeMember::OnTenure(const HomeInfo* before, const HomeInfo& now) {
  const std::string& own = context_.datacenter;
  if (before != nullptr && before->term != now.term) {
    context_.logger.Log(LogLevel::kInfo, "a home has moved",
                        {{"home", now.name},
                         {"from", before->holder},
                         {"to", now.holder},
                         {"generation", now.generation}});
    released_.erase(before->term);
    quiet_.erase(before->term);
    if (before->holder == own) {
      Fence(before->term);
      if (ending_.insert(before->term).second) EndGrains(*before);
    }
  }
  if (now.holder != own) return;
  if (!now.moving) return AskSoon();
  DropLease(now.term);  // the grains keep the rest of it, to end in order
  if (!ending_.insert(now.term).second) return;
  sparing_.insert(now.term);
  EndGrains(now);
  // OnDeactivate() needs the rest of the lease to save.
  context_.executor->PostAfter(context_.lease.length / 4, [this, term = now.term] {
    sparing_.erase(term);
    if (ending_.contains(term)) context_.port.CancelGrains(term);
  });
}

void HomeMember::Fence(uint64_t term) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  DropLease(term);
  sparing_.erase(term);
  context_.port.SetServingUntil(term, Time::min());
}

// Last handlers may ask other grains of the home, and set reminders and wake-up entries. So no member fences the
// term or ends its shards before all have had no other grain. The grains are counted again behind the fence,
// because an owner may have placed one meanwhile.
void HomeMember::EndGrains(const HomeInfo& home, int looks, Time tells_until) {
  const Status why = WithReason(
      absl::AbortedError("the home " + home.name + " moves to another datacenter"), Reason::kMoved);
  if (sparing_.contains(home.term)) {
    if (context_.port.EndGrainsBeforeShards(home.term, why, /*is_first=*/looks == 0) == 0) {
      quiet_.insert(home.term);
      AskSoon();
    }
  } else if (context_.port.EndGrains(home.term, why) == 0) {
    // Other datacenters refuse the tells of a term that has ended, except those that have waited for the move itself.
    const Time now = context_.clock.Now();
    tells_until = std::min(tells_until, TimeAfter(now, kLastTellsTimeout));
    if (now < tells_until && context_.port.AwaitsTells(home.term)) {
      context_.executor->PostAfter(kLastTellsTimeout / 50,
                                   [=, this] { EndGrains(home, looks, tells_until); });
      return;
    }
    Fence(home.term);
    if (context_.port.EndGrains(home.term, why) == 0) {
      ending_.erase(home.term);
      return Flush(home);
    }
  }
  context_.executor->PostAfter(kEndBackoff.At(looks),
                               [this, home, looks] { EndGrains(home, looks + 1); });
}

void HomeMember::Flush(const HomeInfo& home) {
  const auto is_current = [this, home] {
    return context_.table.Find(home.name)->term == home.term;
  };
  if (!is_current()) return;
  const auto flushed = [this, home, is_current](const Status& status) {
    if (!is_current()) return;
    if (!status.ok()) {
      context_.executor->PostAfter(context_.lease.renew_timeout, [this, home] { Flush(home); });
      return;
    }
    QUERN_DCHECK(!leases_.contains(home.term) && !ending_.contains(home.term));
    released_.insert(home.term);
    AskSoon();
  };
  if (context_.options.mirror == nullptr) return flushed(absl::OkStatus());
  context_.options.mirror->Flush(home.term, context_.executor->Wrap<Status>(flushed));
}

}  // namespace quern::datacenter
