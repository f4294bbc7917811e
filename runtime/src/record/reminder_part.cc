#include "record/reminder_part.h"

#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "record/record.h"

namespace quern::internal {

// The head of the part. It is stored, so new fields go to its end.
struct SavedReminders {
  std::string shard = {};
  std::vector<ReminderChange> changes = {};
};

namespace {

// Returns the turn of the calling handler, also for one of its fibers.
const ScheduledTurn* TurnOfHandler() {
  return CurrentTurn() == nullptr ? nullptr : CurrentTurn()->handler;
}

}  // namespace

StatusOr<bool> ReminderPart::Stage(ReminderChange change, ReminderRoute route) {
  if (!AtHandlerEnd(this, [this](const HandlerEnd& end) { return OnHandlerEnd(end); }))
    return false;
  route_ = std::move(route);
  if (!change.cancels && !MayStoreChanges()) {
    if (Status sent = Flush(change.name); !sent.ok()) return sent;
    return false;
  }
  if (bytes() >= kReminderChangesBytesMax) {
    if (Status sent = SendSaved(); !sent.ok()) return sent;
  }
  if (bytes() >= kReminderChangesBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the grain has ", kReminderChangesBytesMax,
                     " bytes of unsaved changes of its schedules: save its state in between"));
  }
  staged_.push_back({std::move(change), TurnOfHandler(), staged_count_++});
  return true;
}

void ReminderPart::EndUpdate(bool undo) {
  std::erase_if(staged_, [&](const Staged& staged) {
    return undo && staged.turn == TurnOfHandler() && staged.number >= updates_from_.back();
  });
  updates_from_.pop_back();
}

// A failed handler has not saved the state that ends the need for a reminder.
Status ReminderPart::OnHandlerEnd(const HandlerEnd& end) {
  const ScheduledTurn* const turn = TurnOfHandler();
  const bool is_lost = !record().host()->state_lost().ok();
  std::erase_if(staged_, [&](const Staged& staged) {
    return staged.turn == turn && (is_lost || (end.failed && staged.change.cancels));
  });
  if (is_lost) return absl::OkStatus();
  if (!HasStaged(turn)) {
    // The save of a call with a key waits for its reply, which is not stored before the last end.
    if (end.is_last) OnWake(/*is_busy=*/false).IgnoreError();
    return absl::OkStatus();
  }
  Status sent = Flush(std::nullopt);
  std::erase_if(staged_, [turn](const Staged& staged) { return staged.turn == turn; });
  if (sent.ok()) return sent;
  record().host()->cell().services().logger().Log(
      LogLevel::kWarn, "a handler fails, because the change of its reminder was not stored",
      {{"grain", record().queue().id()}, {"why", sent.ToString()}});
  return sent;
}

Status ReminderPart::Flush(std::optional<std::string_view> name) {
  const auto is_wanted = [name, turn = TurnOfHandler()](const Staged& staged) {
    return staged.turn == turn && name.value_or(staged.change.name) == staged.change.name;
  };
  Status sent = SendSaved();
  while (sent.ok() && std::ranges::any_of(staged_, is_wanted)) {
    const Staged staged = *std::ranges::find_if(staged_, is_wanted);
    sent = Send(staged.change);
    if (sent.ok()) std::erase_if(staged_, [&](auto& one) { return one.number == staged.number; });
  }
  return sent;
}

Status ReminderPart::FlushName(std::string_view name) {
  const auto may_be_undone = [&](const Staged& staged) {
    return staged.change.name == name && !updates_from_.empty() &&
           staged.number >= updates_from_.front();
  };
  if (std::ranges::none_of(staged_, may_be_undone)) return Flush(name);
  return absl::FailedPreconditionError(
      "the running Update() has changed it, and may still fail: call this after the update");
}

StatusOr<std::vector<ReminderChange>> ReminderPart::Unsaved() {
  if (Status sent = SendSaved(); !sent.ok()) return sent;
  std::vector<ReminderChange> changes;
  for (const Staged& staged : staged_) {
    if (staged.turn == TurnOfHandler()) changes.push_back(staged.change);
  }
  return changes;
}

