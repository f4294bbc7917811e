#include "quern/cluster/store_guard.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "census_audit.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/interruptions.h"
#include "quern/cluster/internal/store_loss_texts.h"
#include "quern/support/backoff.h"
#include "roll_call.h"

namespace quern::cluster {
namespace {

using internal::CensusAudit;

// After an interruption, saves wait this long for the evidence of other processes, which dial at least once per second.
// Claims also wait for the roll call, in which older nodes take no part.
constexpr Duration kHoldAfterInterruption = 6 * kCensusLag;

// Decides when to audit, and answers the calls that wait for an audit.
class AuditingGuard final : public StoreGuard, public internal::Interruptions::Observer {
 public:
  AuditingGuard(ControlPlane& plane, Executor& executor, StoreGuardOptions options)
      : plane_(plane),
        options_(std::move(options)),
        executor_(std::make_shared<support::ScopedExecutor>(executor)),
        audit_(plane, executor_, options_, [this] { OnSignOfLoss(); }) {
    if (options_.witness && internal::Interruptions::Of(plane) != nullptr)
      roll_.emplace(plane, executor_, options_, [this] { OnRollChanged(); });
    executor_->Post([this] {
      AuditWithin(Duration::zero());
      if (roll_) roll_->Start();
    });
  }
  ~AuditingGuard() override { executor_->Stop(); }

  void Stop() override {
    std::map<uint64_t, Waiter> waiters;
    {
      const absl::MutexLock lock(&mutex_);
      executor_->Stop();
      waiters.swap(waiters_);
    }
    if (roll_) roll_->Stop();
    for (const auto& [id, waiter] : waiters) waiter.done(Stopped());
  }

  void Verify(Duration timeout, Done done) override {
    Wait(Wish::kVerify, timeout, StatusOnly(std::move(done)));
  }
  void VerifyForSave(Duration timeout, Done done) override {
    Wait(Wish::kVerifyForSave, timeout, StatusOnly(std::move(done)));
  }
  bool AwaitsWitnesses() const override { return IsRollOpen() && options_.witness->may_serve(); }
  void AcceptLoss(Duration timeout, Accepted done) override {
    Wait(Wish::kAcceptLoss, timeout, std::move(done));
  }
  void AcceptLossById(std::string id, Duration timeout, Accepted done) override {
    Wait(Wish::kAcceptById, timeout, std::move(done), std::move(id));
  }
  void AcceptRestore(Duration timeout, Done done) override {
    Wait(Wish::kAcceptRestore, timeout, StatusOnly(std::move(done)));
  }
  void Flush(Duration timeout, Done done) override {
    executor_->Post([this, timeout, done = std::move(done)] {
      WitnessSaves();
      const bool has_saved = audit_.has_unstored_revision() && !failing_since_;
      if (!has_created_ && !is_behind_ && !has_saved) return done(absl::OkStatus());
      Wait(Wish::kFlush, timeout, StatusOnly(done));
    });
  }
  void Leave(Duration timeout, Done done) override {
    Flush(timeout, [this, done = std::move(done)](const Status& flushed) {
      if (!roll_ || failing_since_ || executor_->stopped()) return done(flushed);
      roll_->Leave([done, flushed] { done(flushed); });
    });
  }

  void NoteWrite(CasOutcome outcome, bool creates) override {
    if (outcome == CasOutcome::kRefused) return;
    const bool applied = outcome == CasOutcome::kApplied;
    has_failed_write_.store(!applied, std::memory_order_relaxed);
    if (applied) has_written_.store(true, std::memory_order_relaxed);
    if (!creates || outcome == CasOutcome::kUnsent || has_created_.exchange(true)) return;
    executor_->Post([this] { AuditWithin(kCensusLag); });
  }

  void NoteVanished(uint64_t revision) override {
    executor_->Post([this, revision] {
      if (revision <= audit_.known().accepted_revision()) return;
      audit_.NoteLoss("the record of an active grain has vanished");
      AuditWithin(Duration::zero());
    });
  }

  void NoteSaved(uint64_t revision) override {
    uint64_t before = saved_revision_.load(std::memory_order_relaxed);
    while (before < revision && !saved_revision_.compare_exchange_weak(before, revision)) {
    }
    if (before == 0) executor_->PostAfter(kCensusLag, [this] { WitnessSaves(); });
  }

