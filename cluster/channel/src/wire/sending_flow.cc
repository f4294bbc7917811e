#include "wire/sending_flow.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "quern/channel/wire_limits.h"
#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::channel {
namespace {

constexpr size_t kValueHeadBytes = 24;           // at most, in the lists of a frame
constexpr int64_t kClockDriftDivisor = 1000;     // two clocks drift apart by less than 1 in this
constexpr int64_t kStampMax = int64_t{1} << 60;  // so that sums of stamps cannot overflow
constexpr support::Backoff kProbeBackoff(limits::kProbePauseMin, limits::kProbePauseMax);

uint64_t SequenceOf(const Shipment& shipment) { return shipment.value.sequence; }

}  // namespace

void ExpireQueued(Outcomes& outcomes, Shipment& shipment, bool has_receivers) {
  outcomes.Fail(shipment, SendOutcome::kExpired, nullptr,
                has_receivers
                    ? absl::ResourceExhaustedError("no receiver had room before the deadline")
                    : absl::UnavailableError("no receiver could be reached before the deadline"));
}

SendingFlow::SendingFlow(const Parts& parts, Listing receiver, uint64_t number, Time now)
    : parts_(parts),
      receiver_(std::move(receiver)),
      number_(number),
      highest_(parts.outcomes.departed()),
      heard_at_(now),
      probe_at_(now) {}

// ---- Choosing a receiver

Credit SendingFlow::spare() const {
  if (phase_ != Phase::kOpen || doubted_ || !listed_) return {};
  Credit spare = credit_;
  spare.Spend(done_ + sent_.size() - accepted_ + queue_.size(), unaccepted_bytes_ + queue_bytes_);
  return spare;
}

bool SendingFlow::HasCreditFor(const Shipment& shipment) const {
  const Credit credit = spare();
  return credit.slots > 0 && credit.bytes >= shipment.bytes().size();
}

bool SendingFlow::Fits(size_t bytes) const {
  return phase_ == Phase::kOpen && !doubted_ && done_ + sent_.size() - accepted_ < credit_.slots &&
         unaccepted_bytes_ + bytes <= credit_.bytes;
}

void SendingFlow::Add(Shipment shipment) {
  queue_bytes_ += shipment.bytes().size();
  if (KeepsOrder(shipment)) {
    highest_ = SequenceOf(shipment);
    return queue_.push_back(std::move(shipment));
  }
  shipment.rerouted = true;
  const auto place = std::ranges::upper_bound(queue_, SequenceOf(shipment), {}, SequenceOf);
  queue_.insert(place, std::move(shipment));
}

const Shipment* SendingFlow::FirstBlocked() const {
  return queue_.empty() || Fits(queue_.front().bytes().size()) ? nullptr : &queue_.front();
}

Shipment SendingFlow::TakeFirst() {
  Shipment first = std::move(queue_.front());
  queue_.pop_front();
  queue_bytes_ -= first.bytes().size();
  return first;
}

void SendingFlow::TakeUnsent(Shipments& out) {
  for (size_t left = queue_.size(); left > 0; --left) {
    Shipment shipment = TakeFirst();
    const bool stays = shipment.freed || shipment.broadcast != nullptr;
    if (stays) queue_bytes_ += shipment.bytes().size();
    (stays ? queue_ : out).push_back(std::move(shipment));
  }
}

void SendingFlow::DropWithdrawn() {
  for (Shipment& shipment : queue_) {
    const size_t bytes = shipment.bytes().size();
    parts_.outcomes.EndIfWithdrawn(shipment);
    if (shipment.finished) queue_bytes_ -= bytes;
  }
  std::erase_if(queue_, [](const Shipment& shipment) { return shipment.finished; });
}

void SendingFlow::TakeAll(Shipments& out) {
  for (Shipments* shipments : {&sent_, &queue_}) {
    for (Shipment& shipment : *shipments) {
      shipment.rerouted = shipment.rerouted || shipment.freed;
      if (!shipment.finished) out.push_back(std::move(shipment));
    }
    shipments->clear();
  }
  accepted_ = done_;
  offset_ = queue_bytes_ = unaccepted_bytes_ = 0;
}

// ---- Events

