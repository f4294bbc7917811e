#include "outbox/closings.h"

#include <algorithm>

#include "delivery/retry.h"
#include "quern/schedule/limits.h"

namespace quern::outbox {
namespace {

// These take about an hour. A receiver that is gone for good must not keep its senders active.
constexpr uint64_t kCloseTriesMax = 2000;

}  // namespace

void Closings::Add(uint64_t id, ClosingRecord record, bool stored) {
  if (by_id_.size() >= kOutboxReceiversMax) return;
  by_id_[id] = {std::move(record), stored ? Step::kStored : Step::kNew};
}

void Closings::Remove(const Address& to, uint64_t stream) {
  std::erase_if(by_id_, [&](const auto& entry) {
    return entry.second.record.stream == stream && entry.second.record.to == to;
  });
}

std::vector<ClosingRecord> Closings::BeginWrite(uint64_t write) {
  std::vector<ClosingRecord> records;
  for (auto& [id, closing] : by_id_) {
    records.push_back(closing.record);
    if (closing.step != Step::kNew) continue;
    closing.step = Step::kInWrite;
    closing.write = write;
  }
  return records;
}

void Closings::OnWritten(uint64_t write) {
  for (auto& [id, closing] : by_id_) {
    if (closing.step == Step::kInWrite && closing.write <= write) closing.step = Step::kStored;
  }
}

std::vector<std::pair<uint64_t, ClosingRecord>> Closings::Next(Time now) {
  std::vector<std::pair<uint64_t, ClosingRecord>> due;
  for (auto& [id, closing] : by_id_) {
    if (closing.step != Step::kStored || now < closing.due) continue;
    closing.step = Step::kAsked;
    due.emplace_back(id, closing.record);
  }
  return due;
}

Time Closings::NextEvent() const {
  Time next = kNever;
  for (const auto& [id, closing] : by_id_) {
    if (closing.step == Step::kStored) next = std::min(next, closing.due);
  }
  return next;
}

bool Closings::OnAnswer(uint64_t id, bool arrived, Time now) {
  const auto found = by_id_.find(id);
  if (found == by_id_.end()) return false;
  Closing& closing = found->second;
  if (arrived || ++closing.failures >= kCloseTriesMax) {
    by_id_.erase(found);
    return true;
  }
  closing.step = Step::kStored;
  closing.due = TimeAfter(now, delivery::PauseAfter(closing.failures, closing.record.stream));
  return false;
}

}  // namespace quern::outbox