  void NoteCreated(uint64_t revision) override {
    executor_->Post([this, revision] {
      audit_.NoteCreated(revision);
      has_created_ = true;
      AuditWithin(kCensusLag);
    });
  }

  void NoteDamaged(const std::string& grain, const std::string& key) override {
    const absl::MutexLock lock(&mutex_);
    health_.damage = grain;
    if (std::exchange(damaged_key_, key).empty()) ReadDamagedLater();
  }

  // A check that is under way keeps its own pace, because each of its failures may be an interruption.
  void OnInterruption() override {
    if (roll_) roll_->OnInterruption();
    const absl::MutexLock lock(&mutex_);
    if (finding() == Finding::kIntact) set_finding(Finding::kNone);
    if (interruptions_++ == checked_) executor_->Post([this] { AuditWithin(Duration::zero()); });
  }

  bool IsChecking() const override { return !executor_->stopped() && (IsHeld() || IsRollOpen()); }

  const std::string& name() const override { return options_.name; }
  StoreHealth health() const override {
    const absl::MutexLock lock(&mutex_);
    return health_;
  }

 private:
  enum class Wish : uint8_t {
    kVerifyForSave,
    kVerify,
    kFlush,
    kAcceptById,
    kAcceptLoss,
    kAcceptRestore
  };

  struct Waiter {
    Wish wish = Wish::kVerify;
    Accepted done;
    Executor::TimerId timer = 0;
    std::string loss_id = {};  // for kAcceptById
  };

  struct Acceptance {
    uint64_t id = 0;  // of the store; 0 until it is verified
    uint64_t incarnation = 0;
    uint64_t revision = 0;

    bool operator==(const Acceptance&) const = default;
  };

  static Accepted StatusOnly(Done done) {
    return [done = std::move(done)](const StatusOr<std::string>& end) { done(end.status()); };
  }
  static Status Stopped() { return absl::CancelledError("the store was closed"); }

  bool IsHeld() const {
    const absl::MutexLock lock(&mutex_);
    return interruptions_ != checked_;
  }
  bool IsRollOpen() const { return roll_ && roll_->is_open(); }

  // An audit for the roll call need not wait for the end of a hold's pause.
  void OnRollChanged() {
    if (roll_->WantsAudit() && !failing_since_) AuditWithin(Duration::zero());
    if (!AwaitsWitnesses() || !absl::IsResourceExhausted(roll_->obstacle())) return;
    const auto verifies = [](Wish wish) { return wish == Wish::kVerify; };
    for (const Waiter& waiter : TakeWaiters(UINT64_MAX, verifies)) Fail(waiter);
  }

  void ReadDamagedLater() {
    executor_->PostAfter(options_.audit_every, [this] {
      absl::ReleasableMutexLock lock(&mutex_);
      const std::string key = damaged_key_;
      lock.Release();
      plane_.Get(Table::kState, key, kStoreAttemptMax,
                 executor_->Wrap<StatusOr<Record>>([this, key](const StatusOr<Record>& read) {
                   const absl::MutexLock again(&mutex_);
                   const bool is_over = read.ok() || absl::IsNotFound(read.status());
                   if (!is_over || key != damaged_key_) return ReadDamagedLater();
                   health_.damage = damaged_key_ = "";
                 }));
    });
  }

  void Wait(Wish wish, Duration timeout, Accepted done, std::string loss_id = {}) {
    {
      const absl::MutexLock lock(&mutex_);
      if (!executor_->stopped()) {
        const uint64_t id = ++last_waiter_;
        waiters_[id] = {wish, std::move(done),
                        executor_->PostAfter(timeout, [this, id] { GiveUp(id); }),
                        std::move(loss_id)};
        return executor_->Post([this] { Advance(); });
      }
    }
    done(Stopped());
  }

  void GiveUp(uint64_t id) {
    absl::ReleasableMutexLock lock(&mutex_);
    const auto waiter = waiters_.extract(id);
    lock.Release();
    if (!waiter.empty()) Fail(waiter.mapped());
  }