bool SendingFlow::IsPlausible(const v1::State& state) const {
  const bool knows_phase = v1::State::Phase_IsValid(state.phase());
  return knows_phase && state.version() > version_ && state.round() >= round_ &&
         state.done() >= done_ && state.done() <= state.accepted() &&
         state.accepted() >= accepted_ && state.accepted() <= complete() &&
         state.stamp_us() > -kStampMax && state.stamp_us() < kStampMax;
}

void SendingFlow::OnState(const v1::Frame& frame, Time now) {
  const v1::State& state = frame.state();
  if (frame.flow() != number_ || phase_ == Phase::kEnded) return;
  if (token_ != 0 && frame.token() != token_) return;
  if (state.phase() == v1::State::PHASE_UNKNOWN) return Abandon(now);
  if (phase_ == Phase::kClosing || frame.token() == 0 || !IsPlausible(state)) return;

  const bool progress = phase_ == Phase::kOpening || doubted_ || state.done() > done_ ||
                        state.accepted() > accepted_ || state.round() > round_ ||
                        state.offset() > arrived_offset_;
  ReadClock(state.stamp_us(), now);
  phase_ = Phase::kOpen;
  token_ = frame.token();
  version_ = state.version();
  doubted_ = false;
  credit_ = {
      std::min<size_t>(state.slots(), limits::kCreditSlotsMax),
      std::min<size_t>(state.bytes(), std::max(limits::kCreditBytesMax, kChannelValueBytesMax))};
  Settle(state);
  if (state.round() > round_ || state.phase() == v1::State::PHASE_ENDED) Rewind(state);
  if (progress) {
    probes_ = 0;
    probe_at_ = now + limits::kProbePauseMax;  // Transmit() shortens it if an answer is owed
  }
  if (progress && !state.failures().empty()) probe_at_ = now;  // confirms them
  if (state.phase() != v1::State::PHASE_ENDED) return;

  reason_ = CloseReasonIn(frame, *receiver_.node);
  v1::Frame close = Head();
  close.mutable_close();
  parts_.context.send(receiver_.member, close);
  Abandon(now);
}

// A stamp is older than its arrival, so the highest lead is the best estimate. An estimate that is
// too low makes the receiver refuse a value early, and never accept one late.
void SendingFlow::ReadClock(int64_t stamp_us, Time now) {
  const int64_t sample = stamp_us - Microseconds(now);
  const int64_t drift = (Microseconds(now) - Microseconds(heard_at_)) / kClockDriftDivisor;
  clock_lead_us_ = token_ == 0 ? sample : std::max(sample, clock_lead_us_ - drift);
  if (token_ == 0 || drift > 0) heard_at_ = now;
}

void SendingFlow::Settle(const v1::State& state) {
  for (; accepted_ < state.accepted(); ++accepted_) {
    unaccepted_bytes_ -= sent_[accepted_ - done_].bytes().size();
  }
  arrived_offset_ = accepted_ == complete() ? std::min<size_t>(state.offset(), offset_) : 0;
  for (const v1::State::Failure& failure : state.failures()) {
    const Status error = Read(failure.error());
    if (failure.position() <= done_ || failure.position() > state.done() || error.ok()) continue;
    parts_.outcomes.Fail(sent_[failure.position() - done_ - 1], SendOutcome::kRejected,
                         receiver_.node, error);
  }
  for (; done_ < state.done(); ++done_) {
    parts_.outcomes.Accept(sent_.front(), receiver_.node);
    sent_.pop_front();
  }
}

void SendingFlow::Rewind(const v1::State& state) {
  const size_t kept = accepted_ - done_;
  const Status rejection = state.round() > round_ ? Read(state.rejection()) : Status();
  if (!rejection.ok() && sent_.size() > kept) {
    parts_.outcomes.Fail(sent_[kept], SendOutcome::kRejected, receiver_.node, rejection);
  }
  for (; sent_.size() > kept; sent_.pop_back()) {
    if (sent_.back().finished) continue;
    queue_bytes_ += sent_.back().bytes().size();
    queue_.push_front(std::move(sent_.back()));
  }
  round_ = state.round();
  offset_ = arrived_offset_ = unaccepted_bytes_ = 0;
  announced_ = {};
}

void SendingFlow::Doubt(Time now) {
  if (std::exchange(doubted_, true)) return;
  probes_ = 0;
  probe_at_ = now;
}

