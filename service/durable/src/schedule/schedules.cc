// Implements the calls of quern/schedules.h and SetWakeUp(), as asks of the shards.

#include "quern/schedules.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/escaping.h>

#include "delivery/retry.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/await_result.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/cron_days.h"
#include "quern/runtime/internal/cron_steps.h"
#include "quern/runtime/internal/event_log.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/reminders.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/random.h"
#include "quern/schedule/internal/wake_ups.h"
#include "schedule/checks.h"
#include "schedule/shard_protocol.h"
#include "schedule/wake_up.h"

namespace quern {
namespace schedule {
namespace {

using Visit = std::function<bool(const ScheduleInfo&)>;

Status NotHosted() {
  return absl::FailedPreconditionError(
      "no node hosts schedules; call quern::HostSchedules(), or add quern::SchedulesKind() to the "
      "kinds of a node");
}

// Gives the error of an ask of a shard one of the codes in quern/schedules.h.
Status Explained(const Status& error) {
  if (absl::IsNotFound(error)) return NotHosted();
  // A shard that has lost its epoch may have stored the change before that.
  return absl::IsAborted(error) ? absl::DeadlineExceededError(error.message()) : error;
}

struct Target {
  Ref<ShardApi> shard;
  ScheduleId id;
};

StatusOr<Target> TargetOf(const Ref<ScheduledApi>& receiver) {
  if (!receiver) {
    return absl::InvalidArgumentError(
        "the Ref is empty, as Self() is outside of a System; test schedules in a StepSystem with "
        "HostSchedules()");
  }
  const std::optional<GrainId> grain = internal::GrainIdOf(*receiver.cell());
  if (!grain.has_value()) {
    return absl::InvalidArgumentError(
        "the Ref is not that of a grain, or of a name from quern::Named(); other actors end with "
        "their node, and have timers");
  }
  if (Status valid = grain->Validate(); !valid.ok()) return valid;
  System* const system = internal::SystemOf(*receiver.cell());
  if (system == nullptr) return internal::StopError("the system has stopped");
  return Target{ShardAt(*system, ShardNumberOf(*grain)), {grain->kind, grain->key}};
}

// Checks the receiver and the name, and calls `ask`. An error says what was tried.
Status Change(const char* verb, const Ref<ScheduledApi>& receiver, std::string_view name,
              const std::function<Status(const Target&)>& ask) {
  StatusOr<Target> target = TargetOf(receiver);
  Status status = target.status();
  if (name.empty()) status.Update(absl::InvalidArgumentError("its name is empty"));
  if (status.ok()) {
    target->id.name = name;
    status = CheckId(target->id);
  }
  if (status.ok()) status = ask(*target);
  if (status.ok()) return status;
  const std::string shown = absl::CHexEscape(std::string(name.substr(0, kScheduleNameBytesMax)));
  return delivery::Prefixed(
      std::string(verb) + " the schedule \"" + shown + "\" of " + receiver.path(), status);
}

// Both a schedule and the kind of the shards may be missing. A listing tells them apart.
Status SetPaused(const Target& target, bool paused) {
  if (internal::HasOwnRecord(target.id.receiver())) {  // it follows the grain's earlier changes
    if (Status flushed = internal::FlushReminders(target.id.name); !flushed.ok()) return flushed;
  }
  Status status = target.shard.Ask(PauseRequest{target.id, paused});
  if (!absl::IsNotFound(status)) return Explained(status);
  const Status listed = target.shard.Ask(ListRequest{target.id, /*same_receiver=*/true}).status();
  return absl::IsNotFound(listed) ? NotHosted() : status;
}

// Returns the tick of this schedule that the caller handles, if there is one. The shard compares its times,
// which is all that identifies the tick of a named actor, or one that was moved into its handler.
std::optional<RunningTick> TickOfCaller(const ScheduleId& id) {
  const auto* const tick = static_cast<const ScheduleTick*>(
      internal::MessageOfCaller(internal::kSignature<void(ScheduleTick)>));
  if (tick == nullptr || (!tick->name.empty() && tick->name != id.name)) return std::nullopt;
  const std::optional<internal::OwnActivation> grain = internal::OwnActivation::Get();
  if (grain.has_value() && grain->id() != id.receiver()) return std::nullopt;
  return RunningTick{Nanoseconds(tick->first_due), Nanoseconds(tick->due)};
}

// A handler that has set its successor sees that, unless its own tick has failed before.
WallTime NextOf(const ListedEntry& row) {
  const std::vector<OwedTicks>& owed = row.entry.owed;
  const bool shows_owed =
      !owed.empty() && (!owed.front().replaced.has_value() || row.error_code != 0);
  return WallTimeOf(shows_owed ? owed.front().first : row.entry.next);
}

ScheduleInfo InfoOf(const ListedEntry& row) {
  const Definition& definition = row.entry.definition;
  return {.receiver = row.entry.id.receiver(),
          .name = row.entry.id.name,
          .when = When(definition.timing),
          .options = {definition.data, definition.missed, Duration(definition.timeout),
                      Duration(definition.park_after.value_or(Duration::max().count()))},
          .next = NextOf(row),
          .paused = row.entry.paused,
          .last_error = Status(static_cast<absl::StatusCode>(row.error_code), row.error)};
}

// Shows a change that waits for a save in the listing of its grain, which is ordered by name.
Status AddUnsaved(const GrainId& grain, const internal::ReminderChange& change, WallTime now,
                  std::vector<ScheduleInfo>& all) {
  auto place = std::ranges::lower_bound(all, change.name, {}, &ScheduleInfo::name);
  const bool replaces = place != all.end() && place->name == change.name;
  const bool is_paused = replaces && place->paused;
  if (replaces) place = all.erase(place);
  if (change.cancels) return absl::OkStatus();
  const StatusOr<SetRequest> request = RequestOf(grain, change);
  if (!request.ok()) return request.status();
  const StatusOr<Recurrence> rule = CheckDefinition(request->definition);
  if (!rule.ok()) return rule.status();
  ListedEntry row;
  row.entry.id = request->id;
  row.entry.definition = request->definition;
  row.entry.next = Nanoseconds(rule->First(now, WallTime()));
  row.entry.paused = is_paused;
  all.insert(place, InfoOf(row));
  return absl::OkStatus();
}

// Returns false if `visit` has. Sets `homes`, unless it is null, to those of the last answer.
StatusOr<bool> VisitShard(const Ref<ShardApi>& shard, ListRequest request, const Visit& visit,
                          std::vector<std::string>* homes = nullptr) {
  for (;;) {
    const StatusOr<Listing> listing = shard.Ask(request);
    if (!listing.ok()) return delivery::Prefixed("list schedules", Explained(listing.status()));
    for (const ListedEntry& row : listing->rows) {
      if (!visit(InfoOf(row))) return false;
    }
    if (homes != nullptr) *homes = listing->homes;
    request.page = listing->next_page;
    if (request.page == 0U) return true;
    if (request.page.has_value()) continue;
    if (listing->rows.size() < kRowsPerAnswer) return true;
    request.after = listing->rows.back().entry.id;
  }
}

// A home rule may tie the shard to a datacenter that is lost. The shard would only have passed the request on to
// the home of a global grain, which has failed over.
Status SendSet(const Ref<ShardApi>& shard, const SetRequest& request, const AskOptions& options) {
  Status set = Explained(shard.Ask(request, options));
  if (!absl::IsUnavailable(set) || internal::SystemOf(*shard.cell()) == nullptr) return set;
  System& system = *internal::SystemOf(*shard.cell());
  const auto& slot = system.Service<internal::ScheduleHomesSlot>();
  const auto homes = slot.Get();
  const GrainId receiver(request.id.kind, request.id.key);
  const std::string number = std::to_string(ShardNumberOf(receiver));
  if (homes == nullptr || !slot.IsTied({kShardKind, number}) || !homes->MayFollow(receiver))
    return set;
  const auto home = internal::AwaitResult<StatusOr<std::string>>(
      system, TimeAfter(system.clock().Now(), kScheduleShardCallEvery),
      [&](auto done) { homes->Find(receiver, /*may_claim=*/false, done); });
  if (!home.ok() || home->empty()) return set;
  return Explained(HomeShardAt(system, *home, number).Ask(request, options));
}

// It is part of a save, which a stop does not cancel.
constexpr AskOptions kWithinASave{.reentrancy = Reentrancy::kStash, .uninterruptible = true};

Status SendReminder(System& system, const GrainId& grain, const internal::ReminderChange& change) {
  const Ref<ShardApi> shard = ShardAt(system, ShardNumberOf(grain));
  if (change.cancels) {
    const CancelRequest request{{grain.kind, grain.key, change.name}, /*is_reminder=*/true};
    return Explained(shard.Ask(request, kWithinASave));
  }
  const StatusOr<SetRequest> request = RequestOf(grain, change);
  return request.ok() ? SendSet(shard, *request, kWithinASave) : request.status();
}

// A reminder leaves the record for its shard, so a restart would keep the state and lose the reminder.
Status CheckOutlastsState(System& system, const Target& target) {
  const auto is_memory = [](const StateStore* store) {
    return dynamic_cast<const MemoryStateStore*>(store) != nullptr;
  };
  const StateStore* const own = internal::HostedStoreOf(*target.shard.cell(), target.id.kind);
  if (own == nullptr || is_memory(own) || !is_memory(&internal::StateStoreOf(system)))
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the grain's state has a store of its own, but schedules are kept in memory: set "
      "SystemOptions::state_store to a store that lasts as long");
}

// Adds the change of a grain's own schedule to its next save; `request` is null for a cancellation. Returns
// false if the caller has to send it. A workflow orders its schedule and its save by itself.
StatusOr<bool> JoinSave(const Target& target, const SetRequest* request) {
  const GrainId grain = target.id.receiver();
  System& system = *internal::SystemOf(*target.shard.cell());
  if (!internal::HasOwnRecord(grain) || internal::IsWorkflowKind(system, grain.kind)) return false;
  if (const internal::HarmlessCalls harmless; absl::IsNotFound(ContactShards(system))) {
    return NotHosted();
  }
  internal::ReminderChange change{target.id.name, /*cancels=*/request == nullptr};
  if (request != nullptr) {
    if (Status lasts = CheckOutlastsState(system, target); !lasts.ok()) return lasts;
    const WallTime now = system.clock().WallNow();
    if (auto rule = CheckNewDefinition(request->definition, now); !rule.ok()) return rule.status();
    SetRequest saved{.definition = request->definition, .by = request->by};
    // The systems of a test draw the same random numbers, so the grain and the time take part.
    if (saved.definition.timing.kind == Timing::kAfter) {
      saved.call = internal::RandomOf(system).Next() ^
                   StableHash(grain, static_cast<uint64_t>(Nanoseconds(now)));
    }
    DerivedCodec<SetRequest>::Encode(saved, &change.request);
  }
  StatusOr<bool> staged = internal::StageReminder(
      std::move(change), {std::to_string(ShardNumberOf(grain)), &SendReminder, &ArrangeWakeUp});
  if (staged.value_or(true)) return staged;
  if (Status flushed = internal::FlushReminders(target.id.name); !flushed.ok()) return flushed;
  return false;
}

}  // namespace

Status SetWakeUp(System& system, const GrainId& grain) {
  return SendSet(ShardAt(system, ShardNumberOf(grain)), {.id = {grain.kind, grain.key}},
                 kWithinASave);
}

void SetWakeUpThen(System& system, const GrainId& grain, Duration timeout,
                   std::function<void(Status)> done) {
  AskThen(ShardAt(system, ShardNumberOf(grain)), SetRequest{.id = {grain.kind, grain.key}}, timeout,
          [done = std::move(done)](const Status& set) { done(Explained(set)); });
}

}  // namespace schedule

