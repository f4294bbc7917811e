#include "quarantine/crash_recorder.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::internal {
namespace {

// A crashing process lives for at most this long, because its crash may have left a lock held.
constexpr int kCrashNotePatienceMs = 2000;
constexpr int kLedgerTriesMax = 8;
constexpr Duration kRecorderRetryPause = std::chrono::seconds(1);
// An event precedes the view that the node shows, so the recorder polls for that.
constexpr Duration kViewPollEvery = std::chrono::milliseconds(5);
constexpr Duration kViewPatience = std::chrono::seconds(1);

void CallAll(const TrialBoard::Callbacks& callbacks) {
  for (const auto& callback : callbacks) callback();
}

// Returns true if the process had joined before this view, and is not in it.
bool HasLeft(const ProcessRecord& record, const cluster::ViewInfo& view) {
  if (record.store_id != view.store_id) return true;
  return record.incarnation <= view.version &&
         std::ranges::none_of(view.members, [&](const cluster::MemberInfo& member) {
           return member.node_id == record.node && member.incarnation == record.incarnation;
         });
}

}  // namespace

// Until the process has its record, activations wait as trials do. Otherwise one that kills the
// process at once would never be counted.
Status CrashRecorder::Start() {
  parts_.quarantine.SetHoldsTrials(true);
  if (const auto read = parts_.store->ReadLedger(); read.ok())
    Adopt(CrashLedger::Parse(read->value));
  watch_ = parts_.store->WatchLedger([this](const std::string& bytes) {
    const absl::MutexLock lock(&mutex_);
    watched_ = bytes;
    Wake();
  });
  return StartThread("the notes of crashes", thread_, [this] { Run(); });
}

void CrashRecorder::OnViewChange() {
  if (!parts_.store->is_shared()) return;
  const absl::MutexLock lock(&mutex_);
  look_until_ = TimeAfter(SystemClock().Now(), kViewPatience);
  Wake();
}

void CrashRecorder::AwaitRecord() {
  parts_.store->is_shared() ? OnViewChange() : Wake();
  const Time deadline = TimeAfter(SystemClock().Now(), kViewPatience);
  for (Time now = SystemClock().Now(); now < deadline; now = SystemClock().Now()) {
    if (const absl::MutexLock lock(&mutex_); has_record_) return;
    recorded_.Wait(deadline - now);
  }
}

void CrashRecorder::Retire() {
  const absl::MutexLock lock(&mutex_);
  is_retired_ = true;
  Wake();
}

void CrashRecorder::Stop() {
  watch_.reset();
  {
    const absl::MutexLock lock(&mutex_);
    is_retired_ = is_stopped_ = true;
    Publish();
    Wake();
  }
  if (thread_.joinable()) thread_.join();
}

// A second thread that crashes only waits, so that it does not end the process before the note is stored.
void CrashRecorder::NoteCrash(const GrainId& id, std::string_view step, std::string_view cause) {
  if (getpid() != process_) return;
  if (CrashPhase none = CrashPhase::kNone;
      crash_.compare_exchange_strong(none, CrashPhase::kClaimed)) {
    crashed_ = &id;
    crash_step_ = step;
    crash_cause_ = cause;
    crash_ = CrashPhase::kNoted;
    Wake();
  }
  for (int waited = 0; waited < kCrashNotePatienceMs && crash_ != CrashPhase::kDone; ++waited)
    poll(nullptr, 0, 1);
}

uint64_t CrashRecorder::BeginTrial(const GrainId& id, std::string_view step, Stored stored) {
  const absl::MutexLock lock(&mutex_);
  if (is_failing_ || is_retired_) return 0;
  Wake();
  return board_.Begin({id.kind, id.key, std::string(step)}, std::move(stored));
}

bool CrashRecorder::EndTrial(uint64_t trial, Stored stored) {
  const absl::MutexLock lock(&mutex_);
  CrashSite site = board_.End(trial);
  Wake();
  if (is_stopped_ || !ledger_.Suspects(site, release_)) return false;
  acquitted_.push_back(std::move(site));
  if (is_failing_) return false;
  await_acquittal_.push_back(std::move(stored));
  return true;
}

