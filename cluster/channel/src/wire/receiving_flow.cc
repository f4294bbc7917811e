#include "wire/receiving_flow.h"

#include <algorithm>
#include <numeric>

#include "quern/channel/wire_limits.h"
#include "quern/runtime/check.h"

namespace quern::channel {

ReceivingFlow::ReceivingFlow(const Parts& parts, const MemberId& from, const v1::Frame& frame,
                             Time now)
    : parts_(parts),
      member_(from),
      sender_(frame.sender()),
      number_(frame.flow()),
      token_(parts.context.random.Next() | 1),
      acknowledged_(frame.open().acknowledged()),
      deduplicated_(frame.open().deduplicated()),
      sign_(internal::SignWithNumber(frame.open().sign())),
      account_{.credit = {}, .demand = Read(frame.open().demand()), .used_at = now} {}

bool ReceivingFlow::IsWellFormed(const v1::Data& data) {
  const int count = data.sizes_size();
  return data.sequences_size() == count && data.redelivered_size() == count &&
         data.remaining_us_size() == count && (count > 0 || data.payload().empty()) &&
         std::ranges::all_of(data.sizes(),
                             [](size_t size) { return size <= kChannelValueBytesMax; });
}

void ReceivingFlow::OnData(const v1::Data& data, Time now) {
  urgent_ = urgent_ || data.answer() || data.sizes().empty() || ended_;
  while (!failures_.empty() && failures_.front().first <= data.done()) failures_.pop_front();
  const std::pair<uint64_t, uint64_t> expected(accepted_, chunks_.size());
  const std::pair<uint64_t, uint64_t> place(data.before(), data.offset());
  if (ended_ || data.round() != round_ || place < expected) return;
  if (place > expected) return Rewind(chunked_bytes_);  // a connection has lost frames

  account_.demand = Read(data.demand());
  SeenValues& seen = parts_.seen;
  if (deduplicated_) seen.erase(seen.begin(), seen.lower_bound(data.floor()));
  const size_t declared = std::accumulate(data.sizes().begin(), data.sizes().end(), size_t{0});
  const bool is_chunk =
      data.sizes_size() == 1 && (!chunks_.empty() || data.payload().size() < declared);
  if (!IsWellFormed(data) || (!is_chunk && declared != data.payload().size()) ||
      (data.sizes_size() > 1 && !chunks_.empty())) {
    return Rewind(0, absl::DataLossError("the frame is malformed; check the sender's version"));
  }
  if (is_chunk) {
    OnChunk(data, now);
  } else if (!data.sizes().empty()) {
    Deliver(data, data.payload(), now);
  }
  if (!chunks_.empty()) account_.demand = {account_.demand.values + 1, chunked_bytes_};
}

void ReceivingFlow::OnChunk(const v1::Data& data, Time now) {
  const size_t size = data.sizes(0);
  if (data.payload().empty() || (!chunks_.empty() && size != chunked_bytes_) ||
      chunks_.size() + data.payload().size() > size) {
    return Rewind(0, absl::DataLossError("the chunks of the value differ from its declared size"));
  }
  // Chunks take memory outside the buffer, so they need credit.
  if (account_.credit.slots == 0 || account_.credit.bytes < size) return Rewind(size);
  account_.used_at = now;
  chunked_bytes_ = size;
  chunks_.reserve(size);
  chunks_.append(data.payload());
  changed_ = true;
  if (chunks_.size() < size) return;
  chunked_bytes_ = 0;
  Deliver(data, std::exchange(chunks_, {}), now);
}

void ReceivingFlow::Deliver(const v1::Data& data, std::string_view payload, Time now) {
  account_.used_at = now;
  const int64_t now_us = Microseconds(now);
  const uint64_t age_us =
      now_us > data.stamp_us() ? static_cast<uint64_t>(now_us) - data.stamp_us() : 0;
  for (int i = 0; i < data.sizes_size(); ++i) {
    const std::string_view bytes = payload.substr(0, data.sizes(i));
    payload.remove_prefix(bytes.size());
    const bool is_late = data.remaining_us(i) != 0 && data.remaining_us(i) <= age_us;
    if (is_late || tickets_.size() + batch_.size() >= limits::kUnhandledValuesMax) {
      if (Offer()) Rewind(bytes.size());
      return;
    }
    const auto seen = deduplicated_ ? parts_.seen.find(data.sequences(i)) : parts_.seen.end();
    if (seen == parts_.seen.end()) {
      batch_.push_back({bytes,
                        {sender_, data.sequences(i), data.redelivered(i)},
                        acknowledged_ ? ++parts_.tickets.last : 0,
                        sign_});
      continue;
    }
    const uint64_t ticket = seen->second;  // it is done when the first copy has been handled
    if (!Offer()) return;
    ++parts_.context.counters.duplicates;
    NoteAccepted(bytes.size(), ticket);
  }
  Offer();
}

// Returns false if the inlet has not taken the whole batch.
bool ReceivingFlow::Offer() {
  if (batch_.empty()) return true;
  const Inlet::Offered offered = parts_.inlet.Offer(batch_, 0);
  parts_.context.counters.values_received += offered.taken;
  for (const Incoming& value : std::span(batch_).first(offered.taken)) {
    if (acknowledged_) parts_.tickets.open.insert(value.ticket);
    if (deduplicated_) parts_.seen.insert(parts_.seen.end(), {value.origin.sequence, value.ticket});
    NoteAccepted(value.bytes.size(), value.ticket);
  }
  while (parts_.seen.size() > limits::kRememberedSequencesMax) {
    parts_.seen.erase(parts_.seen.begin());
  }
  const bool complete = offered.taken == batch_.size();
  if (!complete && absl::IsDataLoss(offered.status)) {
    Rewind(0, offered.status);
  } else if (!complete) {
    Rewind(batch_[offered.taken].bytes.size());
  }
  batch_.clear();
  return complete;
}

void ReceivingFlow::NoteAccepted(size_t bytes, uint64_t ticket) {
  QUERN_DCHECK(!ended_);
  ++accepted_;
  if (acknowledged_) tickets_.push_back(ticket);
  account_.credit.Spend(1, bytes);
  told_.Spend(1, bytes);
  changed_ = true;
}

void ReceivingFlow::Rewind(size_t next_bytes, Status rejection) {
  ++round_;
  ++parts_.context.counters.rewinds;
  rejection_ = std::move(rejection);
  chunks_ = std::string();
  chunked_bytes_ = 0;
  account_.demand = {std::max<size_t>(account_.demand.values, 1), next_bytes};
  urgent_ = true;
}

void ReceivingFlow::Advance() {
  Tickets& all = parts_.tickets;
  for (; !tickets_.empty() && !all.open.contains(tickets_.front()); tickets_.pop_front()) {
    if (const auto failed = all.failed.find(tickets_.front()); failed != all.failed.end()) {
      if (failures_.size() >= limits::kFailuresMax) return;
      failures_.emplace_back(accepted_ - tickets_.size() + 1, std::move(failed->second));
      all.failed.erase(failed);
    }
    urgent_ = true;
  }
}

void ReceivingFlow::End(const std::optional<CloseReason>& reason) {
  if (std::exchange(ended_, true)) return;
  reason_ = reason;
  chunks_ = std::string();
  urgent_ = true;
}

Credit ReceivingFlow::Granted() const {
  return {std::min(account_.credit.slots, limits::kUnhandledValuesMax - tickets_.size()),
          account_.credit.bytes};
}

bool ReceivingFlow::Answer(bool late, Time now) {
  QUERN_DCHECK(tickets_.size() <= accepted_ && tickets_.size() <= limits::kUnhandledValuesMax);
  QUERN_DCHECK(chunks_.size() <= chunked_bytes_ && batch_.empty());
  // A sender that has stalled within a value loses its credit, and with it the memory.
  if (!chunks_.empty() && account_.credit.bytes < chunked_bytes_) Rewind(chunked_bytes_);
  const Credit credit = Granted();
  const bool is_short = 2 * told_.slots < credit.slots || 2 * told_.bytes < credit.bytes ||
                        (told_.bytes < account_.demand.first_bytes && told_.bytes < credit.bytes);
  const bool is_revoked = credit.slots < told_.slots;
  changed_ = changed_ || credit != told_;
  if (!urgent_ && !is_short && !is_revoked && !(late && changed_)) return changed_;

  v1::Frame frame;
  frame.set_sender(sender_);
  frame.set_receiver(parts_.inlet.id());
  frame.set_flow(number_);
  frame.set_token(token_);
  v1::State& state = *frame.mutable_state();
  state.set_version(++version_);
  state.set_phase(ended_ ? v1::State::PHASE_ENDED : v1::State::PHASE_OPEN);
  if (reason_) Write(*reason_, state.mutable_reason());
  state.set_round(round_);
  if (!rejection_.ok()) Write(rejection_, state.mutable_rejection());
  state.set_accepted(accepted_);
  state.set_done(accepted_ - tickets_.size());
  state.set_offset(chunks_.size());
  state.set_slots(static_cast<uint32_t>(credit.slots));
  state.set_bytes(credit.bytes);
  state.set_stamp_us(Microseconds(now));
  for (const auto& [position, error] : failures_) {
    v1::State::Failure& failure = *state.add_failures();
    failure.set_position(position);
    Write(error, failure.mutable_error());
  }
  parts_.context.send(member_, frame);
  told_ = credit;
  changed_ = urgent_ = false;
  return false;
}

}  // namespace quern::channel
