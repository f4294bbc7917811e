#include "membership/lease_keeper.h"

#include <algorithm>
#include <utility>

#include "fault_injection.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/unknown_write.h"
#include "quern/runtime/check.h"
#include "view/view_record.h"

namespace quern::cluster::internal {

void LeaseKeeper::Start() {
  running_ = true;
  record_.set_node_id(context_.options.self.node_id);
  record_.set_process_id(ToBytes(context_.options.self.process_id));
  record_.set_state(v1::Lease::STATE_LIVE);
  Renew();
}

void LeaseKeeper::SetIncarnation(uint64_t incarnation) {
  incarnation_ = incarnation;
  renew_again_ = in_flight_;
  Renew();
}

void LeaseKeeper::OnView(const View& view) {
  if (incarnation_ == 0 || context_.options.self.outage_max == Duration::zero()) return;
  const auto newcomers = std::ranges::count_if(
      view.members, [this](const Member& member) { return member.incarnation > sent_version_; });
  if (8 * newcomers < std::ssize(view.members)) return;
  renew_again_ = in_flight_;
  Renew();
}

void LeaseKeeper::Stop() {
  running_ = false;
  context_.executor.Cancel(timer_);
}

void LeaseKeeper::Schedule(Duration delay) {
  context_.executor.Cancel(timer_);
  timer_ = context_.After(delay, [this] { Renew(); });
}

// Retries sooner than the next renewal is due, but with a random pause, so that the store is not
// flooded when it is available again.
void LeaseKeeper::Retry() {
  const Duration quarter = context_.options.lease.renew_every / 4;
  const auto spread = static_cast<uint64_t>(quarter.count());
  Schedule(quarter / 2 + Duration(spread == 0 ? 0 : context_.random.Below(spread)));
}

// ---- Renewing

void LeaseKeeper::Renew() {
  if (!running_ || in_flight_) return;
  // The view names our new lease id, but no lease with that id has been written for long. An
  // evictor may have taken that lease meanwhile, and the store may have lost the record of that.
  // Start over with another id.
  const bool unwritten = unwritten_since_ != Time::min();
  if (unwritten && context_.clock.Now() >= unwritten_since_ + context_.options.lease.fence_at) {
    return Replace();
  }
  in_flight_ = true;
  renew_again_ = false;
  last_sent_ = context_.clock.Now();
  sent_version_ = context_.view == nullptr ? 0 : context_.view->version;
  const Renewal renewal{context_.Nonce(), last_sent_, incarnation_, lease_id_, sent_version_};
  v1::Lease next = record_;
  next.set_counter(record_.counter() + 1);
  next.set_nonce(renewal.nonce);
  next.set_incarnation(incarnation_);
  next.set_lease_id(lease_id_);
  next.set_view_version(sent_version_);
  next.clear_unreachable();
  for (const remoting::ProcessId& process : unreachable_) next.add_unreachable(ToBytes(process));
  PushWriteMark(next.mutable_recent_writes(), next.counter(),
                ToHex(context_.options.self.process_id), renewal.nonce, kRecentWritesMax);
  std::string bytes = next.SerializeAsString();
  context_.Write(context_.leases, Table::kLease, context_.LeaseKey(context_.self()),
                 std::move(bytes), revision_, context_.options.lease.renew_timeout,
                 [this, next = std::move(next), renewal](const CasResult& result) {
                   OnRenewed(next, renewal, result);
                 });
}

void LeaseKeeper::OnRenewed(const v1::Lease& record, const Renewal& renewal,
                            const CasResult& result) {
  QUERN_DCHECK(in_flight_);
  in_flight_ = false;
  if (!running_) return;
  if (result.outcome == CasOutcome::kApplied) return Won(renewal, result.revision, record);
  // A refusal is remembered too, because it may come from a former leader of the store.
  if (result.outcome != CasOutcome::kUnsent) unanswered_.push_back(renewal);
  if (unanswered_.size() > kUnsettledRenewalsMax) {
    unanswered_.pop_front();
    has_forgotten_ = true;
  }
  if (result.outcome == CasOutcome::kRefused) return ReadBack();
  trouble_ = result.detail;
  if (renew_again_) return Schedule(Duration::zero());
  Retry();
}

// The record is not at the expected revision. Either an earlier renewal of ours was applied without
// an answer, or an evictor has taken the lease.
void LeaseKeeper::ReadBack() {
  in_flight_ = true;
  context_.leases.Get(Table::kLease, context_.LeaseKey(context_.self()),
                      context_.options.lease.renew_timeout,
                      context_.Posted([this](const StatusOr<Record>& read) { OnRead(read); }));
}

void LeaseKeeper::OnRead(const StatusOr<Record>& read) {
  in_flight_ = false;
  if (!running_) return;
  if (absl::IsNotFound(read.status())) return Missing("the store has forgotten the lease");
  if (!read.ok()) {
    trouble_ = std::string(read.status().message());
    return Retry();
  }
  v1::Lease record;
  if (!record.ParseFromString(read->value) || record.process_id() != record_.process_id()) {
    return Lost("the record is not a lease of this process");
  }
  if (record.lease_id() != lease_id_) {  // the lease that we replaced, or its eviction
    // If it returns after ours was written, the store may have lost the view that names ours. Its eviction
    // would then count, so the view has to decide again.
    if (unwritten_since_ == Time::min() && !Injected(ProtocolFault::kOverwriteOtherLease)) {
      return Missing("the store has an earlier lease of this process");
    }
    if (std::exchange(revision_, read->revision) == read->revision) return Retry();  // stale
    return Schedule(Duration::zero());
  }
  if (record.state() != v1::Lease::STATE_LIVE) {
    return Lost("evicted by " + record.evicted_by() + " (" + record.evidence() + ")");
  }
  if (read->revision <= revision_) return Missing("the store has lost renewals");
  const auto mine = std::ranges::find(unanswered_, record.nonce(), &Renewal::nonce);
  if (mine != unanswered_.end()) return Won(Renewal(*mine), read->revision, record);
  if (!has_forgotten_) return Lost("another process has written the record");
  // It is unknown when that renewal was sent, so only the next one extends the lease.
  ContinueAt(read->revision, record);
  Schedule(Duration::zero());
}

void LeaseKeeper::ContinueAt(uint64_t revision, const v1::Lease& record) {
  record_ = record;
  revision_ = revision;
  unanswered_.clear();  // they expected an older revision and can no longer succeed
  has_forgotten_ = false;
}

void LeaseKeeper::Won(const Renewal& renewal, uint64_t revision, const v1::Lease& record) {
  QUERN_DCHECK(renewal.lease_id == lease_id_ && renewal.sent >= last_won_);
  trouble_.clear();
  ContinueAt(revision, record);
  last_won_ = renewal.sent;
  unwritten_since_ = Time::min();
  const bool carries = renewal.incarnation == incarnation_ && !renew_again_;
  // Measured from when it was sent. A renewal that was confirmed late has nearly run out, so the
  // next one is due at once.
  const Time due = renewal.sent + context_.options.lease.renew_every;
  Schedule(carries ? std::max(due - context_.clock.Now(), Duration::zero()) : Duration::zero());
  callbacks_.won(renewal, revision);
}

void LeaseKeeper::Lost(const std::string& why) {
  Stop();
  callbacks_.lost(absl::AbortedError("lease of " + context_.options.self.node_id + ": " + why));
}

// ---- A lease that is missing

// The record is missing, or the read was stale; a stale read corrects itself after a moment.
void LeaseKeeper::Missing(const std::string& what) {
  trouble_ = what;
  const bool never_there = last_won_ == Time::min();
  const Duration patience = context_.options.lease.fence_at / 2;
  if (never_there || context_.clock.Now() < last_won_ + patience) return Retry();
  if (Injected(ProtocolFault::kReturnWithoutView)) {
    revision_ = 0;
    return Schedule(Duration::zero());
  }
  Replace();
}

void LeaseKeeper::Replace() {
  in_flight_ = true;
  replace_began_ = context_.clock.Now();
  callbacks_.replace(context_.Nonce());
}

void LeaseKeeper::Replaced(uint64_t lease_id) {
  in_flight_ = false;
  lease_id_ = lease_id;
  unwritten_since_ = replace_began_;
  revision_ = 0;
  unanswered_.clear();
  Renew();
}

void LeaseKeeper::NotReplaced() {
  in_flight_ = false;
  Retry();
}

// ---- The end

void LeaseKeeper::Close(std::function<void(Status)> done) {
  Stop();
  if (revision_ == 0) return done(absl::OkStatus());
  v1::Lease last = record_;
  last.set_state(v1::Lease::STATE_CLOSED);
  last.set_nonce(context_.Nonce());
  context_.Write(context_.leases, Table::kLease, context_.LeaseKey(context_.self()),
                 last.SerializeAsString(), revision_, context_.options.lease.renew_timeout,
                 [done = std::move(done)](const CasResult& result) {
                   done(result.outcome == CasOutcome::kApplied
                            ? absl::OkStatus()
                            : absl::UnavailableError("close lease: it will run out by itself"));
                 });
}

}  // namespace quern::cluster::internal
