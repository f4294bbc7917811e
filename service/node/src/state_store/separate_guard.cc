#include "state_store/separate_guard.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/store_loss_texts.h"
#include "quern/runtime/internal/loss_id.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/support/backoff.h"

namespace quern::internal {
namespace {

// The pause between two audits while the node writes. Without a probe, only the pulse protects a write.
constexpr Duration kBusyAuditPause = std::chrono::milliseconds(200);
constexpr Duration kBusyAuditPauseWithoutProbe = std::chrono::milliseconds(20);
// Another node depends on this one for writes that are later than its own last pulse.
constexpr Duration kWatchfulAuditPause = std::chrono::seconds(1);
constexpr Duration kIdentityReadEvery = std::chrono::seconds(1);
constexpr Duration kVouchesFor = std::chrono::milliseconds(250);
// On a slow store, those two times grow to that of so many audits.
constexpr int kSlowAudits = 8;
constexpr Duration kAuditRetryMin = std::chrono::milliseconds(2);
constexpr Duration kAuditRetryMax = std::chrono::milliseconds(100);
constexpr Duration kAuditTimeoutMin = std::chrono::seconds(5);
constexpr Duration kAuditTimeoutMax = std::chrono::seconds(30);
constexpr Duration kLastAuditTime = std::chrono::seconds(1);

constexpr char kWaysOutOfARejection[] =
    "let it keep records of the kind quern.store, or set QUERN_ALLOW_UNAUDITED_STORE=yes "
    "(docs/use/state-stores.md)";

Status GuardStopped() { return absl::CancelledError("the store was closed"); }

bool MayPassByItself(const Status& why) {
  return absl::IsUnavailable(why) || absl::IsDeadlineExceeded(why) || absl::IsCancelled(why) ||
         absl::IsResourceExhausted(why);
}

Status CannotCheck(const std::string& why) {
  return WithReason(absl::UnavailableError(cluster::internal::kCannotCheckForLoss + why),
                    Reason::kStorageUnavailable);
}

cluster::StoreGuard::Accepted WithoutText(cluster::StoreGuard::Done done) {
  return [done = std::move(done)](const StatusOr<std::string>& end) { done(end.status()); };
}

}  // namespace

SeparateGuard::SeparateGuard(Options options, std::unique_ptr<StoreWitnesses> witnesses,
                             std::unique_ptr<LastSave> last_save)
    : options_(std::move(options)),
      audit_(options_.store, dynamic_cast<StateCatalog*>(&options_.store),
             [this] { return KeepsWaiting(); }),
      last_save_(std::move(last_save)),
      witnesses_(std::move(witnesses)) {}

StatusOr<bool> SeparateGuard::IsNewlyRestored() { return audit_.IsNewlyRestored(kAuditTimeoutMin); }

Status SeparateGuard::NoticeRestore() {
  const StatusOr<bool> is_restored = IsNewlyRestored();
  return is_restored.value_or(false) ? Audit() : is_restored.status();
}

// A file on a full disk does not prevent the start either.
Status SeparateGuard::Begin(Duration timeout) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  support::Backoff backoff(kAuditRetryMin, kWatchfulAuditPause);
  while (!Audit().ok() && !options_.is_programs && is_shared_) {
    if (SystemClock().Now() >= deadline) {
      return absl::UnavailableError(cluster::internal::kCannotCheckForLoss +
                                    std::string(last_error_.message()));
    }
    PauseThread(support::Jittered(backoff.Next(), SystemRandom()));
  }
  return StartThread("the guard of a state store", thread_, [this] { Serve(); });
}

void SeparateGuard::Stop() {
  stop_by_ = SystemClock().Now() + kLastAuditTime;
  wake_.Signal();
  if (thread_.joinable()) thread_.join();
  witnesses_.reset();
  for (const Waiter& waiter : TakeWaiters([](const Waiter&) { return true; }))
    waiter.done(GuardStopped());
}

// ---- Calls

