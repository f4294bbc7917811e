#include "outbox/lane_rows.h"

#include <algorithm>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/codec.h"

namespace quern::outbox {

// The keys of the rows are "lID" for this struct, "mlID.ROW" for one of its messages, and "cID" for a
// ClosingRecord.
struct LaneRow {
  LaneRecord lane = {};  // without its messages
  uint64_t first_row = 0;
  uint64_t count = 0;
};

namespace {

constexpr size_t kBacklogInRecordBytesMax = 1024;
constexpr size_t kBacklogEntryBytes = 64;  // about those of an address and its numbers

std::string KeyOfMessage(const std::string& lane, uint64_t row) {
  return absl::StrCat("m", lane, ".", row);
}

}  // namespace

std::vector<LaneRows::MessageId> LaneRows::IdsOf(const LaneRecord& lane) {
  std::vector<MessageId> ids;
  MessageId next{lane.unconfirmed.stream, lane.unconfirmed.first};
  auto change = lane.changes.begin();
  for (size_t i = 0; i < lane.unconfirmed.messages.size(); ++i, ++next.second) {
    for (; change != lane.changes.end() && change->index == i; ++change) {
      next = {change->stream, change->first};
    }
    ids.push_back(next);
  }
  return ids;
}

Status LaneRows::Load(std::vector<internal::StoredRow> rows, LanesRecord& record) {
  const auto malformed = [] { return absl::DataLossError("its rows are malformed"); };
  written_ = written_twice_ = record.last;
  std::map<std::string, std::string> bodies;
  for (internal::StoredRow& row : rows) {
    if (row.key.starts_with('m')) bodies[row.key] = *std::exchange(row.data, std::nullopt);
  }
  for (const internal::StoredRow& row : rows) {
    if (!row.data.has_value()) continue;
    uint64_t id = 0;
    if (row.key.empty() || !absl::SimpleAtoi(row.key.substr(1), &id)) return malformed();
    last_id_ = std::max(last_id_, id);
    if (row.key.starts_with('c')) {
      Status read = DerivedCodec<ClosingRecord>::Decode(*row.data, &record.closings.emplace_back());
      if (!read.ok() || !closings_.emplace(*row.data, row.key).second) return malformed();
      continue;
    }
    LaneRow head;
    const Status read = DerivedCodec<LaneRow>::Decode(*row.data, &head);
    if (!read.ok() || !head.lane.unconfirmed.messages.empty()) return malformed();
    for (uint64_t i = 0; i < head.count; ++i) {
      auto body = bodies.extract(KeyOfMessage(row.key, head.first_row + i));
      if (!body) return malformed();
      head.lane.unconfirmed.messages.push_back(std::move(body.mapped()));
    }
    lanes_[head.lane.to] = {row.key, *row.data, head.first_row, IdsOf(head.lane)};
    record.lanes.push_back(std::move(head.lane));
  }
  return bodies.empty() ? absl::OkStatus() : malformed();
}

size_t LaneRows::messages() const {
  size_t count = 0;
  for (const auto& [to, lane] : lanes_) count += lane.messages.size();
  return count;
}

size_t LaneRows::BacklogBytes(const LanesRecord& record) const {
  size_t bytes = (record.closings.size() - std::min(record.closings.size(), closings_.size())) *
                 kBacklogEntryBytes;
  for (const LaneRecord& lane : record.lanes) {
    if (lane.unconfirmed.first > written_twice_ || lanes_.contains(lane.to)) continue;
    bytes += kBacklogEntryBytes;
    for (const std::string& message : lane.unconfirmed.messages) bytes += message.size() + 2;
  }
  return bytes;
}

std::vector<LaneRows::Change> LaneRows::Take(LanesRecord& record, bool may_grow) {
  std::vector<Change> changes;
  const bool grows = may_grow && BacklogBytes(record) > kBacklogInRecordBytesMax;
  if (grows || !lanes_.empty()) TakeLanes(record.lanes, grows, changes);
  if (grows || !closings_.empty()) TakeClosings(record.closings, grows, changes);
  written_twice_ = std::exchange(written_, record.last);
  return changes;
}

void LaneRows::TakeLanes(std::vector<LaneRecord>& lanes, bool grows, std::vector<Change>& changes) {
  std::map<Address, InRows> ended = std::exchange(lanes_, {});
  for (LaneRecord& lane : std::exchange(lanes, {})) {
    if (auto stored = ended.extract(lane.to)) {
      TakeLane(std::move(lane), stored.mapped(), changes);
      lanes_.insert(lanes_.end(), std::move(stored));
    } else if (grows && lane.unconfirmed.first <= written_twice_) {
      InRows& added = lanes_[lane.to] = {absl::StrCat("l", ++last_id_)};
      TakeLane(std::move(lane), added, changes);
    } else {
      lanes.push_back(std::move(lane));
    }
  }
  for (const auto& [to, stored] : ended) {
    changes.push_back({stored.key});
    for (size_t i = 0; i < stored.messages.size(); ++i) {
      changes.push_back({KeyOfMessage(stored.key, stored.first_row + i)});
    }
  }
}

// A lane loses messages at its front, and gains them at its end. After any other change all are replaced.
void LaneRows::TakeLane(LaneRecord lane, InRows& stored, std::vector<Change>& changes) {
  std::vector<MessageId> ids = IdsOf(lane);
  const auto end = stored.messages.end();
  const auto first = ids.empty() ? end : std::ranges::find(stored.messages, ids.front());
  const bool continues = std::mismatch(first, end, ids.begin(), ids.end()).first == end;
  const size_t kept = continues ? static_cast<size_t>(end - first) : 0;
  for (size_t i = kept; i < stored.messages.size(); ++i) {
    changes.push_back({KeyOfMessage(stored.key, stored.first_row++)});
  }
  std::vector<std::string> bodies = std::exchange(lane.unconfirmed.messages, {});
  for (size_t i = kept; i < bodies.size(); ++i) {
    changes.push_back(
        {KeyOfMessage(stored.key, stored.first_row + i), std::move(bodies[i]), /*is_new=*/true});
  }
  stored.messages = std::move(ids);
  std::string data;
  DerivedCodec<LaneRow>::Encode({std::move(lane), stored.first_row, bodies.size()}, &data);
  if (data == stored.data) return;
  changes.push_back({stored.key, data, /*is_new=*/stored.data.empty()});
  stored.data = std::move(data);
}

void LaneRows::TakeClosings(std::vector<ClosingRecord>& closings, bool grows,
                            std::vector<Change>& changes) {
  std::map<std::string, std::string> ended = std::exchange(closings_, {});
  std::erase_if(closings, [&](const ClosingRecord& closing) {
    std::string data;
    DerivedCodec<ClosingRecord>::Encode(closing, &data);
    closings_.insert(ended.extract(data));
    if (closings_.contains(data)) return true;
    if (!grows) return false;
    const std::string& key = closings_[data] = absl::StrCat("c", ++last_id_);
    changes.push_back({key, std::move(data), /*is_new=*/true});
    return true;
  });
  for (const auto& [data, key] : ended) changes.push_back({key});
}

}  // namespace quern::outbox