Status SetSchedule(const Ref<ScheduledApi>& receiver, std::string_view name, const When& when,
                   const ScheduleOptions& options) {
  return schedule::Change("set", receiver, name, [&](const schedule::Target& target) {
    schedule::SetRequest request{
        target.id, {when.timing(), options.data, options.missed, options.timeout.count()}};
    request.by = schedule::TickOfCaller(target.id);
    if (options.park_after != Duration::max()) {
      request.definition.park_after = options.park_after.count();
    }
    Status valid = schedule::CheckDefinition(request.definition).status();
    if (valid.ok()) valid = internal::CheckCronSteps(when.timing().cron);
    if (valid.ok()) valid = internal::CheckCronDays(when.timing().cron);
    const StatusOr<bool> joined = valid.ok() ? schedule::JoinSave(target, &request) : valid;
    return joined.value_or(true) ? joined.status() : schedule::SendSet(target.shard, request, {});
  });
}

Status CancelSchedule(const Ref<ScheduledApi>& receiver, std::string_view name) {
  return schedule::Change("cancel", receiver, name, [](const schedule::Target& target) {
    const StatusOr<bool> joined = schedule::JoinSave(target, nullptr);
    if (joined.value_or(true)) return joined.status();
    return schedule::Explained(target.shard.Ask(schedule::CancelRequest{target.id}));
  });
}

