#include "grain/kind_registration.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/kind_upkeep.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/system.h"
#include "scheduler/callback_wait.h"
#include "state/import_note.h"

namespace quern::internal {
namespace {

// A refresh waits for three times as long before it reads a state.
constexpr Duration kAnnounceEvery = std::chrono::seconds(1);
constexpr Duration kRegistrationGrace = std::chrono::seconds(1);
constexpr size_t kUniqueWaitersMax = 1024;

Status NotDescribedYet(std::string_view why) {
  return WithReason(absl::UnavailableError(std::string(why)), Reason::kStorageUnavailable);
}

// Returns the layouts of the messages, and the first one of each type in a Batch.
MessageType::Layouts MessagesWithFirstLayouts(const WireTable* wire,
                                              const MessageType::Layouts& stored) {
  constexpr std::string_view kBatch = "the message quern.Batch.";
  const MessageType::Layouts own = MessageLayoutsOf(wire);
  MessageType::Layouts all = own;
  for (const auto& [what, layout] : own) {
    if (!what.starts_with(kBatch)) continue;
    const std::string key = FirstLayoutKey(what.substr(kBatch.size()));
    const auto first = stored.contains(key) ? stored.find(key) : stored.find(what);
    all[key] = first == stored.end() ? layout : first->second;
  }
  return all;
}

}  // namespace

Status KindRegistration::Await(const RecordValue& value, const GrainOptions& options,
                               System& system) {
  if (is_ready_.load(std::memory_order_acquire)) return absl::OkStatus();
  CallbackWait<bool> admitted;
  absl::ReleasableMutexLock lock(&mutex_);
  const bool waits = !is_admitted_;
  if (waits) waiting_.emplace_back(admitted.callback());
  const bool begins = waits && waiting_.size() == 1;
  lock.Release();
  if (begins) Begin(value.Describe(options), system.clock().WallNow(), options.state_timeout);
  if (waits) {
    const Time end =
        TimeAfter(TimeAfter(system.clock().Now(), options.state_timeout), kRegistrationGrace);
    if (admitted.Wait(end) != Waiter::Outcome::kWoken)
      return NotDescribedYet("the state store has not answered");
    if (const StatusOr<bool> answer = admitted.Take(); !answer.ok()) return answer.status();
  }
  Status begun = BeginUpkeep(value.type(), system);
  if (begun.ok()) is_ready_.store(true, std::memory_order_release);
  return begun;
}

void KindRegistration::Begin(const KindRelease& release, WallTime now, Duration timeout) {
  if (place_.store == nullptr) return End(release, KindDescription());
  if (!checks_store_ || place_.catalog == nullptr || !KeepsNotes(*place_.catalog))
    return Enter(release, now, timeout);
  const auto then = [=, self = shared_from_this()](const StatusOr<StoredState>& note) {
    if (!note.ok()) return self->Answer(NotDescribedYet(std::string(note.status().message())));
    if (!note->exists) return self->Enter(release, now, timeout);
    self->Answer(absl::FailedPreconditionError(absl::StrCat(
        "the state store has the note of an unfinished import or of a migration (",
        note->snapshot.data,
        "): repeat that import or restore, or use the store to which the states have moved")));
  };
  place_.catalog->Find(ImportNoteId(), timeout, then);
}

void KindRegistration::Enter(const KindRelease& release, WallTime now, Duration timeout) {
  const auto add = [self = shared_from_this(), release, now](KindDescription& description) {
    if (!description.Admits(release).ok()) return;
    description.Add(release, now);
    description.messages = MessagesWithFirstLayouts(self->wire_, description.messages);
  };
  place_.Change(kind_, add, timeout,
                [self = shared_from_this(), release](const StatusOr<KindDescription>& stored) {
                  self->End(release, stored);
                });
}

// A store that refuses the record, as one of a program's own or one with a loss may, serves its grains without it.
void KindRegistration::End(const KindRelease& release, const StatusOr<KindDescription>& stored) {
  Status status = stored.ok() ? stored->Admits(release) : absl::OkStatus();
  if (!status.ok()) {
    status = Reworded(BlameReceiver(status),
                      absl::StrCat("its state of schema version ", release.schema_version,
                                   " does not parse: ", status.message()));
  } else if (absl::IsUnavailable(stored.status()) || absl::IsDeadlineExceeded(stored.status())) {
    status = NotDescribedYet(std::string(stored.status().message()));
  }
  if (stored.ok()) MessageType::CompareWith(stored->messages);
  if (status.ok()) {
    const absl::MutexLock lock(&mutex_);
    release_ = release;
    description_ = stored.value_or(KindDescription());
    is_admitted_ = true;
  }
  Answer(status);
}

void KindRegistration::Answer(const Status& status) {
  absl::ReleasableMutexLock lock(&mutex_);
  const std::vector<Callback> waiting = std::exchange(waiting_, {});
  lock.Release();
  for (const Callback& done : waiting) status.ok() ? done(true) : done(status);
}

// In a shared store only the newest release drops indexes, because an old node may restart during an upgrade.
Status KindRegistration::BeginUpkeep(const ValueType& type, System& system) {
  StatusOr<std::vector<JsonIndex>> indexes = IndexesOf(release_, type.schema);
  if (!indexes.ok()) return indexes.status();
  {
    const absl::MutexLock lock(&mutex_);
    if (std::exchange(has_upkeep_, true)) return absl::OkStatus();
  }
  if (tables_ == nullptr) return absl::OkStatus();
  const std::vector<KindRelease>& releases = description_.releases;
  const bool drops = !releases.empty() &&
                     (!tables_->is_shared() || releases.back().Id() == release_.Id()) &&
                     std::ranges::any_of(releases, [](const KindRelease& release) {
                       return !release.indexes.empty() || !release.unique.empty();
                     });
  if (!release_.keeps_json && !drops) return absl::OkStatus();
  system.Service<KindUpkeep>().Add(
      {kind_,
       tables_,
       release_,
       type,
       {kind_, *std::move(indexes), drops},
       std::bind_front(&KindRegistration::SetUnique, shared_from_this())});
  return absl::OkStatus();
}

void KindRegistration::NoteWrite(Time now, Duration timeout) {
  Time until = announced_until_.load(std::memory_order_relaxed);
  if (now < until || !announced_until_.compare_exchange_strong(until, now + kAnnounceEvery)) return;
  place_.Change(
      kind_,
      [form = release_.json_form()](KindDescription& description) { description.Announce(form); },
      timeout,
      [self = shared_from_this()](const StatusOr<KindDescription>& stored) {
        if (!stored.ok()) self->announced_until_ = Time::min();
      });
}

void KindRegistration::SetUnique(const Status& state) {
  absl::ReleasableMutexLock lock(&mutex_);
  unique_ = state;
  const std::vector<Callback> waiting = std::exchange(waiting_for_unique_, {});
  lock.Release();
  for (const Callback& done : waiting) state.ok() ? done(true) : done(state);
}

Status KindRegistration::AwaitUnique(const Clock& clock, Duration timeout) {
  absl::ReleasableMutexLock lock(&mutex_);
  if (unique_.has_value()) return *unique_;
  CallbackWait<bool> built;
  if (waiting_for_unique_.size() == kUniqueWaitersMax)
    waiting_for_unique_.erase(waiting_for_unique_.begin());
  waiting_for_unique_.emplace_back(built.callback());
  lock.Release();
  if (built.Wait(TimeAfter(clock.Now(), timeout)) == Waiter::Outcome::kWoken)
    return built.Take().status();
  return NotDescribedYet("the index of a unique field of " + kind_ + " is still being built");
}

}  // namespace quern::internal