void SeparateGuard::Verify(Duration timeout, Done done) {
  Wait(Wish::kVerify, timeout, WithoutText(std::move(done)));
}
void SeparateGuard::AcceptLoss(Duration timeout, Accepted done) {
  Wait(Wish::kAccept, timeout, std::move(done));
}
void SeparateGuard::AcceptLossById(std::string id, Duration timeout, Accepted done) {
  Wait(Wish::kAcceptById, timeout, std::move(done), std::move(id));
}
void SeparateGuard::AcceptRestore(Duration timeout, Done done) {
  Wait(Wish::kAccept, timeout, WithoutText(std::move(done)));
}
void SeparateGuard::Flush(Duration timeout, Done done) {
  Wait(Wish::kFlush, timeout, WithoutText(std::move(done)));
}

void SeparateGuard::NoteWrite(cluster::CasOutcome outcome, bool /*creates*/) {
  if (outcome == cluster::CasOutcome::kApplied) Raise(has_written_);
}

void SeparateGuard::NoteVanished(uint64_t /*revision*/) {
  Raise(is_wanted_);
  const absl::MutexLock lock(&mutex_);
  vouches_until_ = Time::min();
}

cluster::StoreHealth SeparateGuard::health() const {
  const absl::MutexLock lock(&mutex_);
  return {.loss = loss_};
}

Status SeparateGuard::LastVerdict() const {
  if (finding() == Finding::kIntact) return absl::OkStatus();
  const absl::MutexLock lock(&mutex_);
  if (!loss_.empty()) return cluster::internal::LossRefusal(loss_);
  if (finding() == Finding::kLost)
    return CannotCheck("it lacks acknowledged writes, and is being examined");
  return finding() == Finding::kIntact ? absl::OkStatus() : CannotCheck("no audit has passed yet");
}

bool SeparateGuard::Vouches(Time claim_began) {
  if (is_unguarded_) return true;
  if (stop_by_.load() != kNever) return false;
  const std::optional<uint64_t> connections = Connections();
  if (!connections.has_value()) return false;
  if (is_shared_) Raise(is_wanted_);
  const absl::MutexLock lock(&mutex_);
  return claim_began < vouches_until_ && connections == audited_connections_;
}

// A file that only this process has open cannot be exchanged under it.
std::optional<uint64_t> SeparateGuard::Connections() const {
  if (!is_shared_) return 0;
  return probe_ == nullptr ? std::nullopt : probe_->connections_opened();
}

void SeparateGuard::Raise(std::atomic<bool>& flag) {
  if (!flag && !flag.exchange(true)) wake_.Signal();
}

void SeparateGuard::Wait(Wish wish, Duration timeout, Accepted done, std::string loss_id) {
  absl::ReleasableMutexLock lock(&mutex_);
  if (stop_by_.load() != kNever) {
    lock.Release();
    return done(GuardStopped());
  }
  waiters_.push_back(
      {wish, TimeAfter(SystemClock().Now(), timeout), std::move(done), std::move(loss_id)});
  wake_.Signal();
}

std::vector<SeparateGuard::Waiter> SeparateGuard::TakeWaiters(
    absl::FunctionRef<bool(const Waiter&)> is_taken) {
  const absl::MutexLock lock(&mutex_);
  const auto end = std::stable_partition(waiters_.begin(), waiters_.end(), is_taken);
  std::vector<Waiter> taken(std::move_iterator(waiters_.begin()), std::make_move_iterator(end));
  waiters_.erase(waiters_.begin(), end);
  return taken;
}

// ---- The thread

void SeparateGuard::Serve() {
  support::Backoff backoff(kAuditRetryMin, kAuditRetryMax);
  while (stop_by_.load() == kNever) {
    const Time due = NextAudit();
    if (const Time now = SystemClock().Now(); due > now) {
      wake_.Wait(due == kNever ? std::nullopt : std::optional(due - now));
    } else if (Audit().ok()) {
      backoff.Reset();
    } else {
      PauseThread(support::Jittered(backoff.Next(), SystemRandom()));
      KeepsWaiting();
    }
  }
  if (has_written_ && !is_unguarded_) Audit().IgnoreError();
}

