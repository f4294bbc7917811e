#include "outbox/lanes.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/strings/str_cat.h>

#include "delivery/retry.h"
#include "quern/channel/schedule/limits.h"

namespace quern::outbox {
namespace {

constexpr size_t kLaneBytes = 48;  // an upper bound of its numbers and tags in the record
constexpr uint64_t kNumberMax = uint64_t{1} << 62;

size_t BytesOf(const Address& to) {
  return kLaneBytes + to.kind.size() + to.key.size() + to.type.size();
}

// Returns the limit that is exceeded, or "".
std::string Excess(size_t lanes, size_t longest, size_t bytes) {
  if (lanes > kOutboxReceiversMax) return absl::StrCat(kOutboxReceiversMax, " receivers");
  if (longest > kWindowDefault) return absl::StrCat(kWindowDefault, " messages per receiver");
  if (bytes > kDurableWindowBytesMax) return absl::StrCat(kDurableWindowBytesMax, " bytes");
  return "";
}

}  // namespace

// The window is never asked whether it is full, and never gives a message up.
Lanes::Lane::Lane(uint64_t its_id, delivery::Parcel parcel)
    : id(its_id), window({.tries = 0}, std::move(parcel)) {}

Status Lanes::Load(LanesRecord record) {
  if (record.last > kNumberMax) return absl::DataLossError("the outbox has too high a number");
  stream_ = record.stream;
  last_ = record.last;
  for (auto& [to, parcel] : record.lanes) {
    if (parcel.messages.empty() || parcel.first == 0 || parcel.first > last_ ||
        parcel.messages.size() - 1 > last_ - parcel.first || lanes_.contains(to)) {
      return absl::DataLossError("the messages for " + to.receiver().ToString() + " are malformed");
    }
    lanes_.try_emplace(std::move(to), ++last_lane_, std::move(parcel)).first->second.stored = true;
  }
  return absl::OkStatus();
}

Status Lanes::Fits(const std::vector<Outgoing>& messages) const {
  std::map<Address, size_t> counts;
  size_t bytes = 0;
  size_t longest = 0;
  for (const auto& [to, message] : messages) {
    if (message.size() > kDurableMessageBytesMax) {
      return WithReason(absl::InvalidArgumentError(absl::StrCat(
                            "the message ", to.type, " has ", message.size(),
                            " bytes, and at most ", kDurableMessageBytesMax, " are allowed")),
                        Reason::kMessageTooLarge);
    }
    const size_t count = ++counts[to];
    longest = std::max(longest, count);
    bytes += message.size() + kWindowEntryBytes + (count == 1 ? BytesOf(to) : 0);
  }
  if (const std::string limit = Excess(counts.size(), longest, bytes); !limit.empty()) {
    return absl::InvalidArgumentError("the messages of one save exceed the limit of " + limit);
  }
  size_t lanes = lanes_.size() + counts.size();
  for (const auto& [to, count] : counts) {
    const auto lane = lanes_.find(to);
    if (lane == lanes_.end()) continue;
    --lanes;
    bytes -= BytesOf(to);
    longest = std::max(longest, count + lane->second.window.stats().unconfirmed);
  }
  const OutboxStats held = stats();
  const std::string limit = Excess(lanes, longest, bytes + held.bytes);
  if (limit.empty()) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the outbox is full at its limit of ", limit, ": ",
      held.last_error.ok() ? "its receivers have not confirmed yet" : held.last_error.ToString()));
}

// All lanes of a type share a stream, so that a receiver keeps one mark for this grain. A new lane
// begins above all earlier numbers; the clock makes that true even after the store has lost writes.
void Lanes::Push(std::vector<Outgoing> messages, WallTime now) {
  const int64_t clock =
      std::chrono::floor<std::chrono::microseconds>(now.time_since_epoch()).count();
  const uint64_t first = std::max(last_, static_cast<uint64_t>(std::max<int64_t>(clock, 0))) + 1;
  for (auto& [to, message] : messages) {
    auto lane = lanes_.find(to);
    if (lane == lanes_.end()) {
      const uint64_t stream = StableHash(GrainId("quern.outbox", to.type), stream_);
      lane = lanes_.try_emplace(std::move(to), ++last_lane_, delivery::Parcel{stream, first}).first;
    }
    last_ = std::max(last_, lane->second.window.Push(std::move(message)));
  }
}

