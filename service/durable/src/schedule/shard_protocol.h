// The messages of the grains that hold the schedules. The fields are numbered by their order, so new
// ones go to the end.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_SHARD_PROTOCOL_H_
#define QUERN_DURABLE_SRC_SCHEDULE_SHARD_PROTOCOL_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/reminders.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/system.h"
#include "schedule/records.h"

namespace quern::schedule {

inline constexpr size_t kRowsPerAnswer = 128;
inline constexpr size_t kWakingShard = 0;  // it reads the wake-ups of the stores
inline constexpr Duration kImportCheckEvery = std::chrono::seconds(30);

struct SetRequest {
  ScheduleId id = {};
  Definition definition = {};
  std::optional<RunningTick> by = {};  // if the handler of a tick of this schedule sets it
  std::optional<uint64_t> call =
      {};  // identifies a delay, so that a repeated request does not begin it anew
};
struct CancelRequest {
  ScheduleId id = {};
  std::optional<bool> is_reminder = {};  // the receiver has committed it with its state
};
struct PauseRequest {
  ScheduleId id = {};
  bool paused = false;
};
struct ListRequest {
  ScheduleId after = {};
  bool same_receiver = false;
  std::string home = {};  // lists the shard of this home that has the same number
  // Lets a shard with cold pages list by pages, from this one on, in place of `after`.
  std::optional<uint32_t> page = {};
};
struct ListedEntry {
  Entry entry = {};
  int32_t error_code = 0;  // an absl::StatusCode
  std::string error = {};
};
struct Listing {
  std::vector<ListedEntry> rows = {};      // fewer than kRowsPerAnswer at the end
  std::vector<std::string> homes = {};     // that the datacenter holds; without `same_receiver`
  std::optional<uint32_t> next_page = {};  // if it lists by pages; only 0 is the end then
};
// Hands schedules over to the shard of their home.
struct AdoptRequest {
  Page page = {};
};
// The kinds of which a datacenter's shard holds strays (lookout.h), or the shard of a home any schedules.
struct Report {
  std::vector<std::string> kinds = {};
  uint64_t activation = 0;  // a random number
  uint64_t version = 0;     // orders the reports of one activation
};
// Asks whether a shard holds schedules of a receiver. Without a receiver, it only exchanges the reports.
struct LookRequest {
  std::string from = {};  // a datacenter
  ScheduleId receiver = {};
  std::optional<Report> report = {};
};
struct Looked {
  bool holds = false;
  std::optional<Report> report = {};
  bool is_older = false;   // its datacenter has shards of an older version
  bool has_homes = false;  // it knows that homes hold schedules
};
// Makes a shard do all work that is due.
struct Poll {
  std::optional<int64_t> clock = {};  // the sender's wall time, if it is about to store wake-ups
};
using PolledApi = Protocol<void(Poll)>;

struct ShardApi : Protocol<void(SetRequest), void(CancelRequest), void(PauseRequest),
                           Listing(ListRequest), void(Poll), void(AdoptRequest),
                           void(internal::RepeatReminder), Looked(LookRequest)> {
  static constexpr std::string_view kKind = kShardKind;
};

static_assert(internal::RepeatReminderApi::kKind == kShardKind);

// Returns the request of a change that does not cancel.
inline StatusOr<SetRequest> RequestOf(const GrainId& grain,
                                      const internal::ReminderChange& change) {
  SetRequest request;
  if (Status read = DerivedCodec<SetRequest>::Decode(change.request, &request); !read.ok())
    return read;
  request.id = {grain.kind, grain.key, change.name};
  return request;
}

inline Ref<ShardApi> ShardAt(System& system, size_t number) {
  return system.Grain<ShardApi>(std::to_string(number));
}

inline Ref<ShardApi> HomeShardAt(System& system, std::string_view home, std::string_view number) {
  return system.Grain<ShardApi>(internal::HomeShardKey(home, number), internal::kHomeShardKind);
}

// The seed differs from that of DueQueue's receivers, and must never change.
inline size_t ShardNumberOf(const GrainId& receiver) {
  return StableHash(receiver, /*seed=*/1) % kScheduleShards;
}

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_SHARD_PROTOCOL_H_