Status PauseSchedule(const Ref<ScheduledApi>& receiver, std::string_view name) {
  return schedule::Change("pause", receiver, name, [](const schedule::Target& target) {
    return schedule::SetPaused(target, true);
  });
}

Status ResumeSchedule(const Ref<ScheduledApi>& receiver, std::string_view name) {
  return schedule::Change("resume", receiver, name, [](const schedule::Target& target) {
    return schedule::SetPaused(target, false);
  });
}

StatusOr<std::vector<ScheduleInfo>> ListSchedules(const Ref<ScheduledApi>& receiver) {
  const StatusOr<schedule::Target> target = schedule::TargetOf(receiver);
  if (!target.ok()) return delivery::Prefixed("list schedules", target.status());
  const GrainId grain = target->id.receiver();
  const auto unsaved = internal::HasOwnRecord(grain) ? internal::UnsavedReminders()
                                                     : std::vector<internal::ReminderChange>();
  if (!unsaved.ok()) return delivery::Prefixed("list schedules", unsaved.status());
  std::vector<ScheduleInfo> all;
  const StatusOr<bool> visited = schedule::VisitShard(
      target->shard, {target->id, /*same_receiver=*/true}, [&](const ScheduleInfo& info) {
        all.push_back(info);
        return true;
      });
  if (!visited.ok()) return visited.status();
  for (const internal::ReminderChange& change : *unsaved) {
    const WallTime now = internal::SystemOf(*receiver.cell())->clock().WallNow();
    if (Status added = schedule::AddUnsaved(grain, change, now, all); !added.ok()) return added;
  }
  return all;
}

Status ForEachSchedule(System& system, const std::function<bool(const ScheduleInfo&)>& visit) {
  for (size_t number = 0; number < kScheduleShards; ++number) {
    const Ref<schedule::ShardApi> shard = schedule::ShardAt(system, number);
    std::vector<std::string> homes;
    StatusOr<bool> more = schedule::VisitShard(shard, {.page = 0}, visit, &homes);
    for (const std::string& home : homes) {
      if (more.value_or(false))
        more = schedule::VisitShard(shard, {.home = home, .page = 0}, visit);
    }
    if (!more.value_or(false)) return more.status();
  }
  return absl::OkStatus();
}

}  // namespace quern