// At the front of the queue no write is under way, except for held ones, for which an ask waits.
Status ReminderPart::SendSaved() {
  if (saved_.empty()) return absl::OkStatus();
  const WriteQueue::Front front(record().queue());
  const HarmlessCalls harmless;
  Status sent = record().host()->state_lost();
  const auto fails = [&](const ReminderChange& change) {
    if (sent.ok()) sent = Send(change);
    return !sent.ok();
  };
  const auto first_left = std::ranges::find_if(saved_, fails);
  if (first_left == saved_.begin()) return sent;
  saved_.erase(saved_.begin(), first_left);
  WriteHead();
  sent.Update(CommitWhileAdmitting());
  return sent;
}

// Only the module of schedules knows the requests that older shards take, and it may not have run here.
Status ReminderPart::Send(const ReminderChange& change) const {
  System* const system = SystemOf(record().host()->cell());
  if (system == nullptr) return StopError("the system has stopped");
  const GrainId& id = record().queue().id();
  if (route_.send != nullptr) return route_.send(*system, id, change);
  return system->Grain<RepeatReminderApi>(route_.shard)
      .Ask(RepeatReminder{id.kind, id.key, change},
           {.reentrancy = Reentrancy::kStash, .uninterruptible = true});
}

Status ReminderPart::Load() {
  SavedReminders stored;
  if (Status read = DerivedCodec<SavedReminders>::Decode(head(), &stored); !read.ok()) {
    return absl::DataLossError("its reminders do not parse: " + std::string(read.message()));
  }
  route_.shard = std::move(stored.shard);
  saved_ = std::move(stored.changes);
  return absl::OkStatus();
}

StatusOr<PartChange> ReminderPart::Collect(bool /*clears*/) {
  if (staged_.empty() || !MayStoreChanges()) return PartChange();
  record().KeepValue();
  const auto apply = [this, changes = std::exchange(staged_, {})] {
    for (const Staged& staged : changes) {
      // A cancellation stays before a later change, because it ends a pause and a rhythm.
      std::erase_if(saved_, [&](const ReminderChange& earlier) {
        return earlier.name == staged.change.name && (staged.change.cancels || !earlier.cancels);
      });
      saved_.push_back(staged.change);
    }
    WriteHead();
  };
  return PartChange{.apply = apply, .adds_work = true};
}

void ReminderPart::WriteHead() {
  std::string bytes;
  if (!saved_.empty()) DerivedCodec<SavedReminders>::Encode({route_.shard, saved_}, &bytes);
  set_head(std::move(bytes));
}

std::optional<WallTime> ReminderPart::HasWork() const {
  return saved_.empty() ? std::nullopt : std::optional(WallTime());
}

StatusOr<bool> ReminderPart::ArrangeWakeUp(bool in_commit) {
  System* const system = SystemOf(record().host()->cell());
  StatusOr<bool> arranged = false;
  if (system != nullptr && route_.arrange_wake_up != nullptr) {
    arranged = route_.arrange_wake_up(*system, record().queue().id(), in_commit);
  } else if (Status sent = Send({}); !sent.ok()) {
    arranged = sent;
  }
  if (arranged.ok()) return arranged;
  return absl::UnavailableError("no wake-up entry was stored: " + arranged.status().ToString());
}

Status ReminderPart::OnWake(bool /*is_busy*/) {
  const Status sent = SendSaved();
  RecordHost& host = *record().host();
  if (sent.ok() || !host.state_lost().ok()) return host.state_lost();
  host.cell().services().logger().Log(
      LogLevel::kWarn,
      "the saved change of a reminder has not reached its shard, and is sent again",
      {{"grain", record().queue().id()}, {"why", sent.ToString()}});
  return absl::OkStatus();
}

std::function<void()> ReminderPart::Erase() {
  staged_.clear();
  return [this] {
    saved_.clear();
    WriteHead();
  };
}

bool ReminderPart::MayStoreChanges() const {
  const System* const system = SystemOf(record().host()->cell());
  return system == nullptr || UpgradeIsFinal(*system);
}

bool ReminderPart::HasStaged(const ScheduledTurn* turn) const {
  return std::ranges::find(staged_, turn, &Staged::turn) != staged_.end();
}

size_t ReminderPart::bytes() const {
  size_t sum = 0;
  const auto add = [&sum](const ReminderChange& one) {
    sum += one.name.size() + one.request.size();
  };
  for (const Staged& staged : staged_) add(staged.change);
  std::ranges::for_each(saved_, add);
  return sum;
}

}  // namespace quern::internal