Time SeparateGuard::NextAudit() const {
  const bool has_loss = !audit_.loss().empty();
  {
    const absl::MutexLock lock(&mutex_);
    if (!waiters_.empty()) return has_loss ? began_at_ + kBusyAuditPauseWithoutProbe : began_at_;
  }
  if (is_rejected_) return TimeAfter(ended_at_, options_.audit_every);
  const bool is_busy = has_written_ || is_wanted_ || !last_error_.ok();
  if (has_loss || !is_shared_)
    return has_loss || is_busy ? ended_at_ + kWatchfulAuditPause : kNever;
  if (is_busy)
    return TimeAfter(ended_at_, probe_ != nullptr ? kBusyAuditPause : kBusyAuditPauseWithoutProbe);
  const Duration pause = options_.audit_every;
  return TimeAfter(ended_at_,
                   ended_at_ < watches_until_ ? std::min(pause, kWatchfulAuditPause) : pause);
}

Status SeparateGuard::Audit() {
  began_at_ = SystemClock().Now();
  const bool follows_writes = has_written_.exchange(false);
  is_wanted_ = false;
  const std::optional<uint64_t> connections = Connections();
  const StoreAudit::Request request = NextRequest(connections);
  const uint64_t saves_before = last_save_ == nullptr ? 0 : last_save_->saves();
  StatusOr<std::string> accepted = RunAudit(request);
  const bool is_leased = options_.lease == nullptr || options_.lease->is_held();
  if (accepted.ok() && !is_leased && !options_.may_be_unaudited)
    accepted = absl::UnavailableError("it has not taken the record of this cluster yet");
  ended_at_ = SystemClock().Now();
  last_error_ = accepted.status();
  if (!accepted.ok()) {
    if (follows_writes) has_written_ = true;
    OnFailed(last_error_);
    return last_error_;
  }
  witnessed_.clear();
  usual_time_ = std::min(ended_at_ - began_at_, std::exchange(took_, ended_at_ - began_at_));
  if (request.reads_identity)
    identity_due_ = TimeAfter(ended_at_, std::max(kIdentityReadEvery, kSlowAudits * usual_time_));
  if (follows_writes) watches_until_ = TimeAfter(ended_at_, options_.audit_every);
  const bool is_back = audit_.loss().empty() && audit_.mark().round == kept_round_;
  if (is_back && !std::exchange(logged_loss_, "").empty())
    options_.logger.Log(LogLevel::kInfo, "the intact store is back", {{"store", name()}});
  // Witnesses learn of no other pulses, so a copy of an idle store is as good as its original.
  if (audit_.loss().empty() && (follows_writes || audit_.mark().round != kept_round_)) {
    const uint64_t before = std::exchange(kept_round_, audit_.mark().round);
    if (before != 0 && before != kept_round_) options_.lost_values.Drop();
    witnesses_->Keep(audit_.mark());
    if (last_save_ != nullptr) last_save_->NotePulse(audit_.mark(), saves_before);
  }
  OnAudited(*accepted, connections);
  return absl::OkStatus();
}

StatusOr<std::string> SeparateGuard::RunAudit(StoreAudit::Request request) {
  if (last_save_ != nullptr && !last_saved_.has_value()) {
    const StatusOr<StoreMark> mark = last_save_->Witness(options_.store, request.timeout);
    if (!mark.ok()) return mark.status();
    last_saved_ = *mark;
  }
  if (last_saved_.has_value() && last_saved_->id != 0) request.witnessed.push_back(*last_saved_);
  StatusOr<std::string> accepted = audit_.Run(request);
  if (accepted.ok()) last_saved_ = StoreMark();
  return accepted;
}

// The audit serves the calls that wait now, and no later ones.
StoreAudit::Request SeparateGuard::NextRequest(std::optional<uint64_t> connections) {
  if (std::vector<StoreMark> news = witnesses_->TakeNews(); !news.empty())
    witnessed_ = std::move(news);
  StoreAudit::Request request{.witnessed = witnessed_,
                              .accepts_loss = options_.accepts_losses,
                              .accepted_ids = options_.accepted_losses,
                              .timeout = kAuditTimeoutMin};
  const absl::MutexLock lock(&mutex_);
  request.reads_identity =
      began_at_ >= identity_due_ || !last_error_.ok() || connections != audited_connections_;
  for (Waiter& waiter : waiters_) {
    waiter.is_served = true;
    request.timeout = std::clamp(waiter.deadline - began_at_, request.timeout, kAuditTimeoutMax);
    if (waiter.wish == Wish::kAccept) request.accepts_loss = true;
    if (waiter.wish == Wish::kAcceptById) request.accepted_ids.push_back(waiter.loss_id);
    if (waiter.wish >= Wish::kAcceptById) request.reads_identity = true;
  }
  return request;
}