Status CrashRecorder::Free(const GrainId& id) {
  bool was_there = false;
  const Status changed = Change([&](CrashLedger& ledger) {
    const bool is_there = ledger.Free(id);
    was_there |= is_there;
    return is_there;
  });
  const std::string what = "free " + id.ToString() + ": ";
  if (!changed.ok()) return absl::UnavailableError(what + std::string(changed.message()));
  return was_there ? absl::OkStatus() : absl::NotFoundError(what + "it is not in quarantine");
}

void CrashRecorder::Run() {
  for (bool is_last = false; !is_last;) {
    Sleep();
    if (crash_ == CrashPhase::kNoted) break;
    {
      const absl::MutexLock lock(&mutex_);
      is_last = is_stopped_;
      if (is_last && is_failing_) break;  // a stop does not wait for a store that is unavailable
    }
    const Status done = Round();
    TrialBoard::Callbacks waived;
    {
      const absl::MutexLock lock(&mutex_);
      is_failing_ = !done.ok();
      Publish();
      if (is_failing_ || !parts_.quarantine.holds_trials()) waived = board_.Waive();
    }
    CallAll(waived);
  }
  if (crash_ == CrashPhase::kNoted) StoreCrash();
  crash_ = CrashPhase::kDone;
}

void CrashRecorder::Sleep() {
  std::optional<Duration> pause;
  {
    const absl::MutexLock lock(&mutex_);
    const Duration trials_left = ledger_.TrialsUntil() - SystemClock().WallNow();
    if (trials_left > Duration::zero()) pause = trials_left;
    if (is_failing_) pause = kRecorderRetryPause;
    if (SystemClock().Now() < look_until_) pause = kViewPollEvery;
  }
  wake_.Wait(pause);
}

// The ledger is written before the next suspect is listed, so that a kill finds the last one cleared.
Status CrashRecorder::Round() {
  std::optional<std::string> watched;
  bool is_retired = false;
  {
    const absl::MutexLock lock(&mutex_);
    watched.swap(watched_);
    is_retired = is_retired_;
  }
  if (watched.has_value()) {
    const absl::MutexLock lock(&change_mutex_);
    Adopt(CrashLedger::Parse(*watched));
  }
  Status done = StoreAcquittals();
  if (!is_retired) {
    if (done.ok()) done = Look();
    return done.ok() && has_looked_ ? StoreOwnRecord() : done;
  }
  if (done.ok() && may_have_record_) done = parts_.store->WriteOwn("");
  if (done.ok()) may_have_record_ = false;
  return done;
}

void CrashRecorder::StoreCrash() {
  const CrashEntry crash{.site = {crashed_->kind, crashed_->key, std::string(crash_step_)},
                         .release = release_,
                         .cause = std::string(crash_cause_),
                         .source = parts_.self.process};
  const absl::MutexLock lock(&change_mutex_);
  const Status stored = TryChange([&](CrashLedger& ledger) {
    ledger.AddCrash(crash, SystemClock().WallNow());
    return true;
  });
  if (stored.ok()) parts_.store->WriteOwn("").IgnoreError();
}

Status CrashRecorder::Look() {
  cluster::ViewInfo view;
  if (parts_.store->is_shared()) {
    {
      const absl::MutexLock lock(&mutex_);
      if (SystemClock().Now() >= look_until_ && !owes_look_) return absl::OkStatus();
    }
    view = parts_.view();
    const auto self =
        std::ranges::find(view.members, parts_.self.node, &cluster::MemberInfo::node_id);
    if (self == view.members.end()) return absl::OkStatus();
    if (self->incarnation != parts_.self.incarnation || view.store_id != parts_.self.store_id) {
      owes_record_ = owes_look_ = true;
      parts_.self.incarnation = self->incarnation;
      parts_.self.store_id = view.store_id;
    }
    if (std::exchange(seen_version_, view.version) == view.version && !owes_look_)
      return absl::OkStatus();
  } else if (has_looked_) {
    return absl::OkStatus();
  }
  Status counted = CountLosses(view);
  owes_look_ = !counted.ok();
  if (counted.ok() && !std::exchange(has_looked_, true)) owes_record_ = true;
  return counted;
}

