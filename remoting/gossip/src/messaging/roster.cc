#include "messaging/roster.h"

#include <algorithm>
#include <utility>

#include "messaging/callback_gate.h"

namespace quern::gossip {
namespace {

Event::Kind KindOf(MemberChange change) {
  switch (change) {
    case MemberChange::kJoined:
      return Event::kJoined;
    case MemberChange::kUpdated:
      return Event::kUpdated;
    case MemberChange::kSuspect:
      return Event::kSuspect;
    case MemberChange::kAlive:
      return Event::kAlive;
    case MemberChange::kFailed:
      return Event::kFailed;
    case MemberChange::kLeft:
      return Event::kLeft;
    case MemberChange::kRemoved:
      break;
  }
  return Event::kRemoved;
}

}  // namespace

Roster::Roster(std::shared_ptr<Bridge> bridge, const MemberId& self, size_t expected,
               std::unique_ptr<Random> random)
    : bridge_(std::move(bridge)), self_id_(self), random_(std::move(random)), expected_(expected) {}

void Roster::SetSelf(const Member& self) {
  const absl::MutexLock lock(&mutex_);
  members_[self_id_] = std::make_shared<const Member>(self);
}

void Roster::Apply(MemberChange change, const Member& member) {
  const auto shared = std::make_shared<const Member>(member);
  Change([&] {
    mutex_.AssertHeld();
    SharedMember& entry = members_[member.id];
    if (entry != nullptr && entry->live()) --live_;
    SharedMember before = std::exchange(entry, shared);
    if (change == MemberChange::kRemoved) {
      members_.erase(member.id);
    } else if (member.live()) {
      ++live_;
    }
    return QueuedEvent{KindOf(change), shared, {}, QuorumHolds(), std::move(before)};
  });
}

void Roster::SetExpected(size_t expected) {
  Change([&] {
    mutex_.AssertHeld();
    expected_ = expected;
    return std::nullopt;
  });
}

void Roster::SetIsolated(bool isolated) {
  Change([&] {
    mutex_.AssertHeld();
    isolated_ = isolated;
    return std::nullopt;
  });
}

void Roster::Close() {
  Change([&]() -> std::optional<QueuedEvent> {
    mutex_.AssertHeld();
    Member self = *members_.at(self_id_);
    self.state = MemberState::kLeft;
    members_ = {{self_id_, std::make_shared<const Member>(std::move(self))}};
    live_ = 0;
    closed_ = true;
    return std::nullopt;
  });
}

void Roster::Change(absl::FunctionRef<std::optional<QueuedEvent>()> change) {
  std::vector<std::shared_ptr<EventQueue>> queues;
  {
    const absl::MutexLock lock(&mutex_);
    if (closed_) return;
    const bool had_quorum = QuorumHolds();
    std::vector<QueuedEvent> events;
    if (std::optional<QueuedEvent> event = change()) events.push_back(*std::move(event));
    if (QuorumHolds() != had_quorum && !closed_) {
      const Event::Kind kind = had_quorum ? Event::kQuorumLost : Event::kQuorumGained;
      events.push_back({kind, members_.at(self_id_), {}, !had_quorum});
    }
    for (const auto& weak : queues_) {
      const std::shared_ptr<EventQueue> queue = weak.lock();
      if (queue == nullptr) continue;
      const auto push = [&](const QueuedEvent& event) { return queue->Push(event); };
      if (!std::ranges::all_of(events, push)) queue->Push(Snapshot());
      if (closed_) queue->Close();
      queues.push_back(queue);
    }
  }
  for (const auto& queue : queues) queue->Notify();
  changed_.NotifyAll();
}

QueuedEvent Roster::Snapshot() const {
  QueuedEvent snapshot{Event::kSnapshot, members_.at(self_id_), {}, QuorumHolds()};
  for (const auto& [id, member] : members_) {
    if (member->live()) snapshot.members.push_back(member);
  }
  return snapshot;
}

SharedMember Roster::Find(const MemberId& id) const {
  const absl::MutexLock lock(&mutex_);
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : found->second;
}

std::vector<SharedMember> Roster::Select(Scope scope, const Filter& filter) const {
  std::vector<SharedMember> members;
  {
    const absl::MutexLock lock(&mutex_);
    for (const auto& [id, member] : members_) {
      if (scope == Scope::kPeers && id == self_id_) continue;
      if (scope == Scope::kAll || member->live()) members.push_back(member);
    }
  }
  std::erase_if(members, [&](const SharedMember& member) { return !filter.Matches(*member); });
  return members;
}

std::vector<SharedMember> Roster::RandomPeers(size_t count, const Filter& filter) {
  std::vector<SharedMember> peers = Select(Scope::kPeers, filter);
  count = std::min(count, peers.size());
  const absl::MutexLock lock(&mutex_);
  for (size_t i = 0; i < count; ++i) peers[i].swap(peers[i + random_->Below(peers.size() - i)]);
  peers.resize(count);
  return peers;
}

Duration Roster::RandomPause(Duration bound) {
  const absl::MutexLock lock(&mutex_);
  return Duration(random_->Below(bound.count()));
}

size_t Roster::live() const {
  const absl::MutexLock lock(&mutex_);
  return live_;
}

size_t Roster::expected() const {
  const absl::MutexLock lock(&mutex_);
  return expected_;
}

bool Roster::HasQuorum() const {
  const absl::MutexLock lock(&mutex_);
  return QuorumHolds();
}

Status Roster::Await(Time deadline, absl::FunctionRef<bool()> ready, std::string_view what) {
  const auto closed = [this] { return live() == 0; };
  Status waited = bridge_->Await(changed_, deadline, [&] { return closed() || ready(); }, what);
  return closed() ? absl::CancelledError(bridge_->stopped().message()) : waited;
}

std::shared_ptr<EventQueue> Roster::Subscribe() {
  auto queue = std::make_shared<EventQueue>(bridge_);
  const absl::MutexLock lock(&mutex_);
  queue->Push(Snapshot());
  if (closed_) queue->Close();
  std::erase_if(queues_, [](const auto& weak) { return weak.expired(); });
  queues_.push_back(queue);
  return queue;
}

Registration Roster::OnEvent(std::function<void(const QueuedEvent&)> callback) {
  const std::shared_ptr<EventQueue> queue = Subscribe();
  auto gate = std::make_shared<CallbackGate>(bridge_, [queue, callback = std::move(callback)] {
    const std::optional<QueuedEvent> event = queue->Pop();
    if (event.has_value()) callback(*event);
    return event.has_value();
  });
  queue->WhenReadable(gate->Trigger());
  return Registration(std::move(gate));
}

}  // namespace quern::gossip