  void Fail(const Waiter& waiter) {
    const bool awaits = waiter.wish == Wish::kVerify && !failing_since_ && AwaitsWitnesses();
    const std::string why = internal::kCannotCheckForLoss +
                            (awaits ? std::string(roll_->obstacle().message()) : last_error_);
    if (waiter.wish > Wish::kVerify) return waiter.done(absl::DeadlineExceededError(why));
    if (!audit_.known().loss().empty())
      return waiter.done(internal::LossRefusal(audit_.known().loss()));
    waiter.done(WithReason(absl::UnavailableError(why), Reason::kStorageUnavailable));
  }

  void AuditWithin(Duration delay) {
    const Time due = TimeAfter(options_.clock->Now(), delay);
    if (due >= timer_due_) return;
    if (timer_due_ != kNever) executor_->Cancel(timer_);
    timer_due_ = due;
    timer_ = executor_->PostAfter(delay, [this] {
      timer_due_ = kNever;
      is_due_ = true;
      is_pausing_ = false;
      Advance();
    });
  }

  // Begins an audit if one is wanted. It serves the calls that wait now, and no later ones.
  void Advance() {
    if (is_auditing_ || is_pausing_) return;
    std::optional<Wish> wish;
    std::vector<std::string> accepted_ids = options_.accepted_losses;
    uint64_t last = 0;
    uint64_t interruptions = 0;
    const bool awaits = AwaitsWitnesses() && audit_.known().loss().empty();
    {
      const absl::MutexLock lock(&mutex_);
      for (const auto& [id, waiter] : waiters_) {
        if (awaits && waiter.wish == Wish::kVerify) continue;
        wish = std::max(wish, std::optional(waiter.wish));
        if (waiter.wish == Wish::kAcceptById) accepted_ids.push_back(waiter.loss_id);
      }
      last = last_waiter_;
      interruptions = interruptions_;
    }
    if (!wish && !is_due_) return;
    CensusAudit::Request request = RequestFor(wish.value_or(Wish::kVerify));
    request.accepted_ids = std::move(accepted_ids);
    audit_.NoteSaved(saved_revision_.exchange(0));
    is_due_ = false;
    is_auditing_ = true;
    if (request.stores_count) is_behind_ |= has_created_.exchange(false);
    const auto ticket = roll_ ? roll_->BeginAudit() : internal::RollCall::Ticket();
    audit_.Run(request, [=, this, began = options_.clock->Now()](const auto& result) {
      is_auditing_ = false;
      if (result.status.ok()) NoteChecked(interruptions, began);
      if (result.status.ok() && roll_ && request.stores_count)
        roll_->EndAudit(ticket, result.has_stored_count);
      if (result.status.ok() && request.reads_census) read_at_ = began;
      result.status.ok() ? OnAudited(result, last) : OnFailed(result.status, last);
    });
  }

  // Takes an audit that has passed, and began after so many interruptions. The first one begins the hold, in which
  // no process creates records. One that begins after the hold has all their reports, and ends the check.
  void NoteChecked(uint64_t interruptions, Time began) {
    if (std::exchange(held_after_, interruptions) != interruptions)
      held_until_ = TimeAfter(options_.clock->Now(), kHoldAfterInterruption);
    const absl::MutexLock lock(&mutex_);
    if (began >= held_until_) checked_ = interruptions;
  }

  CensusAudit::Request RequestFor(Wish wish) {
    using enum CensusAudit::Accepts;
    const bool is_thorough =
        wish > Wish::kVerify || IsHeld() || (IsRollOpen() && roll_->WantsAudit());
    const bool stores_count = is_due_ || is_thorough;
    // While a loss lasts, each audit looks for its acceptance.
    const bool is_recent =
        read_at_ && options_.clock->Now() - *read_at_ < kCensusLag && audit_.known().loss().empty();
    const bool accepts = wish == Wish::kAcceptLoss || options_.accepts_losses;
    return {.reads_census = stores_count || !is_recent,
            .counts_anew = is_thorough,
            .stores_count = stores_count,
            .tests_writes = is_due_ && has_failed_write_.load(std::memory_order_relaxed),
            .accepts = wish == Wish::kAcceptRestore ? kRestore
                       : accepts                    ? kLoss
                                                    : kNothing};
  }

