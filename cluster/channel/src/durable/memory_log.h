// One log of a MemoryDurableStore, with the positions of its subscribers. The methods are those of
// DurableStore.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_DURABLE_MEMORY_LOG_H_
#define QUERN_CHANNEL_SRC_DURABLE_MEMORY_LOG_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "durable/recent_ids.h"
#include "quern/channel/durable_store.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_name.h"

namespace quern::durable {

class MemoryLog {
 public:
  MemoryLog(const LogSpec& spec, const Clock& clock)
      : clock_(clock),
        spec_(spec),
        ids_(std::min(spec.retention, durable_limits::kDuplicateWindow)) {}

  // `log` is the caller's, which says for how long names are protected.
  StatusOr<DurableWrite> Append(const LogSpec& log, DurableRecord record) {
    if (const auto first = ids_.Find(record.id, clock_.Now())) return *first;
    if (records_.size() >= spec_.records_max) {
      const StoreListing listing = List({log, clock_.WallNow() - log.protect_names_for});
      const LogPosition* const slowest = SlowestProtected(listing, log, clock_.WallNow());
      if (records_.size() >= spec_.records_max && slowest != nullptr && slowest->unread <= first_) {
        return Explain(HeldBy(slowest->subscriber), "durable log", log.name);
      }
    }
    const uint64_t sequence = end();
    ids_.Add(record.id, sequence, clock_.Now());
    records_.push_back(
        {.record = std::move(record), .sequence = sequence, .stored_at = clock_.WallNow()});
    Expire();
    return DurableWrite{.sequence = sequence};
  }

  LogBatch Read(const LogQuery& query) {
    Expire();
    const uint64_t from = std::max<uint64_t>(query.from, 1);
    LogBatch batch{.records = {}, .next = std::max(from, first_)};
    batch.expired = batch.next - from;
    for (; batch.next < end() && batch.records.size() < query.count; ++batch.next) {
      const StoredRecord& stored = records_[batch.next - first_];
      if (TopicMatches(query.pattern, stored.record.topic)) batch.records.push_back(stored);
    }
    return batch;
  }

  uint64_t Seek(WallTime time) {
    Expire();
    const auto found = std::ranges::find_if(
        records_, [time](const StoredRecord& stored) { return stored.stored_at >= time; });
    return found == records_.end() ? end() : found->sequence;
  }

  void SaveSubscriber(const LogPosition& position) {
    LogPosition& saved = positions_[position.subscriber] = position;
    saved.saved_at = clock_.WallNow();
    saved.unread = saved.next;
  }

  uint64_t LoadPosition(const std::string& subscriber) const {
    const auto found = positions_.find(subscriber);
    return found == positions_.end() ? 0 : found->second.next;
  }

  StoreListing List(const ListQuery& query) {
    Expire();
    StoreListing listing{.first = first_, .end = end(), .records_max = spec_.records_max};
    for (auto& [name, position] : positions_) {
      if (NeedsUnread(query, listing, position)) {
        const LogBatch match =
            Read({.pattern = position.pattern, .from = position.unread, .count = 1});
        position.unread = match.next - match.records.size();
      }
      listing.positions.push_back(position);
    }
    return listing;
  }

 private:
  uint64_t end() const { return first_ + records_.size(); }

  bool IsOldestUnread() const {
    return std::ranges::any_of(positions_, [this](const auto& entry) {
      const LogPosition& position = entry.second;
      return position.next <= first_ && IsProtected(position, spec_, clock_.WallNow()) &&
             TopicMatches(position.pattern, records_.front().record.topic);
    });
  }

  void Expire() {
    while (
        !records_.empty() &&
        (records_.size() > spec_.records_max ||
         (clock_.WallNow() - records_.front().stored_at >= spec_.retention && !IsOldestUnread()))) {
      records_.pop_front();
      ++first_;
    }
  }

  const Clock& clock_;
  const LogSpec spec_;
  RecentIds ids_;
  std::deque<StoredRecord> records_;
  uint64_t first_ = 1;  // the sequence of records_.front()
  std::map<std::string, LogPosition> positions_;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_MEMORY_LOG_H_
