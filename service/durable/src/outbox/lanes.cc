#include "outbox/lanes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <absl/strings/str_cat.h>

#include "delivery/retry.h"
#include "delivery/tickets.h"
#include "quern/schedule/limits.h"

namespace quern::outbox {
namespace {

constexpr size_t kLaneBytes = 48;          // an upper bound of its numbers and tags in the record
constexpr size_t kStreamChangeBytes = 32;  // the same for a StreamChange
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

// Returns the messages of a lane with one parcel per stream, or no parcel if the record is malformed.
std::vector<delivery::Parcel> SplitByStream(LaneRecord record, uint64_t last) {
  std::vector<std::string>& messages = record.unconfirmed.messages;
  std::vector<StreamChange>& starts = record.changes;
  starts.insert(starts.begin(), {0, record.unconfirmed.stream, record.unconfirmed.first});
  std::vector<delivery::Parcel> parcels;
  for (size_t i = 0; i < starts.size(); ++i) {
    const auto [begin, stream, first] = starts[i];
    const size_t end = i + 1 < starts.size() ? starts[i + 1].index : messages.size();
    if (end <= begin || end > messages.size()) return {};
    if (first == 0 || first > last || end - begin - 1 > last - first) return {};
    parcels.push_back({stream, first});
    for (size_t m = begin; m < end; ++m)
      parcels.back().Add(std::move(messages[m]), record.unconfirmed.SignAt(m));
  }
  parcels.front().parks = record.unconfirmed.parks;
  parcels.front().refused_since = record.unconfirmed.refused_since;
  return parcels;
}

}  // namespace

// The window is never asked whether it is full, and never gives a message up.
Lanes::Lane::Lane(uint64_t its_id, std::vector<delivery::Parcel> parcels, delivery::WallOffset wall)
    : id(its_id),
      window({.tries = 0, .stored = true, .wall = wall}, std::move(parcels.front())),
      later(std::make_move_iterator(parcels.begin() + 1), std::make_move_iterator(parcels.end())) {}

size_t Lanes::Lane::size() const {
  size_t count = window.stats().unconfirmed;
  for (const delivery::Parcel& parcel : later) count += parcel.messages.size();
  return count;
}

void Lanes::Lane::NoteProgress() {
  failing_since = kNever;
  failure_written = loaded = false;
}

Status Lanes::Load(LanesRecord record) {
  if (record.last > kNumberMax || record.inherited.value_or(0) > record.last) {
    return absl::DataLossError("the outbox has too high a number");
  }
  last_ = last_stored_ = record.last;
  if (record.era == era_) {
    stream_ = record.stream;
    inherited_ = record.inherited;
  } else {
    // The stream stays random. One that is derived from the record would be that of any lost era
    // that has loaded the same copy.
    inherited_ = record.last;
  }
  for (LaneRecord& lane : record.lanes) {
    const Address to = lane.to;
    const std::optional<int64_t> failing_since = lane.failing_since;
    std::vector<delivery::Parcel> parcels = SplitByStream(std::move(lane), last_);
    if (parcels.empty() || lanes_.contains(to)) {
      return absl::DataLossError("the messages for " + to.receiver().ToString() + " are malformed");
    }
    Lane& begun = Begin(to, std::move(parcels));
    begun.stored = begun.loaded = true;
    begun.failure_written = failing_since.has_value();
    if (begun.failure_written) begun.failing_since = wall_.FromStored(*failing_since);
  }
  for (ClosingRecord& closing : record.closings) {
    closings_.Add(++last_lane_, std::move(closing), /*stored=*/true);
  }
  return absl::OkStatus();
}

Status Lanes::Fits(const std::vector<Outgoing>& messages) const {
  std::map<Address, size_t> counts;
  size_t bytes = 0;
  size_t longest = 0;
  for (const auto& [to, message, sign] : messages) {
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
    if (IsInherited(lane->second.newest())) bytes += kStreamChangeBytes;
    longest = std::max(longest, count + lane->second.size());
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
  last_ = std::max(last_, delivery::TicketAt(now));
  const uint64_t first = last_ + 1;
  for (auto& [to, message, sign] : messages) {
    const auto found = lanes_.find(to);
    Lane* known = found != lanes_.end() ? &found->second : nullptr;
    if (known == nullptr) known = &Begin(to, {{StreamOf(to), first}});
    Lane& lane = *known;
    if (IsInherited(lane.newest())) lane.later.push_back({StreamOf(to), first});
    if (lane.later.empty()) {
      last_ = std::max(last_, lane.window.Push(std::move(message), sign));
    } else {
      delivery::Parcel& parcel = lane.later.back();
      last_ = std::max(last_, parcel.first + parcel.messages.size());
      parcel.Add(std::move(message), sign);
    }
  }
}

LanesRecord Lanes::BeginWrite() {
  LanesRecord record{.stream = stream_, .last = last_, .era = era_, .inherited = inherited_};
  ++last_write_;
  for (auto& [to, lane] : lanes_) {
    LaneRecord& written = record.lanes.emplace_back(LaneRecord{to, lane.window.Record()});
    delivery::Parcel& all = written.unconfirmed;
    for (const delivery::Parcel& parcel : lane.later) {
      written.changes.push_back(
          {static_cast<uint32_t>(all.messages.size()), parcel.stream, parcel.first});
      for (size_t i = 0; i < parcel.messages.size(); ++i)
        all.Add(parcel.messages[i], parcel.SignAt(i));
    }
    lane.failure_written = lane.failing_since != kNever;
    if (lane.failure_written) written.failing_since = wall_.ToStored(lane.failing_since);
    lane.in_write.push_back({last_write_, lane.window.last(), lane.window.parks()});
  }
  record.closings = closings_.BeginWrite(last_write_);
  if (record.has_work()) in_write_.push_back({last_write_, last_});
  outdated_ = false;
  trim_at_ = kNever;
  return record;
}

std::optional<Lanes::InWrite> Lanes::TakeWritten(std::vector<InWrite>& writes, uint64_t write) {
  const auto end = std::ranges::upper_bound(writes, write, {}, &InWrite::write);
  if (end == writes.begin()) return std::nullopt;
  const InWrite last = *std::prev(end);
  writes.erase(writes.begin(), end);
  return last;
}

void Lanes::OnWritten(uint64_t write) {
  const std::optional<InWrite> all = TakeWritten(in_write_, write);
  if (!all.has_value()) return;
  last_stored_ = all->last;
  closings_.OnWritten(write);
  for (auto& [to, lane] : lanes_) {
    const std::optional<InWrite> written = TakeWritten(lane.in_write, write);
    if (!written.has_value()) continue;
    lane.window.Release(written->last);
    lane.window.NoteStored(written->parks);
    lane.stored = true;
  }
}

std::vector<Lanes::Send> Lanes::Next(Time now, size_t messages_max) {
  std::vector<Send> sends;
  for (auto& [to, lane] : lanes_) {
    if (!lane.stored) continue;
    auto parcel = lane.window.Next(now, messages_max);
    if (!parcel) continue;
    parcel->ticket = last_stored_;
    parcel->since = parcel->first;
    sends.push_back({to, lane.id, *std::move(parcel), lane.renewed});
    lane.slow_at = TimeAfter(now, kStalledWarningAfter);
  }
  for (const auto& [id, closing] : closings_.Next(now)) {
    sends.push_back(
        {closing.to, id, delivery::CloseOf(closing.stream, closing.ticket), /*urgent=*/true});
  }
  return sends;
}

void Lanes::Extend(Send& send, size_t messages_max) {
  if (!Has(send.to, send.lane)) return;
  send.parcel = lanes_.at(send.to).window.Extend(messages_max);
  send.parcel.ticket = last_stored_;
  send.parcel.since = send.parcel.first;
}

bool Lanes::Has(const Address& to, uint64_t lane) const {
  const auto found = lanes_.find(to);
  return found != lanes_.end() && found->second.id == lane;
}

std::vector<Address> Lanes::TakeSlow(Time now) {
  std::vector<Address> slow;
  for (auto& [to, lane] : lanes_) {
    if (now < lane.slow_at) continue;
    lane.slow_at = kNever;
    lane.slow = true;
    NoteFailure(lane, now - kStalledWarningAfter, now);
    slow.push_back(to);
  }
  return slow;
}

Lanes::Event Lanes::OnAnswer(const Address& to, uint64_t lane_id,
                             const StatusOr<Confirmation>& answer, Time now) {
  if (closings_.OnAnswer(lane_id, answer.ok(), now)) Outdate(TimeAfter(now, kOutboxTrimDelay));
  const auto found = lanes_.find(to);
  if (found == lanes_.end() || found->second.id != lane_id) return Event::kNone;
  Lane& lane = found->second;
  lane.slow_at = kNever;
  lane.slow = false;
  // The write of the new ticket proves that no other activation has closed the stream.
  lane.renewed = delivery::TicketNeeded(answer) != 0;
  if (lane.renewed) {
    last_ = std::max(last_, delivery::TicketNeeded(answer));
    lane.stored = false;
    lane.in_write.clear();
    Outdate(now);
  }
  StatusOr<Confirmation> taken = answer;
  // Only lost saves can have continued an inherited stream, and their messages came after these.
  if (taken.ok() && IsInherited(lane.window.first())) {
    taken->mark = std::min(taken->mark, lane.window.last());
  }
  const uint64_t refused = lane.window.refused();
  const delivery::SendWindow::Outcome outcome = lane.window.OnAnswer(taken, now);
  if (outcome.superseded) {
    stream_ = StableHash(GrainId("quern.outbox", std::to_string(answer->mark)), stream_);
    lane.later.insert(lane.later.begin(), lane.window.Record())->stream = StreamOf(to);
    Begin(to, std::move(lane.later));
    Outdate(TimeAfter(now, kOutboxTrimDelay));
    return Event::kRenumbered;
  }
  if (lane.window.awaits_store() || lane.window.refused() > refused) Outdate(now);
  if (outcome.confirmed != 0) {
    Outdate(TimeAfter(now, trim_delay_));
    lane.NoteProgress();
  } else {
    NoteFailure(lane, now, now);
  }
  if (lane.window.empty()) {
    EndStream(to, lane, now);
    return Event::kNone;
  }
  const bool stalled = lane.HasFailedLong(now);
  return !std::exchange(lane.stalled, stalled) && stalled ? Event::kStalled : Event::kNone;
}

// A short failure costs no write, unless its message has outlasted an activation.
void Lanes::NoteFailure(Lane& lane, Time since, Time now) {
  lane.failing_since = std::min(lane.failing_since, since);
  if (!lane.failure_written && (lane.loaded || lane.HasFailedLong(now))) Outdate(now);
}

bool Lanes::NoteFull(Time now) {
  bool lacks_time = false;
  for (auto& [to, lane] : lanes_) {
    lane.failing_since = std::min(lane.failing_since, now);
    lacks_time |= !lane.failure_written;
  }
  return lacks_time;
}

void Lanes::EndStream(const Address& to, Lane& lane, Time now) {
  if (lane.window.awaits_close()) {
    closings_.Add(++last_lane_, {to, lane.window.stream(), last_}, /*stored=*/false);
    Outdate(TimeAfter(now, kDurableTrimDelay));
  }
  if (lane.later.empty()) {
    lanes_.erase(to);
    return;
  }
  // The next stream waits for a record that begins with it. From the present record, a version
  // without StreamChange would send its messages again under other numbers.
  Begin(to, std::move(lane.later));
  Outdate(now);
}

void Lanes::SetParkAfter(Duration time) {
  park_after_ = time;
  for (auto& [to, lane] : lanes_) lane.window.set_park_after(time);
}

void Lanes::SetSaveWaits(bool waits) {
  if (park_after_ == Duration::max() || std::exchange(hurried_, waits) == waits) return;
  for (auto& [to, lane] : lanes_) lane.window.set_park_after(waits ? Duration() : park_after_);
}

std::vector<Lanes::Park> Lanes::NextToPark(Time now) {
  std::vector<Park> parks;
  for (auto& [to, lane] : lanes_) {
    auto message = lane.window.NextToPark(now);
    if (message) parks.push_back({to, lane.id, *std::move(message)});
  }
  return parks;
}

// The record is written at once, because the next activation would park the message again.
void Lanes::OnParked(const Address& to, uint64_t lane_id, const Status& parked, Time now) {
  const auto found = lanes_.find(to);
  if (found == lanes_.end() || found->second.id != lane_id) return;
  Lane& lane = found->second;
  if (!lane.window.OnParked(parked, now)) {
    // A lane that waits for the store gets no answers, which would report it.
    lane.stalled |= absl::IsDeadlineExceeded(parked);
    if (lane.window.awaits_store()) Outdate(now);
    return;
  }
  lane.stalled = false;
  lane.NoteProgress();
  Outdate(now);
  if (lane.window.empty()) EndStream(to, lane, now);
}

size_t Lanes::Discard(const GrainId& receiver, Time now) {
  size_t count = 0;
  std::erase_if(lanes_, [&](const auto& lane) {
    if (lane.first.receiver() != receiver) return false;
    count += lane.second.size();
    return true;
  });
  if (count != 0) Outdate(now);
  return count;
}

bool Lanes::TakeTrim(Time now) {
  if (now < trim_at_) return false;
  trim_at_ = kNever;
  has_trimmed_ = true;
  return true;
}

Time Lanes::NextEvent() const {
  Time next = std::min(trim_at_, closings_.NextEvent());
  for (const auto& [to, lane] : lanes_) {
    if (lane.stored) next = std::min({next, lane.window.due(), lane.slow_at});
  }
  return next;
}

bool Lanes::awaits_write() const {
  return std::ranges::any_of(lanes_, [](const auto& lane) {
    return !lane.second.stored || lane.second.window.awaits_store();
  });
}

bool Lanes::stalled(Time now) const {
  return std::ranges::any_of(lanes_, [now](const auto& lane) {
    return lane.second.stalled || lane.second.HasFailedLong(now);
  });
}

OutboxStats Lanes::stats() const {
  OutboxStats all;
  for (const auto& [to, lane] : lanes_) {
    ProducerStats one = lane.window.stats();
    if (lane.slow) one.last_error = absl::DeadlineExceededError("it has not answered yet");
    all.unconfirmed += lane.size();
    all.bytes += BytesOf(to) + one.unconfirmed_bytes + lane.size() * kWindowEntryBytes;
    for (const delivery::Parcel& parcel : lane.later) {
      all.bytes += kStreamChangeBytes;
      for (const std::string& message : parcel.messages) all.bytes += message.size();
    }
    if (all.last_error.ok() && !one.last_error.ok()) {
      all.last_error = delivery::Prefixed("send to " + to.receiver().ToString(), one.last_error);
    }
  }
  return all;
}

uint64_t Lanes::StreamOf(const Address& to) const {
  return StableHash(GrainId("quern.outbox", to.type), stream_);
}

Lanes::Lane& Lanes::Begin(const Address& to, std::vector<delivery::Parcel> parcels) {
  lanes_.erase(to);
  closings_.Remove(to, parcels.front().stream);
  Lane& lane = lanes_.try_emplace(to, ++last_lane_, std::move(parcels), wall_).first->second;
  lane.window.set_park_after(hurried_ ? Duration() : park_after_);
  return lane;
}

void Lanes::Outdate(Time trim_at) {
  outdated_ = true;
  trim_at_ = std::min(trim_at_, trim_at);
}

}  // namespace quern::outbox
