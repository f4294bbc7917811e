#include "release/queue_check.h"

#include <chrono>
#include <optional>
#include <utility>

#include "quern/channel/internal/value_type.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::internal {
namespace {

constexpr Duration kQueueCheckTimeout = std::chrono::minutes(1);
constexpr size_t kQueueCausesMax = 20;
constexpr char kLogOfNodes[] = "topics";  // the default of Topics::SetDurableStore()

// Returns nothing if no type has the name. Several may share it, as all integers do.
std::optional<Status> TryUsedTypes(const DurableRecord& record) {
  if (Status fit = MessageType::Check(record.type, record.bytes); absl::IsDataLoss(fit)) return fit;
  std::optional<Status> read;
  for (const auto* type = channel::UsedType::first; type != nullptr; type = type->next) {
    if (type->wire_name() != record.type) continue;
    const auto thrown = ThrownBy([&] { read = type->try_decode(record.bytes); });
    if (thrown.has_value()) read = absl::UnknownError("its Codec has thrown: " + *thrown);
    read->Update(CheckSign(record.sign, type->sign, record.bytes));
    if (read->ok()) break;
  }
  return read;
}

StatusOr<std::vector<StoredRecord>> PeekInto(DurableStore& store, const PeekQuery& query) {
  return BlockFor<std::vector<StoredRecord>>(
      kQueueCheckTimeout, [&](auto done) { store.Peek(query, kQueueCheckTimeout, done); });
}

StatusOr<StoreListing> ListingOf(DurableStore& store, const ListQuery& query) {
  return BlockFor<StoreListing>(kQueueCheckTimeout,
                                [&](auto done) { store.List(query, kQueueCheckTimeout, done); });
}

// Senders may add records faster than this reads them, so it ends after `count_max`.
Status CheckRecords(DurableStore& store, System& system, PeekQuery query, uint64_t count_max,
                    CheckedQueue& checked) {
  while (checked.count < count_max) {
    const StatusOr<std::vector<StoredRecord>> batch = PeekInto(store, query);
    if (!batch.ok() || batch->empty()) return batch.status();
    for (const StoredRecord& stored : *batch) {
      ++checked.count;
      std::optional<Status> read;
      DecodeFor(system, [&] { read = TryUsedTypes(stored.record); });
      if (!read.has_value()) checked.unknown_types.insert(stored.record.type);
      if (read.value_or(Status()).ok()) continue;
      const std::string why(read->message());
      const bool has_room =
          checked.refused.size() < kQueueCausesMax || checked.refused.contains(why);
      ++checked.refused[has_room ? why : "other causes"];
    }
    query.from = batch->back().sequence + 1;
  }
  return absl::OkStatus();
}

}  // namespace

StatusOr<std::vector<CheckedQueue>> CheckQueues(DurableStore& store, System& system) {
  const StatusOr<StoreListing> queues = ListingOf(store, {.log = {}, .queues = true});
  if (!queues.ok()) return queues.status();
  // A listing would create a log that is missing.
  const auto any = PeekInto(store, {.name = kLogOfNodes, .pattern = ">", .count = 1});
  if (!any.ok()) return any.status();
  const StatusOr<StoreListing> log =
      any->empty()
          ? StoreListing()
          : ListingOf(store,
                      {.log = {kLogOfNodes}, .saved_after = WallTime::max(), .only_reads = true});
  if (!log.ok()) return log.status();
  std::vector<CheckedQueue> all;
  Status read;
  for (const ListedQueue& queue : queues->queues) {
    if (!read.ok()) break;
    read = CheckRecords(store, system, {queue.name}, queue.depth.jobs,
                        all.emplace_back(CheckedQueue{"the queue " + queue.name}));
  }
  for (const LogPosition& place : log->positions) {
    if (!read.ok() || place.pattern.empty() || place.next == 0 || place.next >= log->end) continue;
    read =
        CheckRecords(store, system, {kLogOfNodes, place.pattern, place.next}, log->end - place.next,
                     all.emplace_back(CheckedQueue{"the subscription " + place.subscriber}));
  }
  if (!read.ok()) return read;
  std::erase_if(all, [](const CheckedQueue& checked) { return checked.count == 0; });
  return all;
}

}  // namespace quern::internal
