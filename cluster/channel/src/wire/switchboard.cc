#include "wire/switchboard.h"

#include <algorithm>
#include <utility>

#include "quern/channel/wire_limits.h"
#include "quern/runtime/check.h"

namespace quern::channel {
namespace {

constexpr Duration kSnapshotDelay = std::chrono::milliseconds(100);
constexpr Duration kListingRetryPause = std::chrono::seconds(1);

}  // namespace

Switchboard::Switchboard(gossip::ExtensionPort& port, Front& front)
    : port_(port),
      front_(front),
      context_{.send = std::bind_front(&Switchboard::Send, this),
               .random = port.random(),
               .self = port.self().id,
               .chunk_bytes = std::min(limits::kChunkBytes, port.packet_bytes_max() / 2)} {
  for (const gossip::Member* peer : port.LivePeers()) OnMemberChange(*peer);
}

void Switchboard::AddOutlet(std::shared_ptr<Outlet> outlet) {
  const Time now = port_.clock().Now();
  const uint64_t id = outlet->id();
  End& end = ends_[id];
  end.channel = Registry::HashOf(outlet->name());
  end.distributor = std::make_unique<Distributor>(context_, std::move(outlet), now);
  end.distributor->SetListings(registry_.Find(end.channel), now);
  Run(id);
}

void Switchboard::AddInlet(std::shared_ptr<Inlet> inlet) {
  const uint64_t id = inlet->id();
  ends_[id].collector = std::make_unique<Collector>(context_, std::move(inlet));
  Run(id);
}

void Switchboard::Wake(uint64_t id) { Run(id); }

// ---- Frames

void Switchboard::Send(const MemberId& to, const v1::Frame& frame) {
  static_cast<void>(frame.SerializeToString(&outgoing_));
  if (to == context_.self) {
    return port_.executor().Post([this, bytes = outgoing_] { OnPacket(context_.self, bytes); });
  }
  ++context_.counters.frames_sent;
  port_.Send(to, outgoing_).IgnoreError();  // a probe finds the gap
}

void Switchboard::OnPacket(const MemberId& from, std::string_view bytes) {
  QUERN_DCHECK(port_.executor().IsCallerSerialized());
  // A member that is not live cannot be answered. It repeats its frames if it returns.
  const gossip::Member* const member = port_.Find(from);
  if (member == nullptr || !member->live()) return;
  if (from != context_.self) ++context_.counters.frames_received;
  v1::Frame& frame = incoming_;
  if (!frame.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return port_.Report("malformed_channel_frame",
                        "a frame of a channel is dropped: check its sender's version",
                        member->ToString());
  }
  if (frame.kind_case() == v1::Frame::KIND_NOT_SET) return;  // of a later version

  const Time now = port_.clock().Now();
  const auto found = ends_.find(frame.has_state() ? frame.sender() : frame.receiver());
  End* const end = found == ends_.end() ? nullptr : &found->second;
  if (frame.has_state()) {
    if (end != nullptr && end->distributor) end->distributor->OnState(from, frame, now);
  } else if (end == nullptr || !end->collector || !end->collector->OnFrame(*member, frame, now)) {
    AnswerUnknown(from, frame);
  }
  if (end != nullptr) Mark(found->first, *end);
}

void Switchboard::AnswerUnknown(const MemberId& to, const v1::Frame& frame) {
  v1::Frame answer;
  answer.set_sender(frame.sender());
  answer.set_receiver(frame.receiver());
  answer.set_flow(frame.flow());
  answer.set_token(frame.token());
  answer.mutable_state();
  Send(to, answer);
}

// ---- Members

void Switchboard::OnMemberChange(const gossip::Member& member) {
  front_.OnMember(member);
  const Time now = port_.clock().Now();
  const std::vector<uint64_t> channels = registry_.Update(member);
  if (channels.empty() && member.live()) return;
  for (auto& [id, end] : ends_) {
    const bool touched = end.distributor && std::ranges::binary_search(channels, end.channel);
    if (touched) end.distributor->SetListings(registry_.Find(end.channel), now);
    if (!member.live() && end.distributor) end.distributor->OnMemberLost(member.id, now);
    if (!member.live() && end.collector) end.collector->OnMemberLost(member.id);
    if (touched || !member.live()) Mark(id, end);
  }
}

void Switchboard::OnPeerReset(const MemberId& peer) {
  for (auto& [id, end] : ends_) {
    if (!end.distributor) continue;
    end.distributor->OnPeerReset(peer, port_.clock().Now());
    Mark(id, end);
  }
}

void Switchboard::List(End& end) {
  const Inlet& inlet = end.collector->inlet();
  const bool wanted = !end.collector->ended();
  if (end.listed == wanted) return;
  const std::string key = Registry::KeyOf(inlet.name(), inlet.id());
  if (!wanted) {
    port_.EraseMetadata(key);
  } else if (const Status set = port_.SetMetadata(key, inlet.type_name()); !set.ok()) {
    end.due = std::min(end.due, port_.clock().Now() + kListingRetryPause);
    return port_.Report("receiver_not_listed",
                        "other members cannot send to a receiver: erase some metadata",
                        set.ToString());
  }
  end.listed = wanted;
  // Changes of one turn travel together, and do not wait for Timing::metadata_delay.
  port_.executor().Post([this] { port_.FlushMetadata(); });
}

// ---- Running the ends

void Switchboard::Mark(uint64_t id, End& end) {
  QUERN_DCHECK(port_.executor().IsCallerSerialized());
  if (std::exchange(end.marked, true)) return;
  if (marked_.empty()) port_.executor().Post([this] { RunMarked(); });
  marked_.push_back(id);
}

void Switchboard::RunMarked() {
  for (const uint64_t id : marked_) Run(id);
  marked_.clear();
}

void Switchboard::Run(uint64_t id) {
  QUERN_DCHECK(port_.executor().IsCallerSerialized());
  const auto found = ends_.find(id);
  if (found == ends_.end()) return;
  End& end = found->second;
  const Time now = port_.clock().Now();
  end.marked = false;
  end.due = end.distributor ? end.distributor->Run(now) : end.collector->Run(now);
  if (end.collector) {
    List(end);
    if (end.collector->ended()) front_.OnUnlisted(end.collector->inlet());
  }
  snapshot_at_ = std::min(snapshot_at_, now + kSnapshotDelay);
  SetTimer(std::min(end.due, snapshot_at_));
  if (end.distributor ? end.distributor->finished() : end.collector->finished()) ends_.erase(found);
}

void Switchboard::SetTimer(Time due) {
  if (due >= timer_at_) return;
  if (timer_ != 0) port_.executor().Cancel(timer_);
  timer_at_ = due;
  const Duration delay = std::max(due - port_.clock().Now(), Duration::zero());
  timer_ = port_.executor().PostAfter(delay, [this] { OnTimer(); });
}

void Switchboard::OnTimer() {
  timer_ = 0;
  timer_at_ = kNever;
  const Time now = port_.clock().Now();
  if (now >= snapshot_at_) {
    snapshot_at_ = kNever;
    WireSnapshot snapshot = context_.counters;
    for (const auto& [id, end] : ends_) {
      end.distributor ? end.distributor->Describe(snapshot.ends)
                      : end.collector->Describe(snapshot.ends);
    }
    front_.OnSnapshot(std::move(snapshot));
  }
  Time next = snapshot_at_;
  for (auto& [id, end] : ends_) {
    if (end.due <= now) {
      Mark(id, end);
    } else {
      next = std::min(next, end.due);
    }
  }
  SetTimer(next);
}

// ---- The end

bool Switchboard::Drain() {
  bool drained = true;
  for (auto& [id, end] : ends_) {
    if (end.collector) end.collector->End(end.collector->inlet().state().reason);
    end.distributor ? end.distributor->Run(port_.clock().Now())
                    : end.collector->Run(port_.clock().Now());
    drained = drained && (end.distributor ? end.distributor->drained() : end.collector->drained());
    Mark(id, end);
  }
  return drained;
}

void Switchboard::Stop(const Status& why, bool farewell) {
  const Time now = port_.clock().Now();
  for (auto& [id, end] : ends_) {
    if (end.distributor) end.distributor->Stop(why, farewell, now);
    if (!end.collector || !farewell) continue;
    end.collector->End(end.collector->inlet().state().reason);
    end.collector->Run(now);
  }
  ends_.clear();
  if (timer_ != 0) port_.executor().Cancel(timer_);
}

}  // namespace quern::channel
