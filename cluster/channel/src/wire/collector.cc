#include "wire/collector.h"

#include <algorithm>

#include "quern/channel/wire_limits.h"

namespace quern::channel {
namespace {

constexpr Duration kSweepPause = limits::kSenderSilenceMax / 4;

}  // namespace

Collector::Collector(FlowContext& context, std::shared_ptr<Inlet> inlet)
    : context_(context), inlet_(std::move(inlet)) {
  const auto memory = std::static_pointer_cast<CollectorMemory>(inlet_->Exchange(nullptr));
  if (memory == nullptr) return;
  tickets_ = std::move(memory->tickets);
  recalled_ = std::move(memory->senders);
  sweep_at_ = Time();
}

Collector::~Collector() {
  for (auto& [key, source] : senders_) {
    if (!source.seen.empty()) recalled_[key] = {std::move(source.seen), source.heard_at};
  }
  auto memory = std::make_shared<CollectorMemory>();
  memory->tickets = std::move(tickets_);
  memory->senders = std::move(recalled_);
  inlet_->Exchange(std::move(memory));
}

bool Collector::OnFrame(const gossip::Member& from, const v1::Frame& frame, Time now) {
  if (frame.has_open()) return OnOpen(from, frame, now);
  if (frame.has_close()) {
    OnClose(from, frame);
    return false;
  }
  const auto found = senders_.find({from.id, frame.sender()});
  if (found == senders_.end()) return false;
  Source& source = found->second;
  if (source.flow->number() != frame.flow() || source.flow->token() != frame.token()) return false;
  source.heard_at = now;
  SetPresent(from.id, source, true);
  source.flow->OnData(frame.data(), now);
  return true;
}

bool Collector::OnOpen(const gossip::Member& from, const v1::Frame& frame, Time now) {
  // The sender has compared the types, and only the hashes of the names.
  const v1::Open& open = frame.open();
  if (open.channel() != inlet_->name() || open.type() != inlet_->type_name()) return false;
  const SenderKey key(from.id, frame.sender());
  if (!senders_.contains(key) && senders_.size() >= limits::kReceivingFlowsMax) return false;

  Source& source = senders_[key];
  if (auto earlier = recalled_.extract(key)) source.seen = std::move(earlier.mapped().seen);
  if (source.flow && frame.flow() < source.flow->number()) return false;
  if (!source.flow || frame.flow() > source.flow->number()) {
    SetPresent(from.id, source, false);
    source.node = NameOf(from);
    source.flow.emplace(ReceivingFlow::Parts{context_, *inlet_, tickets_, source.seen}, from.id,
                        frame, now);
    if (ended_) source.flow->End(reason_);
  }
  source.heard_at = now;
  SetPresent(from.id, source, true);
  source.flow->AskForAnswer();
  sweep_at_ = std::min(sweep_at_, now + kSweepPause);
  return true;
}

void Collector::OnClose(const gossip::Member& from, const v1::Frame& frame) {
  const auto found = senders_.find({from.id, frame.sender()});
  if (found == senders_.end() || found->second.flow->number() != frame.flow()) return;
  SetPresent(from.id, found->second, true);  // so that the inlet learns the reason
  SetPresent(from.id, found->second, false, CloseReasonIn(frame, *NameOf(from)));
  senders_.erase(found);
}

void Collector::OnMemberLost(const MemberId& member) {
  for (auto at = senders_.lower_bound({member, 0});
       at != senders_.end() && at->first.first == member; ++at) {
    SetPresent(member, at->second, false);
  }
}

void Collector::SetPresent(const MemberId& member, Source& source, bool present,
                           std::optional<CloseReason> reason) {
  if (std::exchange(source.present, present) == present) return;
  CreditAccount& account = source.flow->account();
  present ? pool_.Add(&account) : pool_.Remove(&account);
  if (member == context_.self || ended_) return;
  remote_senders_ = present ? remote_senders_ + 1 : remote_senders_ - 1;
  inlet_->SetSenders(remote_senders_, remote_senders_ == 0 ? std::move(reason) : std::nullopt);
}

void Collector::End(const std::optional<CloseReason>& reason) {
  if (ended_) return;
  const std::vector<uint64_t> unread = inlet_->TakeBack();
  TakeHandled();
  ended_ = true;
  reason_ = reason;
  for (auto& [key, source] : senders_) {
    source.flow->Advance();
    source.flow->End(reason);
  }
  if (std::exchange(contended_, false)) inlet_->SetContended(false);
  Forget(unread);
}

// A later Collector must take these values again, and not drop them as duplicates.
void Collector::Forget(const std::vector<uint64_t>& tickets) {
  if (tickets.empty()) return;
  const absl::flat_hash_set<uint64_t> unread(tickets.begin(), tickets.end());
  const auto is_unread = [&unread](const auto& seen) { return unread.contains(seen.second); };
  for (auto& [key, source] : senders_) absl::erase_if(source.seen, is_unread);
  for (auto& [key, sender] : recalled_) absl::erase_if(sender.seen, is_unread);
  for (const uint64_t ticket : tickets) tickets_.open.erase(ticket);
}

Time Collector::Run(Time now) {
  if (const EndState state = ended_ ? EndState() : inlet_->state(); state.closed) End(state.reason);
  if (now >= sweep_at_) Sweep(now);
  const bool late = now >= answer_at_;
  if (late) answer_at_ = kNever;
  if (!ended_) {
    TakeHandled();
    ShareRoom(now);
  }
  for (auto& [key, source] : senders_) {
    if (!ended_) source.flow->Advance();
    if (source.flow->Answer(late, now))
      answer_at_ = std::min(answer_at_, now + limits::kAnswerDelay);
  }
  // Room that is kept for a sender which has stalled must return to the others.
  return std::min({answer_at_, sweep_at_, contended_ ? now + limits::kCreditLease : kNever});
}

void Collector::TakeHandled() {
  if (tickets_.open.empty()) return;
  inlet_->TakeHandled(&handled_);
  for (Handled& value : handled_) {
    tickets_.open.erase(value.ticket);
    if (!value.status.ok()) tickets_.failed[value.ticket] = std::move(value.status);
  }
  handled_.clear();
  // Only the failures of flows that are gone can be this old.
  while (tickets_.failed.size() > limits::kUnhandledValuesMax) {
    tickets_.failed.erase(tickets_.failed.begin());
  }
}

void Collector::ShareRoom(Time now) {
  if (pool_.size() > 0) {
    const size_t room = inlet_->Room(0);
    pool_.Share({room, inlet_->RoomBytes()}, now);
  }
  bool contended = false;
  bool starves = false;
  for (auto& [key, source] : senders_) {
    const CreditAccount& account = source.flow->account();
    if (!source.present || account.demand.values == 0) continue;
    contended = true;
    starves = starves || !account.CanSend();
  }
  if (std::exchange(contended_, contended) != contended) inlet_->SetContended(contended);
  if (pool_.size() == 0) return;

  // A wake costs the receiver a system call. With plenty of room, the next answer is early enough.
  const size_t buffer = inlet_->options().buffer;
  const size_t before = pool_.room().slots;
  if (!starves && answer_at_ != kNever && 2 * before > buffer) return;
  const size_t room = inlet_->Room(starves ? 1 : std::max<size_t>(1, buffer / 4));
  if (room > before) pool_.Share({room, inlet_->RoomBytes()}, now);
}

void Collector::Sweep(Time now) {
  for (auto& [key, source] : senders_) {
    if (now - source.heard_at > limits::kSenderSilenceMax) SetPresent(key.first, source, false);
  }
  const auto is_old = [now](const auto& entry) {
    return now - entry.second.heard_at > limits::kSenderRetention;
  };
  std::erase_if(senders_, is_old);
  std::erase_if(recalled_, is_old);
  sweep_at_ = senders_.empty() && recalled_.empty() ? kNever : now + kSweepPause;
}

void Collector::Describe(std::vector<RemoteEnd>& ends) const {
  for (const auto& [key, source] : senders_) {
    if (ended_ || !source.present || key.first == context_.self) continue;
    ends.push_back({RemoteEnd::Kind::kSender, *source.node, inlet_->name(), inlet_->type_name(),
                    source.flow->credits(), source.flow->unhandled()});
  }
}

}  // namespace quern::channel