LanesRecord Lanes::BeginWrite() {
  LanesRecord record{stream_, last_};
  for (auto& [to, lane] : lanes_) {
    record.lanes.push_back({to, lane.window.Record()});
    lane.in_write = lane.window.last();
  }
  outdated_ = false;
  trim_at_ = kNever;
  return record;
}

void Lanes::OnWritten() {
  for (auto& [to, lane] : lanes_) {
    if (!lane.in_write.has_value()) continue;
    lane.window.Release(*lane.in_write);
    lane.in_write.reset();
    lane.stored = true;
  }
}

std::vector<Lanes::Send> Lanes::Next(Time now) {
  std::vector<Send> sends;
  for (auto& [to, lane] : lanes_) {
    if (!lane.stored) continue;
    auto parcel = lane.window.Next(now);
    if (!parcel) continue;
    sends.push_back({to, lane.id, *std::move(parcel)});
    lane.slow_at = TimeAfter(now, kStalledWarningAfter);
  }
  return sends;
}

std::vector<Address> Lanes::TakeSlow(Time now) {
  std::vector<Address> slow;
  for (auto& [to, lane] : lanes_) {
    if (now < lane.slow_at) continue;
    lane.slow_at = kNever;
    lane.slow = true;
    slow.push_back(to);
  }
  return slow;
}

Lanes::Event Lanes::OnAnswer(const Address& to, uint64_t lane_id,
                             const StatusOr<Confirmation>& answer, Time now) {
  const auto found = lanes_.find(to);
  if (found == lanes_.end() || found->second.id != lane_id) return Event::kNone;
  Lane& lane = found->second;
  lane.slow_at = kNever;
  lane.slow = false;
  const delivery::SendWindow::Outcome outcome = lane.window.OnAnswer(answer, now);
  if (outcome.superseded) {
    delivery::Parcel parcel = lane.window.Record();
    stream_ = StableHash(GrainId("quern.outbox", std::to_string(answer->mark)), stream_);
    parcel.stream = StableHash(GrainId("quern.outbox", to.type), stream_);
    lanes_.erase(found);
    lanes_.try_emplace(to, ++last_lane_, std::move(parcel));
    Outdate(TimeAfter(now, kOutboxTrimDelay));
    return Event::kRenumbered;
  }
  if (outcome.confirmed != 0) Outdate(TimeAfter(now, kOutboxTrimDelay));
  if (lane.window.empty()) {
    lanes_.erase(found);
    return Event::kNone;
  }
  const bool stalled = lane.window.stalled_for(now) >= kStalledWarningAfter;
  return !std::exchange(lane.stalled, stalled) && stalled ? Event::kStalled : Event::kNone;
}

size_t Lanes::Discard(const GrainId& receiver, Time now) {
  size_t count = 0;
  std::erase_if(lanes_, [&](const auto& lane) {
    if (lane.first.receiver() != receiver) return false;
    count += lane.second.window.stats().unconfirmed;
    return true;
  });
  if (count != 0) Outdate(now);
  return count;
}

bool Lanes::TakeTrim(Time now) {
  if (now < trim_at_) return false;
  trim_at_ = kNever;
  return true;
}

Time Lanes::NextEvent() const {
  Time next = trim_at_;
  for (const auto& [to, lane] : lanes_) {
    if (lane.stored) next = std::min({next, lane.window.due(), lane.slow_at});
  }
  return next;
}

OutboxStats Lanes::stats() const {
  OutboxStats all;
  for (const auto& [to, lane] : lanes_) {
    ProducerStats one = lane.window.stats();
    if (lane.slow) one.last_error = absl::DeadlineExceededError("it has not answered yet");
    all.unconfirmed += one.unconfirmed;
    all.bytes += BytesOf(to) + one.unconfirmed_bytes + one.unconfirmed * kWindowEntryBytes;
    if (all.last_error.ok() && !one.last_error.ok()) {
      all.last_error = delivery::Prefixed("send to " + to.receiver().ToString(), one.last_error);
    }
  }
  return all;
}

void Lanes::Outdate(Time trim_at) {
  outdated_ = true;
  trim_at_ = std::min(trim_at_, trim_at);
}

}  // namespace quern::outbox
