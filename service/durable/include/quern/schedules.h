// A schedule sends ticks to a grain or a named actor: once, at intervals, or by the calendar. Unlike a
// timer it is stored, so it outlives the activation, the node and the whole cluster. Each tick goes to
// the receiver once in the whole cluster, and again until it is confirmed (docs/use/schedules.md).
//
//   quern::Status hosted = quern::HostSchedules(system);   // in a cluster: quern::SchedulesKind()
//   const auto report = system.Grain<ReportApi>("sales");  // lists void(quern::ScheduleTick)
//   const auto at_three = quern::When::Cron("0 0 3 * * *", "Europe/Berlin");
//   quern::Status set = quern::SetSchedule(report, "nightly", at_three);
//   quern::Status cancelled = quern::CancelSchedule(report, "nightly");
//
// A schedule is identified by its receiver and its name. A grain passes Self() for its own reminders,
// also while it handles one of their ticks. If it has a State, what a handler sets or cancels is part of that
// handler's next save: both are stored, or neither. Without a save it is stored when the handler ends, before
// its reply; a handler that fails takes its cancellations back.
//
// All functions are thread-safe. Except for the first two, they suspend a handler and block a plain
// thread, each time at most for the default timeout of asks. Any other change is stored when it returns OK. A change
// may be repeated after any error. These are the errors:
//
//   INVALID_ARGUMENT     The Ref leads to neither a grain nor a named actor, or a value is out of
//                        range (quern/schedule/limits.h). The message names it.
//   FAILED_PRECONDITION  No node hosts schedules, or a newer version has stored them.
//   DATA_LOSS            The stored schedules of this shard are corrupt.
//   UNAVAILABLE          Nothing has changed: the store or the node of the shard is away.
//   DEADLINE_EXCEEDED    The outcome is unknown.
//   CANCELLED            The caller is being stopped; the outcome is unknown.

#ifndef QUERN_SCHEDULES_H_
#define QUERN_SCHEDULES_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/ref.h"
#include "quern/schedule/limits.h"
#include "quern/schedule/metric_names.h"
#include "quern/schedule/schedule_tick.h"
#include "quern/schedule/when.h"

namespace quern {

class System;

// Says what happens to ticks that could not be delivered in time, because the cluster was down, or the
// receiver was failing or busy with an earlier tick.
enum class MissedTicks : uint8_t {
  kDeliverLatest,  // one tick stands for all that are due
  kDeliverAll,     // each one is delivered, in order
  kSkip,           // like kDeliverLatest, but a tick that is later than kTickLateMax is dropped
};

struct ScheduleOptions {
  std::string data = {};  // any bytes, which each tick carries
  MissedTicks missed = MissedTicks::kDeliverLatest;
  // A tick that is not confirmed within this time is sent again. It also bounds the handler's asks.
  Duration timeout = kTickTimeoutDefault;
  // A tick that its receiver refuses for this long is parked, and later ticks overtake it
  // (docs/operate/parked.md). By default it holds up its schedule.
  Duration park_after = Duration::max();
};

struct ScheduleInfo {
  GrainId receiver;
  std::string name;
  When when;
  ScheduleOptions options;
  WallTime next;  // the oldest tick that is not confirmed
  bool paused = false;
  Status last_error;  // why that tick has failed, if it has
};

// Runs schedules in a System that is no node of a cluster. They last as long as its state store.
// Stored ticks are sent at once, so host their receivers first. Never suspends.
//   ALREADY_EXISTS  Schedules are hosted already.
//   UNAVAILABLE     The system is stopping.
Status HostSchedules(System& system);

// Returns the entry of ClusterNodeOptions::kinds that lets a node run schedules once it has joined.
// One such node is enough; all nodes and clients can use it.
std::function<Status(System&)> SchedulesKind();

// Creates or replaces a schedule. The name is 1 to 200 bytes of any value.
//
// If the schedule exists with the same When, it keeps its next tick, so every node may set it at its
// start. Only When::After() begins anew with each call. Another When drops the ticks that are not
// confirmed yet, and so does After(). Only the tick whose own handler makes the call stays, and the new
// schedule waits until it is confirmed. A paused schedule stays paused.
// A single tick ends its schedule when it is confirmed.
//   RESOURCE_EXHAUSTED  The receiver's shard has kSchedulesPerShardMax schedules.
Status SetSchedule(const Ref<ScheduledApi>& receiver, std::string_view name, const When& when,
                   const ScheduleOptions& options = {});

// Deletes a schedule; OK as well if there is none. A tick that is under way may still arrive.
Status CancelSchedule(const Ref<ScheduledApi>& receiver, std::string_view name);

// Stop and continue the ticks. A tick that is under way may still arrive. A repeating schedule continues
// with its first tick after the pause; with kDeliverAll, those that it owed before the pause come first.
// A single tick that is overdue is sent at once. Idempotent.
//   NOT_FOUND  There is no such schedule.
Status PauseSchedule(const Ref<ScheduledApi>& receiver, std::string_view name);
Status ResumeSchedule(const Ref<ScheduledApi>& receiver, std::string_view name);

// Returns the schedules of one receiver, ordered by name. Does not activate it.
StatusOr<std::vector<ScheduleInfo>> ListSchedules(const Ref<ScheduledApi>& receiver);

// Calls `visit` for the schedules of all receivers, in no order, until it returns false. `visit` runs
// in the caller, and may change schedules. One that is set or cancelled meanwhile may be left out.
// With datacenters it visits those that the caller's datacenter holds.
Status ForEachSchedule(System& system, const std::function<bool(const ScheduleInfo&)>& visit);

}  // namespace quern

#endif  // QUERN_SCHEDULES_H_