  void OnAudited(const CensusAudit::Result& result, uint64_t last_served) {
    backoff_.Reset();
    failing_since_.reset();
    last_error_ = kNoAnswer;
    if (result.has_written) has_failed_write_.store(false, std::memory_order_relaxed);
    if (result.has_stored_count) is_behind_ = false;
    Publish(result.accepted);
    const bool is_checking = IsHeld();
    AuditWithin(is_behind_ || IsChecking() || (roll_ && roll_->WantsAudit())
                    ? kCensusLag
                    : options_.audit_every);
    const std::string loss = audit_.known().loss();
    const bool holds = is_checking && loss.empty();
    if (holds) {
      last_error_ = "it was interrupted, and the nodes are comparing it with what they know";
      is_pausing_ = true;
    }
    const auto is_served = [holds, awaits = AwaitsWitnesses() && loss.empty()](Wish wish) {
      return wish > Wish::kVerify || (!holds && (!awaits || wish == Wish::kVerifyForSave));
    };
    for (const Waiter& waiter : TakeWaiters(last_served, is_served)) {
      const bool refuses = waiter.wish <= Wish::kVerify && !loss.empty();
      refuses ? waiter.done(internal::LossRefusal(loss)) : waiter.done(result.accepted);
    }
    executor_->Post([this] { Advance(); });
  }

  std::vector<Waiter> TakeWaiters(uint64_t last, const std::function<bool(Wish)>& takes) {
    std::vector<Waiter> taken;
    const absl::MutexLock lock(&mutex_);
    for (auto next = waiters_.begin(); next != waiters_.end() && next->first <= last;) {
      const auto waiter = next++;
      if (!takes(waiter->second.wish)) continue;
      taken.push_back(std::move(waiters_.extract(waiter).mapped()));
      executor_->Cancel(taken.back().timer);
    }
    return taken;
  }

  void OnFailed(const Status& why, uint64_t last_served) {
    last_error_ = std::string(why.message());
    read_at_.reset();
    const Time now = options_.clock->Now();
    const bool has_served = has_written_.exchange(false) || absl::IsAborted(why);
    if (has_served || !failing_since_) failing_since_ = now;
    Publish("");
    is_pausing_ = true;
    AuditWithin(support::Jittered(backoff_.Next(), *options_.random));
    // Retries would outlast the callers of the grains, which would then never learn the cause.
    if (!absl::IsResourceExhausted(why)) return;
    for (const Waiter& waiter : TakeWaiters(last_served, [](Wish) { return true; })) Fail(waiter);
  }

  // Claims and saves wait for the audit from now on. Activations end only with proof, because a read may be stale.
  void OnSignOfLoss() {
    if (finding() == Finding::kIntact) set_finding(Finding::kNone);
    if (audit_.known().loss().empty() || std::exchange(has_told_loss_, true)) return;
    if (options_.on_loss) options_.on_loss();
  }

  // Shows the result of an audit in the log, in health() and to the callbacks of the options.
  void Publish(const std::string& accepted) {
    const v1::StateCensus& census = audit_.known();
    const bool fails =
        failing_since_ && options_.clock->Now() - *failing_since_ >= kStoreFailingAfter;
    StoreHealth now{census.loss(), fails ? last_error_ : ""};
    StoreHealth before;
    {
      const absl::MutexLock lock(&mutex_);
      now.damage = health_.damage;
      before = std::exchange(health_, now);
    }
    if (!now.loss.empty()) set_finding(Finding::kLost);
    LogChanges(before, now, accepted);
    if (!now.loss.empty()) return;
    has_told_loss_ = false;
    if (failing_since_ || IsHeld()) {
      if (finding() == Finding::kLost) set_finding(Finding::kNone);
      return;
    }
    ReportAcceptance(census);
    {
      const absl::MutexLock lock(&mutex_);
      set_finding(interruptions_ == checked_ ? Finding::kIntact : Finding::kNone);
    }
    const KnownCensus known{census.id(), census.round(), census.records(), audit_.saved_revision()};
    if (known == published_) return;
    if (std::exchange(published_, known).id != known.id) {
      options_.logger->Log(LogLevel::kInfo, "the store of grain state is verified",
                           {{options_.name + "_id", CensusIdText(known.id)}});
    }
    if (options_.on_census) options_.on_census(known);
  }

  // Passes the last save on without an audit. After a loss, the witness keeps what it has.
  void WitnessSaves() {
    audit_.NoteSaved(saved_revision_.exchange(0));
    const bool is_news = audit_.saved_revision() > published_.revision;
    if (!is_news || finding() != Finding::kIntact || audit_.known().round() != published_.round)
      return;
    published_.revision = audit_.saved_revision();
    if (options_.on_census) options_.on_census(published_);
  }