void SendingFlow::SetListing(const Listing* listing, Time now) {
  if (listing != nullptr) receiver_.suspect = listing->suspect;
  if (std::exchange(listed_, listing != nullptr) == listed_ || !active()) return;
  // The State that ends the flow is probably on its way. It does not come if the hub is gone.
  give_up_at_ = listed_ ? kNever : now + limits::kProbePauseMax;
  probes_ = 0;
  probe_at_ = now;
}

void SendingFlow::Close(const std::optional<CloseReason>& reason, Time now) {
  if (!active()) return;
  phase_ = Phase::kClosing;
  reason_ = reason;
  probes_ = 0;
  probe_at_ = now;
  give_up_at_ = std::min(give_up_at_, now + limits::kSenderSilenceMax);
}

void SendingFlow::Abandon(Time now) {
  if (std::exchange(phase_, Phase::kEnded) == Phase::kEnded) return;
  for (size_t i = 0; i < complete() - done_; ++i) sent_[i].uncertain = true;
  heard_at_ = now;
}

Time SendingFlow::Expire(Time now) {
  Time next = kNever;
  for (Shipment& shipment : sent_) {
    if (shipment.finished) continue;
    if (shipment.value.deadline > now) {
      next = std::min(next, shipment.value.deadline);
      continue;
    }
    parts_.outcomes.Fail(
        shipment, SendOutcome::kUnknown, nullptr,
        absl::UnavailableError(*receiver_.node + " has not confirmed it before the deadline"));
  }
  for (Shipment& shipment : queue_) {
    if (shipment.value.deadline > now) {
      next = std::min(next, shipment.value.deadline);
      continue;
    }
    queue_bytes_ -= shipment.bytes().size();
    ExpireQueued(parts_.outcomes, shipment, phase_ == Phase::kOpen && !doubted_);
  }
  std::erase_if(queue_, [](const Shipment& shipment) { return shipment.finished; });
  return next;
}

// ---- Sending

v1::Frame SendingFlow::Head() const {
  v1::Frame frame;
  frame.set_sender(parts_.outlet.id());
  frame.set_receiver(receiver_.receiver);
  frame.set_flow(number_);
  frame.set_token(token_);
  return frame;
}

Demand SendingFlow::DemandWith(const Demand& shared) const {
  if (queue_.empty()) return shared;
  return {queue_.size() + shared.values, queue_.front().bytes().size()};
}

void SendingFlow::Transmit(const Demand& shared, Time now) {
  QUERN_DCHECK(done_ <= accepted_ && accepted_ <= complete());
  QUERN_DCHECK(offset_ == 0 || (!sent_.empty() && offset_ < sent_.back().bytes().size()));
  QUERN_DCHECK(unaccepted_bytes_ == 0 || accepted_ < done_ + sent_.size());
  QUERN_DCHECK(queue_bytes_ == 0 || !queue_.empty());
  if (now >= give_up_at_) Abandon(now);
  if (phase_ == Phase::kEnded) return;
  if (phase_ == Phase::kOpen && !doubted_) SendData(shared, now);

  const Demand demand = DemandWith(shared);
  const bool has_news = demand.values == 0
                            ? announced_.values > 0
                            : announced_.values == 0 || demand.first_bytes > announced_.first_bytes;
  if (now >= probe_at_ || (has_news && phase_ == Phase::kOpen && !doubted_)) Probe(shared, now);
  const bool expects_answer =
      phase_ != Phase::kOpen || doubted_ || !listed_ || !sent_.empty() || demand.values > 0;
  if (expects_answer) probe_at_ = std::min(probe_at_, TimeAfter(now, kProbeBackoff.At(probes_)));
}

void SendingFlow::Probe(const Demand& shared, Time now) {
  if (now >= probe_at_) {
    ++probes_;
    probe_at_ = now + limits::kProbePauseMax;
  }
  if (phase_ == Phase::kOpen) {
    BeginData(now);
    return FinishData(shared);
  }
  v1::Frame frame = Head();
  if (phase_ == Phase::kClosing) {
    v1::Close& close = *frame.mutable_close();
    if (reason_) Write(*reason_, close.mutable_reason());
  } else {
    const DeliveryMode mode = parts_.outlet.options().delivery;
    v1::Open& open = *frame.mutable_open();
    open.set_channel(parts_.outlet.name());
    open.set_type(parts_.outlet.type_name());
    open.set_sign(parts_.outlet.sign().value_or(0));
    open.set_acknowledged(mode != DeliveryMode::kAtMostOnce);
    open.set_deduplicated(mode == DeliveryMode::kEffectivelyOnce);
    announced_ = DemandWith(shared);
    Write(announced_, open.mutable_demand());
  }
  parts_.context.send(receiver_.member, frame);
}

