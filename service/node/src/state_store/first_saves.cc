#include "state_store/first_saves.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

namespace quern::internal {
namespace {

// Until an upgrade is final, a grain that ends without a state is not retired, and so stays in the set.
constexpr size_t kEmptyGrainsMax = 1 << 20;

Duration TimeLeftUntil(Time deadline) {
  return std::max(deadline - SystemClock().Now(), Duration(1));
}

Status Unconfirmed(const StateClaim& saved, const Status& why) {
  return absl::DeadlineExceededError("the outcome is unknown: the save of " + saved.id.ToString() +
                                     " cannot be confirmed: " + std::string(why.message()));
}

// Collects the claims that confirm one commit. Their callbacks share it.
class CommitCheck {
 public:
  CommitCheck(const std::vector<StateWrite>& writes, FirstSaves::SavedAll done)
      : done_(std::move(done)), claims_(writes.size()), left_(writes.size()) {
    for (const StateWrite& write : writes) hashes_.push_back(HashOf(write.snapshot));
  }

  // A claim fails only for a newer owner, which has read the record.
  void OnClaimed(size_t index, const StateClaim& saved, const StatusOr<ClaimedState>& state) {
    {
      const absl::MutexLock lock(&mutex_);
      claims_.at(index) = state.ok() ? state->claim : saved;
      if (state.ok() && (!state->exists || HashOf(state->snapshot) != hashes_[index])) {
        failure_.Update(Unconfirmed(saved, absl::AbortedError("the store has not kept it")));
      } else if (!state.ok() && !absl::IsAborted(state.status())) {
        failure_.Update(Unconfirmed(saved, state.status()));
      }
      if (--left_ != 0) return;
    }
    failure_.ok() ? done_(std::move(claims_)) : done_(failure_);
  }

 private:
  static size_t HashOf(const StateSnapshot& snapshot) {
    return std::hash<std::string>()(snapshot.data);
  }

  const FirstSaves::SavedAll done_;
  std::vector<size_t> hashes_;
  absl::Mutex mutex_;  // guards the members below until the last claim
  std::vector<StateClaim> claims_;
  size_t left_;
  Status failure_;
};

}  // namespace

void FirstSaves::Note(const GrainId& id, bool is_empty) {
  const uint64_t hash = StableHash(id, 0);
  const absl::MutexLock lock(&mutex_);
  if (!is_empty) return static_cast<void>(empty_.erase(hash));
  if (empty_.size() >= kEmptyGrainsMax) empty_.erase(empty_.begin());
  empty_.insert(hash);
}

FirstSaves::Saved FirstSaves::Confirming(const GrainId& id, Duration timeout, Saved done) {
  {
    const absl::MutexLock lock(&mutex_);
    if (!empty_.contains(StableHash(id, 0))) return done;
  }
  return [this, deadline = TimeAfter(SystemClock().Now(), timeout),
          done = std::move(done)](StatusOr<StateClaim> saved) {
    saved.ok() ? Confirm(*saved, deadline, done) : done(std::move(saved));
  };
}

FirstSaves::SavedAll FirstSaves::Confirming(const std::vector<StateWrite>& writes, Duration timeout,
                                            SavedAll done) {
  const auto check = std::make_shared<CommitCheck>(writes, done);
  return [this, check, count = writes.size(), deadline = TimeAfter(SystemClock().Now(), timeout),
          done = std::move(done)](const StatusOr<std::vector<StateClaim>>& saved) {
    if (!saved.ok() || saved->empty() || saved->size() != count) return done(saved);
    for (const StateClaim& claim : *saved) Note(claim.id, /*is_empty=*/false);
    const auto claim_all = [&store = store_, check, claims = *saved, deadline,
                            done](const Status& pulsed) {
      if (!pulsed.ok()) return done(Unconfirmed(claims.front(), pulsed));
      for (size_t i = 0; i < claims.size(); ++i) {
        store.Claim(claims[i].id, claims[i].epoch, TimeLeftUntil(deadline),
                    std::bind_front(&CommitCheck::OnClaimed, check, i, claims[i]));
      }
    };
    guard_.Flush(TimeLeftUntil(deadline), claim_all);
  };
}

// The claim has the epoch of the save, so it fails only for a newer owner, which has read the record.
void FirstSaves::Confirm(const StateClaim& saved, Time deadline, const Saved& done) {
  Note(saved.id, /*is_empty=*/false);
  const auto answer = [saved, done](const StatusOr<ClaimedState>& state) {
    if (absl::IsAborted(state.status())) return done(saved);
    if (!state.ok()) return done(Unconfirmed(saved, state.status()));
    if (state->exists) return done(state->claim);
    done(absl::AbortedError("save " + saved.id.ToString() + ": the store has not kept it"));
  };
  guard_.Flush(TimeLeftUntil(deadline),
               [&store = store_, saved, deadline, answer](const Status& pulsed) {
                 if (!pulsed.ok()) return answer(absl::UnavailableError(pulsed.message()));
                 store.Claim(saved.id, saved.epoch, TimeLeftUntil(deadline), answer);
               });
}

}  // namespace quern::internal