Status CrashRecorder::CountLosses(const cluster::ViewInfo& view) {
  const StatusOr<std::vector<cluster::Record>> records = parts_.store->ListProcesses();
  if (!records.ok()) return records.status();
  for (const cluster::Record& stored : *records) {
    ProcessRecord record;
    if (!DerivedCodec<ProcessRecord>::Decode(stored.value, &record).ok()) continue;
    if (record.process == parts_.self.process) continue;
    if (parts_.store->is_shared() && !HasLeft(record, view)) continue;
    // The members of a control plane that was recovered have not crashed.
    if (record.store_id == view.store_id) {
      const std::string source = record.process + "." + std::to_string(record.incarnation);
      Status counted = Change([&](CrashLedger& ledger) {
        if (std::ranges::count(ledger.losses, source, &CrashEntry::source) > 0) return false;
        ledger.AddLoss(record, source, SystemClock().WallNow());
        return true;
      });
      if (!counted.ok()) return counted;
    }
    parts_.store->DeleteProcess(stored).IgnoreError();  // another node may have been faster
  }
  return absl::OkStatus();
}

Status CrashRecorder::StoreAcquittals() {
  std::vector<CrashSite> sites;
  TrialBoard::Callbacks waiting;
  {
    const absl::MutexLock lock(&mutex_);
    sites.swap(acquitted_);
    waiting.swap(await_acquittal_);
  }
  if (sites.empty()) return absl::OkStatus();
  Status stored = Change([&](CrashLedger& ledger) {
    const size_t before = ledger.suspects.size();
    for (const CrashSite& site : sites) ledger.Acquit(site, release_);
    return ledger.suspects.size() != before;
  });
  CallAll(waiting);
  return stored;
}

Status CrashRecorder::StoreOwnRecord() {
  TrialBoard::Callbacks admitted;
  {
    const absl::MutexLock lock(&mutex_);
    if (!acquitted_.empty()) return absl::OkStatus();  // the next round is due
    if (SystemClock().WallNow() < ledger_.TrialsUntil()) admitted = board_.Admit(ledger_, release_);
    owes_record_ |= board_.TakeChanges();
    if (!owes_record_) return absl::OkStatus();
    parts_.self.trials = board_.Listed();
  }
  std::string bytes;
  DerivedCodec<ProcessRecord>::Encode(parts_.self, &bytes);
  may_have_record_ = true;
  Status written = parts_.store->WriteOwn(bytes);
  owes_record_ = !written.ok();
  CallAll(admitted);
  const absl::MutexLock lock(&mutex_);
  has_record_ |= written.ok();
  recorded_.Signal();
  Publish();
  return written;
}

Status CrashRecorder::Change(const std::function<bool(CrashLedger&)>& change) {
  const absl::MutexLock lock(&change_mutex_);
  std::optional<CrashLedger> written;  // a read alone may be older than the ledger in memory
  Status changed = TryChange([&](CrashLedger& ledger) {
    const bool writes = change(ledger);
    written = writes ? std::optional(ledger) : std::nullopt;
    return writes;
  });
  if (changed.ok() && written.has_value()) Adopt(*std::move(written));
  return changed;
}

Status CrashRecorder::TryChange(const std::function<bool(CrashLedger&)>& change) {
  for (int tries = 1;; ++tries) {
    StatusOr<cluster::Record> record = parts_.store->ReadLedger();
    if (!record.ok()) return record.status();
    CrashLedger ledger = CrashLedger::Parse(record->value);
    if (!change(ledger)) return absl::OkStatus();
    record->value = ledger.Encode(release_, SystemClock().WallNow());
    Status written = parts_.store->WriteLedger(*record);
    if (!absl::IsAborted(written) || tries == kLedgerTriesMax) return written;
  }
}

void CrashRecorder::Adopt(CrashLedger ledger) {
  Quarantine::Grains grains = ledger.Quarantined(release_);
  const Quarantine::Grains before = parts_.quarantine.grains();
  for (const auto& [id, why] : grains) {
    if (before.contains(id)) continue;
    parts_.logger.Log(LogLevel::kError, "a grain is in quarantine",
                      {{"grain", id},
                       {"why", why},
                       {"advice", "Deploy a new release, or run: quern free " + id.ToString()}});
  }
  parts_.quarantine.Set(std::move(grains));
  const absl::MutexLock lock(&mutex_);
  ledger_ = std::move(ledger);
  Publish();
}

void CrashRecorder::Publish() {
  const bool is_troubled = SystemClock().WallNow() < ledger_.TrialsUntil();
  parts_.quarantine.SetHoldsTrials(!is_retired_ && (!has_record_ || is_troubled));
}

}  // namespace quern::internal