void SendingFlow::SendData(const Demand& shared, Time now) {
  const size_t chunk_bytes = parts_.context.chunk_bytes;
  for (;;) {
    if (offset_ > 0) {
      if (offset_ - arrived_offset_ >= limits::kChunksInFlightMax * chunk_bytes) return;
      AppendChunk(BeginData(now), now);
    } else if (queue_.empty() || !Fits(queue_.front().bytes().size())) {
      return;
    } else if (queue_.front().value.deadline <= now) {
      Shipment late = TakeFirst();
      ExpireQueued(parts_.outcomes, late, /*has_receivers=*/true);
      continue;
    } else if (queue_.front().bytes().size() > chunk_bytes) {
      v1::Data& data = BeginData(now);
      Depart();
      arrived_offset_ = 0;
      AppendChunk(data, now);
    } else {
      AppendValues(BeginData(now), now);
    }
    FinishData(shared);
  }
}

v1::Data& SendingFlow::BeginData(Time now) {
  v1::Frame& frame = parts_.context.data;
  frame.set_sender(parts_.outlet.id());
  frame.set_receiver(receiver_.receiver);
  frame.set_flow(number_);
  frame.set_token(token_);
  v1::Data& data = *frame.mutable_data();
  data.Clear();
  data.set_round(round_);
  data.set_before(complete());
  data.set_offset(offset_);
  data.set_floor(parts_.outcomes.floor());
  data.set_stamp_us(Microseconds(now) + clock_lead_us_);
  data.set_done(done_);
  return data;
}

void SendingFlow::FinishData(const Demand& shared) {
  announced_ = DemandWith(shared);
  Write(announced_, parts_.context.data.mutable_data()->mutable_demand());
  parts_.context.send(receiver_.member, parts_.context.data);
}

Shipment& SendingFlow::Depart() {
  QUERN_DCHECK(offset_ == 0 && Fits(queue_.front().bytes().size()));
  Shipment& shipment = sent_.emplace_back(TakeFirst());
  unaccepted_bytes_ += shipment.bytes().size();
  parts_.outcomes.Depart(shipment);
  ++parts_.context.counters.values_sent;
  return shipment;
}

void SendingFlow::Describe(const Shipment& shipment, v1::Data& data, Time now) const {
  const Time deadline = shipment.value.deadline;
  data.add_sizes(static_cast<uint32_t>(shipment.bytes().size()));
  data.add_sequences(shipment.value.sequence);
  data.add_redelivered(shipment.uncertain || shipment.rerouted);
  // It is rounded up, so that a value is not refused while it has time left here.
  data.add_remaining_us(deadline == kNever
                            ? 0
                            : std::max<int64_t>(Microseconds(deadline) - Microseconds(now), 0) + 1);
}

void SendingFlow::AppendChunk(v1::Data& data, Time now) {
  const Shipment& shipment = sent_.back();
  const std::string_view chunk = shipment.bytes().substr(offset_, parts_.context.chunk_bytes);
  Describe(shipment, data, now);
  data.mutable_payload()->append(chunk);
  data.set_answer(true);
  offset_ += chunk.size();
  if (offset_ == shipment.bytes().size()) offset_ = 0;
}

void SendingFlow::AppendValues(v1::Data& data, Time now) {
  size_t frame_bytes = 0;
  while (!queue_.empty() && queue_.front().value.deadline > now) {
    const size_t bytes = queue_.front().bytes().size();
    if (!Fits(bytes) || frame_bytes + bytes > parts_.context.chunk_bytes) return;
    const Shipment& shipment = Depart();
    Describe(shipment, data, now);
    data.mutable_payload()->append(shipment.bytes());
    if (shipment.awaited()) data.set_answer(true);
    frame_bytes += bytes + kValueHeadBytes;
  }
}

}  // namespace quern::channel
