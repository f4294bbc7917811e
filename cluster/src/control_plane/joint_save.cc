#include "joint_save.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/internal/full_store.h"
#include "quern/cluster/keys.h"

namespace quern::cluster {

JointSave::JointSave(std::shared_ptr<Core> core, std::vector<StateWrite> writes, Duration timeout,
                     Done done)
    : core_(std::move(core)),
      nonce_(core_->options.random->Next()),
      deadline_(TimeAfter(core_->options.clock->Now(), timeout)),
      done_(std::move(done)) {
  for (StateWrite& write : writes) {
    std::string key = StateKey(core_->options.cluster, write.claim.id);
    members_.push_back({std::move(write), std::move(key)});
  }
}

void JointSave::Start() {
  if (members_.empty()) return Succeed();
  for (Member& member : members_) {
    const StateClaim& claim = member.write.claim;
    if (const std::string excess = core_->ExcessOf(member.write.snapshot); !excess.empty())
      return done_(absl::InvalidArgumentError("save " + claim.id.ToString() + ": " + excess));
    if (const auto base = core_->Base(claim.id, claim.revision)) Rewrite(member, *base);
  }
  Offer();
}

void JointSave::Rewrite(Member& member, const GrainStateRecord& base) const {
  member.offered = base.Saved(member.write.snapshot);
  member.offered->Stamp(member.write.claim.epoch, nonce_, core_->options.writer);
}

void JointSave::Offer() {
  if (GivesUp()) return;
  std::vector<Record> records;
  size_t bytes = 0;
  for (const Member& member : members_) {
    if (!member.offered.has_value()) return ReadAll();
    records.push_back({member.key, member.offered->Encode(), member.write.claim.revision});
    bytes += records.back().value.size();
  }
  const auto attempts = static_cast<int64_t>(1 + bytes / kStoreBytesPerAttempt);
  core_->plane.UpdateAll(std::move(records), std::min(Left(), attempts * kStoreAttemptMax),
                         std::bind_front(&JointSave::OnOffered, shared_from_this()));
}

// Even a refusal is checked by a read, because a former leader of NATS refuses what its successor stores.
void JointSave::OnOffered(const CasResult& result, const std::vector<uint64_t>& revisions) {
  if (result.permanent && !in_doubt_)
    return done_(absl::FailedPreconditionError("transaction: " + result.detail));
  if (core_->options.guard != nullptr)
    core_->options.guard->NoteWrite(result.outcome, /*creates=*/false);
  if (result.outcome == CasOutcome::kApplied && revisions.size() == members_.size()) {
    for (size_t i = 0; i < members_.size(); ++i) {
      Member& member = members_[i];
      member.written = revisions[i];
      member.offered->set_revision(revisions[i]);
      core_->Remember(member.write.claim.id, *member.offered);
    }
    return Succeed();
  }
  last_error_ = result.detail;
  // A full store stays full until an operator acts, and it may have rolled the records back.
  if (result.outcome == CasOutcome::kUnsent && IsStoreFull(result) && !in_doubt_)
    return done_(NotWritten());
  if (result.outcome == CasOutcome::kUnsent) return Later(&JointSave::Offer);
  in_doubt_ = true;
  ReadAll();
}

void JointSave::ReadAll() {
  if (GivesUp()) return;
  reads_ = members_.size();
  for (Member& member : members_) {
    core_->plane.Get(Table::kState, member.key, std::min(Left(), kStoreAttemptMax),
                     [self = shared_from_this(), &member](const StatusOr<Record>& record) {
                       member.read = record.ok()
                                         ? GrainStateRecord::Parse(record->value, record->revision)
                                         : record.status();
                       if (--self->reads_ == 0) self->OnAllRead();
                     });
  }
}

void JointSave::OnAllRead() {
  bool are_open = true;
  for (Member& member : members_) {
    const StateClaim& claim = member.write.claim;
    if (!member.read.ok()) last_error_ = std::string(member.read.status().message());
    const ResolvedWrite seen =
        member.read.ok()
            ? member.read->Resolve(
                  {.expected = claim.revision, .version = claim.revision, .nonce = nonce_})
            : ResolvedWrite::kStale;
    const bool is_open = seen == ResolvedWrite::kOpen && member.read->epoch() == claim.epoch;
    if (is_open) Rewrite(member, *member.read);
    are_open &= is_open;
    if (seen == ResolvedWrite::kNotApplied || (seen == ResolvedWrite::kForgotten && !in_doubt_))
      return Refuse(member);
    is_stored_ |= seen == ResolvedWrite::kApplied || seen == ResolvedWrite::kOverwritten;
    if (seen == ResolvedWrite::kApplied) member.written = member.read->revision();
    if (seen == ResolvedWrite::kOverwritten || seen == ResolvedWrite::kForgotten)
      member.written =
          claim.revision;  // it has a new owner, so the next write of this one is refused
  }
  if (std::ranges::all_of(members_, [](const Member& one) { return one.written.has_value(); })) {
    if (is_stored_) return Succeed();
    return done_(
        absl::DeadlineExceededError("transaction: outcome unknown: its grains have new owners"));
  }
  if (!are_open) return Later(&JointSave::ReadAll);
  in_doubt_ ? Later(&JointSave::Offer) : Offer();
}

void JointSave::Later(void (JointSave::*step)()) {
  if (GivesUp()) return;
  core_->executor.PostAfter(support::Jittered(backoff_.Next(), *core_->options.random),
                            std::bind_front(step, shared_from_this()));
}

bool JointSave::GivesUp() {
  if (core_->closed) last_error_ = "the store was closed";
  if (!core_->closed && Left() > Duration::zero()) return false;
  done_(in_doubt_ ? absl::DeadlineExceededError("transaction: outcome unknown: " + last_error_)
                  : NotWritten());
  return true;
}

Status JointSave::NotWritten() const {
  return WithReason(absl::UnavailableError("transaction: not written: " + last_error_),
                    Reason::kStorageUnavailable);
}

void JointSave::Succeed() {
  std::vector<StateClaim> claims;
  claims.reserve(members_.size());
  for (const Member& member : members_)
    claims.push_back({member.write.claim.id, member.write.claim.epoch, *member.written});
  done_(std::move(claims));
}

void JointSave::Refuse(const Member& member) {
  ++core_->refused;
  done_(WithReason(absl::AbortedError("a newer activation has taken " +
                                      member.write.claim.id.ToString() + " over"),
                   Reason::kStaleEpoch));
}

}  // namespace quern::cluster