void SeparateGuard::OnAudited(const std::string& accepted, std::optional<uint64_t> connections) {
  RefuseIfLossShows();
  const std::string& loss = audit_.loss();
  const Time until = is_shared_ ? ended_at_ + kVouchesFor + kSlowAudits * usual_time_ : kNever;
  absl::ReleasableMutexLock lock(&mutex_);
  loss_ = loss;
  vouches_until_ = loss.empty() ? until : Time::min();
  audited_connections_ = connections;
  set_finding(loss.empty() ? Finding::kIntact : Finding::kLost);
  lock.Release();
  is_unguarded_ = is_rejected_ = false;
  cluster::internal::LogLoss(options_.logger, name(),
                             {std::exchange(logged_loss_, loss), loss, accepted});
  const bool has_risk = audit_.has_only_async_standbys();
  if (!has_only_async_standbys_.exchange(has_risk) && has_risk) {
    options_.logger.Log(LogLevel::kWarn,
                        "no standby is synchronous, so a failover can lose acknowledged saves",
                        {{"store", name()}, {"advice", "Set synchronous_standby_names."}});
  }
  for (const Waiter& waiter : TakeWaiters([](const Waiter& one) { return one.is_served; })) {
    const bool refuses = waiter.wish == Wish::kVerify && !loss.empty();
    refuses ? waiter.done(cluster::internal::LossRefusal(loss)) : waiter.done(accepted);
  }
}

// Nothing is served from the finding on, although the audit has still to write its note.
void SeparateGuard::RefuseIfLossShows() {
  const std::string& loss = audit_.loss();
  if (loss.empty()) return;
  const bool is_news = finding() != Finding::kLost;
  {
    const absl::MutexLock lock(&mutex_);
    if (!LacksLossId(loss)) loss_ = loss;
    vouches_until_ = Time::min();
    set_finding(Finding::kLost);
  }
  if (is_news) options_.lost_values.Drop();
}

// A file that only this process has open stays as it was audited.
void SeparateGuard::OnFailed(const Status& why) {
  const bool is_known = audit_.mark().id != 0 || !witnessed_.empty();
  const bool may_reject = !is_known && options_.is_programs && !absl::IsAborted(why);
  if (may_reject && (options_.may_be_unaudited || !MayPassByItself(why))) return OnRejected(why);
  is_rejected_ = false;
  if (is_shared_) NoteVanished(0);
}

// Each later call causes another audit, so the store serves as soon as it takes the records.
void SeparateGuard::OnRejected(const Status& why) {
  const bool serves = options_.may_be_unaudited;
  is_unguarded_ = serves;
  if (serves) set_finding(Finding::kIntact);
  if (!std::exchange(is_rejected_, true)) {
    options_.logger.Log(
        serves ? LogLevel::kWarn : LogLevel::kError,
        std::string("the state store cannot be audited, so ") +
            (serves ? "a loss would not be noticed" : "its grains answer UNAVAILABLE"),
        {{"store", name()}, {"why", why}});
  }
  const Status refusal = CannotCheck("it rejects the records of the audit (" +
                                     std::string(why.message()) + "): " + kWaysOutOfARejection);
  for (const Waiter& waiter : TakeWaiters([](const Waiter&) { return true; }))
    serves ? waiter.done(std::string()) : waiter.done(refusal);
}

bool SeparateGuard::KeepsWaiting() {
  RefuseIfLossShows();
  const Time now = SystemClock().Now();
  for (const Waiter& waiter :
       TakeWaiters([now](const Waiter& one) { return one.deadline <= now; })) {
    const std::string why =
        last_error_.ok() ? "it has not answered" : std::string(last_error_.message());
    if (waiter.wish >= Wish::kAcceptById) {
      waiter.done(absl::DeadlineExceededError(cluster::internal::kCannotCheckForLoss + why));
    } else if (waiter.wish == Wish::kVerify && !audit_.loss().empty()) {
      waiter.done(LastVerdict());
    } else {
      waiter.done(CannotCheck(why));
    }
  }
  return now < stop_by_.load();
}

}  // namespace quern::internal
