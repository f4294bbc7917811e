#include "wire/distributor.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "quern/channel/wire_limits.h"

namespace quern::channel {
namespace {

using Phase = SendingFlow::Phase;

constexpr size_t kFirstTypicalBytes = 32u << 10;
constexpr Duration kExpiryPauseMin = std::chrono::milliseconds(1);  // each search reads all values

bool ComesBefore(const Shipment& a, const Shipment& b) {
  return a.value.sequence < b.value.sequence;
}

bool IsSame(const Listing& a, const Listing& b) {
  return a.receiver == b.receiver && a.member == b.member;
}

bool IsCandidate(const SendingFlow& flow) { return flow.active() && flow.listed(); }

}  // namespace

// The numbers of flows begin at the time, so they also rise from one Distributor to the next.
Distributor::Distributor(FlowContext& context, std::shared_ptr<Outlet> outlet, Time now)
    : context_(context),
      outlet_(std::move(outlet)),
      options_(outlet_->options()),
      outcomes_(*outlet_),
      last_flow_(Microseconds(now)),
      turn_(context.random.Below(std::numeric_limits<uint32_t>::max())),
      typical_bytes_(kFirstTypicalBytes) {}

// ---- Events

void Distributor::SetListings(std::span<const Listing> listings, Time now) {
  listings_.clear();
  conflict_.reset();
  for (const Listing& listing : listings) {
    if (listing.type == outlet_->type_name()) {
      listings_.push_back(listing);
    } else {
      conflict_ = {CloseCause::kOtherType, OtherType(*outlet_, *listing.node, listing.type),
                   *listing.node};
    }
  }
  const auto find = [this](const SendingFlow& flow) -> const Listing* {
    const auto found = std::ranges::find_if(
        listings_, [&](const Listing& listing) { return IsSame(listing, flow.receiver()); });
    return found == listings_.end() ? nullptr : &*found;
  };
  Shipments unsent;
  for (const auto& flow : flows_) {
    flow->SetListing(find(*flow), now);
    if (flow->receiver().suspect || !flow->listed()) flow->TakeUnsent(unsent);
  }
  Requeue(std::move(unsent));
  std::erase_if(resting_, [&](const auto& flow) { return find(*flow) == nullptr; });
  lacks_flows_ = true;
}

void Distributor::OnMemberLost(const MemberId& member, Time now) {
  for (const auto& flow : flows_) {
    if (flow->receiver().member == member) flow->Abandon(now);
  }
}

void Distributor::OnPeerReset(const MemberId& member, Time now) {
  for (const auto& flow : flows_) {
    if (flow->receiver().member == member) flow->Doubt(now);
  }
}

void Distributor::OnState(const MemberId& from, const v1::Frame& frame, Time now) {
  if (SendingFlow* flow = FindFlow(from, frame.receiver())) flow->OnState(frame, now);
}

SendingFlow* Distributor::FindFlow(const MemberId& member, uint64_t receiver) const {
  for (const auto& flow : flows_) {
    if (flow->receiver().receiver == receiver && flow->receiver().member == member) {
      return flow.get();
    }
  }
  return nullptr;
}

size_t Distributor::CountRemote() const {
  return std::ranges::count_if(
      flows_, [this](const auto& flow) { return flow->active() && IsRemote(flow->receiver()); });
}

Time Distributor::Run(Time now) {
  CollectEnded(now);
  OpenFlows(now);
  UpdateReceivers();
  if (!closed_ && CountRemote() > 0) Take();
  if (now >= expires_at_) Expire(now);
  ServeRequests(now);
  Assign(now);

  Demand shared;
  if (asks_until_) shared = {1, 1};
  if (!waiting_.empty()) shared = {waiting_.size(), waiting_.front().bytes().size()};
  for (const auto& flow : flows_) {
    flow->Transmit(flow->receiver().suspect || !flow->listed() ? Demand() : shared, now);
  }
  // The outlet must know that the receivers are full before it has free slots.
  if (const bool full = IsFull(); std::exchange(full_, full) != full) outlet_->SetFull(full);
  outcomes_.Flush(Window());

  if (const EndState state = closed_ ? EndState() : outlet_->state(); state.closed) {
    closed_ = true;
    for (const auto& flow : flows_) {
      flow->Close(state.reason, now);
      flow->Transmit({}, now);
    }
  }
  return NextRun(now);
}

Time Distributor::NextRun(Time now) const {
  Time next = outcomes_.unfinished() > 0 ? expires_at_ : kNever;
  if (asks_until_) next = std::min(next, *asks_until_);
  if (!started_ && !waiting_.empty() && starts_at_ > now) next = std::min(next, starts_at_);
  for (const auto& flow : flows_) {
    next = std::min(next, flow->phase() == Phase::kEnded ? now : flow->due());
  }
  if (!closed_ && !resting_.empty()) {
    next = std::min(next, TimeAfter(resting_.front()->ended_at(), limits::kProbePauseMax));
  }
  return next;
}

void Distributor::Take() {
  outlet_->Take(std::numeric_limits<size_t>::max(), &taken_);
  if (taken_.empty()) return;
  size_t bytes = 0;
  for (Outgoing& value : taken_) {
    outcomes_.Begin(value);
    bytes += value.bytes.size();
    expires_at_ = std::min(expires_at_, value.deadline);
    waiting_.push_back({std::move(value)});
  }
  typical_bytes_ = std::max(bytes / taken_.size() + 1, typical_bytes_ / 4);
  taken_.clear();
}

// ---- The set of flows

void Distributor::CollectEnded(Time now) {
  for (auto& flow : flows_) {
    if (flow->phase() != Phase::kEnded) continue;
    Recover(*flow);
    if (IsRemote(flow->receiver())) departure_ = flow->reason();
    if (flow->listed()) resting_.push_back(std::move(flow));
    flow = nullptr;
  }
  std::erase(flows_, nullptr);
  const auto has_rested = [now](const auto& flow) {
    return now - flow->ended_at() >= limits::kProbePauseMax;
  };
  if (std::erase_if(resting_, has_rested) > 0) lacks_flows_ = true;
}

void Distributor::Recover(SendingFlow& flow) {
  Shipments shipments;
  flow.TakeAll(shipments);
  const NodeName& node = flow.receiver().node;
  for (Shipment& shipment : shipments) {
    if (shipment.broadcast != nullptr) {
      outcomes_.Drop(shipment, node);
    } else if (shipment.uncertain && options_.delivery == DeliveryMode::kAtMostOnce) {
      outcomes_.Fail(shipment, SendOutcome::kUnknown, node,
                     absl::UnavailableError(*node + " was lost before it answered"));
    }
  }
  std::erase_if(shipments, [](const Shipment& shipment) { return shipment.finished; });
  Requeue(std::move(shipments));
}

void Distributor::Requeue(Shipments shipments) {
  if (shipments.empty()) return;
  std::ranges::move(shipments, std::back_inserter(waiting_));
  std::ranges::sort(waiting_, ComesBefore);
}

// Receivers of this process get a flow only if there are others, or values that others have lost.
void Distributor::OpenFlows(Time now) {
  if (closed_ || !std::exchange(lacks_flows_, false)) return;
  const bool needs_local =
      outcomes_.unfinished() > 0 ||
      std::ranges::any_of(listings_, [this](const Listing& listing) { return IsRemote(listing); });
  for (const Listing& listing : listings_) {
    const auto rests = [&](const auto& flow) { return IsSame(flow->receiver(), listing); };
    if (!needs_local || FindFlow(listing.member, listing.receiver) != nullptr ||
        std::ranges::any_of(resting_, rests)) {
      continue;
    }
    flows_.push_back(std::make_unique<SendingFlow>(
        SendingFlow::Parts{context_, *outlet_, outcomes_}, listing, ++last_flow_, now));
    if (!started_) starts_at_ = std::min(starts_at_, now + limits::kFirstAnswersWait);
  }
}

void Distributor::UpdateReceivers() {
  if (closed_) return;
  const size_t count = CountRemote();
  if (count > 0) departure_.reset();
  const std::optional<CloseReason>& reason = count == 0 && conflict_ ? conflict_ : departure_;
  if (count == 0) {
    // The outlet delivers by itself from now on, and must not overtake values of this flow.
    Shipments unsent;
    for (const auto& flow : flows_) flow->TakeUnsent(unsent);
    Requeue(std::move(unsent));
    const auto is_busy = [](const auto& flow) { return flow->has_unaccepted(); };
    if (receivers_ > 0 && std::ranges::any_of(flows_, is_busy)) return;
    outcomes_.GiveBack(waiting_);
    if (reason && flows_.empty() && (conflict_ || !options_.stay_open)) Release();
  }
  if (count == receivers_ && reason == reason_) return;
  receivers_ = count;
  reason_ = reason;
  outlet_->SetReceivers(count, reason);
}

// Rejects the values that have come back from receivers which are all closed.
void Distributor::Release() {
  const Status why =
      conflict_ ? conflict_->status
                : absl::FailedPreconditionError("the channel is closed: " + departure_->ToString());
  for (Shipment& shipment : waiting_) {
    outcomes_.Fail(shipment, SendOutcome::kRejected, nullptr, why);
  }
  waiting_.clear();
}

void Distributor::Expire(Time now) {
  Time next = kNever;
  for (const auto& flow : flows_) next = std::min(next, flow->Expire(now));
  const bool has_receivers = std::ranges::any_of(flows_, [](const auto& flow) {
    return flow->phase() == Phase::kOpen && !flow->receiver().suspect;
  });
  for (Shipment& shipment : waiting_) {
    if (shipment.value.deadline <= now) {
      ExpireQueued(outcomes_, shipment, has_receivers);
    } else {
      next = std::min(next, shipment.value.deadline);
    }
  }
  std::erase_if(waiting_, [](const Shipment& shipment) { return shipment.finished; });
  expires_at_ = std::max(next, now + kExpiryPauseMin);
}

void Distributor::ServeRequests(Time now) {
  const Outlet::Requests requests = outlet_->TakeRequests();
  if (requests.room) asks_until_ = now + limits::kCreditLease;
  if (asks_until_ <= now) asks_until_.reset();
  if (!requests.withdrawal) return;
  for (const auto& flow : flows_) flow->DropWithdrawn();
  for (Shipment& shipment : waiting_) outcomes_.EndIfWithdrawn(shipment);
  std::erase_if(waiting_, [](const Shipment& shipment) { return shipment.finished; });
}

// ---- The choice of the receiver

void Distributor::Assign(Time now) {
  const ReceiverChoice choice = options_.choice;
  if (choice == ReceiverChoice::kBroadcast) {
    while (!waiting_.empty() && AssignCopies()) waiting_.pop_front();
    return;
  }
  if (choice != ReceiverChoice::kByKey) {
    const auto is_opening = [](const auto& flow) { return flow->phase() == Phase::kOpening; };
    if (!started_ && now < starts_at_ && std::ranges::any_of(flows_, is_opening)) return;
    started_ = started_ || !flows_.empty();
    MoveBlocked();
  }
  for (; !waiting_.empty(); waiting_.pop_front()) {
    Shipment& first = waiting_.front();
    SendingFlow* const flow =
        choice == ReceiverChoice::kByKey ? ChooseByKey(first) : Choose(first, /*in_order=*/false);
    if (flow == nullptr) return;
    flow->Add(std::move(first));
  }
}

SendingFlow* Distributor::Choose(const Shipment& shipment, bool in_order) {
  SendingFlow* best = nullptr;
  size_t best_turn = 0;
  for (size_t turn = turn_; turn < turn_ + flows_.size(); ++turn) {
    SendingFlow& flow = *flows_[turn % flows_.size()];
    if (flow.receiver().suspect || !flow.HasCreditFor(shipment)) continue;
    if (in_order && !flow.KeepsOrder(shipment)) continue;
    if (best != nullptr && flow.spare().slots <= best->spare().slots) continue;
    best = &flow;
    best_turn = turn;
    if (options_.choice == ReceiverChoice::kRoundRobin) break;
  }
  if (best != nullptr) turn_ = best_turn + 1;
  return best;
}

SendingFlow* Distributor::ChooseByKey(const Shipment& shipment) const {
  SendingFlow* best = nullptr;
  uint64_t best_weight = 0;
  for (const auto& flow : flows_) {
    if (!IsCandidate(*flow) || flow->receiver().suspect) continue;
    const uint64_t weight = KeyWeight(shipment.value.key_hash, flow->receiver().receiver);
    if (best != nullptr && weight <= best_weight) continue;
    best = flow.get();
    best_weight = weight;
  }
  return best;
}

// A suspect gets its copy, too: it is a receiver until it has failed.
bool Distributor::AssignCopies() {
  const size_t count =
      std::ranges::count_if(flows_, [](const auto& flow) { return IsCandidate(*flow); });
  if (count == 0) return false;
  Shipments copies = Outcomes::Copy(std::move(waiting_.front()), count);
  auto copy = copies.begin();
  for (const auto& flow : flows_) {
    if (IsCandidate(*flow)) flow->Add(std::move(*copy++));
  }
  return true;
}

// A value that a receiver has sent back may go to another one, if it is in order there.
void Distributor::MoveBlocked() {
  for (const auto& flow : flows_) {
    while (const Shipment* blocked = flow->FirstBlocked()) {
      SendingFlow* const other = Choose(*blocked, /*in_order=*/true);
      if (other == nullptr) break;
      other->Add(flow->TakeFirst());
    }
  }
}

// The outlet counts values, so the bytes of the credit are converted by the size of recent values.
size_t Distributor::Window() const {
  std::optional<size_t> window;
  const bool needs_all = options_.choice == ReceiverChoice::kBroadcast;
  for (const auto& flow : flows_) {
    if (!IsCandidate(*flow) || (flow->receiver().suspect && !needs_all)) continue;
    const Credit spare = flow->spare();
    const size_t values = std::min(spare.slots, spare.bytes / typical_bytes_);
    window = needs_all ? std::min(window.value_or(values), values) : window.value_or(0) + values;
  }
  return window.value_or(0);
}

// A receiver that has not answered yet may have room. A broadcast needs room in all.
bool Distributor::IsFull() const {
  if (CountRemote() == 0) return false;
  const bool needs_all = options_.choice == ReceiverChoice::kBroadcast;
  for (const auto& flow : flows_) {
    if (!IsCandidate(*flow) || (flow->receiver().suspect && !needs_all)) continue;
    const Credit spare = flow->spare();
    const bool full = flow->phase() == Phase::kOpen && (spare.slots == 0 || spare.bytes == 0);
    if (full == needs_all) return full;
  }
  return !needs_all;
}

// ---- The end

void Distributor::Stop(const Status& why, bool farewell, Time now) {
  const EndState state = outlet_->state();
  for (const auto& flow : flows_) {
    if (farewell) {
      flow->Close(state.closed ? state.reason : std::nullopt, now);
      flow->Transmit({}, now);
    }
    flow->Abandon(now);
    Recover(*flow);
  }
  flows_.clear();
  outcomes_.GiveBack(waiting_);
  for (Shipment& shipment : waiting_) {
    outcomes_.Fail(shipment, SendOutcome::kRejected, nullptr,
                   absl::FailedPreconditionError(why.message()));
  }
  waiting_.clear();
  outcomes_.Flush(0);
}

bool Distributor::drained() const {
  return flows_.empty() || (outcomes_.unfinished() == 0 && !closed_);
}

void Distributor::Describe(std::vector<RemoteEnd>& ends) const {
  for (const auto& flow : flows_) {
    const Listing& receiver = flow->receiver();
    if (!flow->active() || !IsRemote(receiver)) continue;
    ends.push_back({RemoteEnd::Kind::kReceiver, *receiver.node, outlet_->name(), receiver.type,
                    flow->spare().slots, flow->in_flight(), receiver.suspect});
  }
}

}  // namespace quern::channel