  // A new round shows no acceptance, because each deletion begins one. The revisions of a rebuilt store
  // may repeat, but it has another id or incarnation.
  void ReportAcceptance(const v1::StateCensus& census) {
    const Acceptance now{census.id(), census.incarnation(), census.accepted_revision()};
    const Acceptance before = std::exchange(last_acceptance_, now);
    if (before.id != 0 && before != now && options_.on_acceptance) options_.on_acceptance();
  }

  void LogChanges(const StoreHealth& before, const StoreHealth& now, const std::string& accepted) {
    Logger& logger = *options_.logger;
    internal::LogLoss(logger, options_.name, {before.loss, now.loss, accepted});
    if (before.failure.empty() && !now.failure.empty()) {
      logger.Log(LogLevel::kError, "the store fails all calls",
                 {{"store", options_.name}, {"why", now.failure}});
    } else if (!before.failure.empty() && now.failure.empty()) {
      logger.Log(LogLevel::kInfo, "the store serves again", {{"store", options_.name}});
    }
  }

  static constexpr char kNoAnswer[] = "it has not answered";

  ControlPlane& plane_;
  const StoreGuardOptions options_;
  const std::shared_ptr<support::ScopedExecutor> executor_;  // shared with the plane's callbacks

  // Hints from the state store, which only decide when and how to audit.
  std::atomic<bool> has_created_{false};
  std::atomic<bool> has_written_{false};
  std::atomic<bool> has_failed_write_{false};  // the last one
  std::atomic<uint64_t> saved_revision_{0};    // the highest that the audit has not taken yet

  mutable absl::Mutex mutex_;
  std::map<uint64_t, Waiter> waiters_ ABSL_GUARDED_BY(mutex_);  // in the order of arrival
  uint64_t last_waiter_ ABSL_GUARDED_BY(mutex_) = 0;
  StoreHealth health_ ABSL_GUARDED_BY(mutex_);
  std::string damaged_key_ ABSL_GUARDED_BY(mutex_);
  uint64_t interruptions_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t checked_ ABSL_GUARDED_BY(mutex_) = 0;  // of those

  // Executor only.
  CensusAudit audit_;
  std::optional<internal::RollCall> roll_;  // set by the constructor; parts of it are thread-safe
  bool is_auditing_ = false;
  bool is_pausing_ = false;  // after a failure, or during a hold
  bool is_due_ = false;
  bool has_told_loss_ = false;
  bool is_behind_ = false;  // the census may lack records that this process has created
  Executor::TimerId timer_ = 0;
  Time timer_due_ = kNever;
  uint64_t held_after_ = 0;  // so many interruptions
  Time held_until_ = Time::min();
  std::optional<Time> read_at_;
  std::optional<Time> failing_since_;
  std::string last_error_ = kNoAnswer;
  KnownCensus published_;
  Acceptance last_acceptance_;
  support::Backoff backoff_{kStoreBackoffMin, kCensusLag};
};

}  // namespace

std::string CensusIdText(uint64_t id) { return absl::StrCat(absl::Hex(id, absl::kZeroPad16)); }

void FindOtherCensusId(ControlPlane& plane, const std::string& cluster, uint64_t expected_id,
                       Duration timeout, std::function<void(StatusOr<uint64_t>)> done) {
  plane.Get(Table::kControl, internal::CensusKey(cluster), timeout,
            [expected_id, done = std::move(done)](const StatusOr<Record>& read) {
              if (!read.ok() && !absl::IsNotFound(read.status())) return done(read.status());
              v1::StateCensus census;
              const bool is_other = read.ok() && census.ParseFromString(read->value) &&
                                    !census.restored() && !internal::Answers(census, expected_id);
              done(is_other ? census.id() : uint64_t{0});
            });
}

std::shared_ptr<StoreGuard> StoreGuard::Start(ControlPlane& plane, Executor& executor,
                                              StoreGuardOptions options) {
  auto guard = std::make_shared<AuditingGuard>(plane, executor, std::move(options));
  if (auto* const interruptions = internal::Interruptions::Of(plane)) interruptions->Observe(guard);
  return guard;
}

}  // namespace quern::cluster
