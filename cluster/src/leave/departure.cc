#include "quern/cluster/internal/departure.h"

#include <algorithm>
#include <memory>

#include "member/node_context.h"
#include "quern/cluster/grain_caller.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {
namespace {

// Drained members take the grains once no member is active.
HostRanks::Rank RankAmongHosts(const View& view, const Member& self, std::string_view kind) {
  const bool any_stays_active = std::ranges::any_of(view.members, [&](const Member& other) {
    return &other != &self && other.state == MemberState::kActive;
  });
  const MemberState serving = any_stays_active ? MemberState::kActive : MemberState::kLeaving;
  HostRanks::Rank rank = HostRanks::Rank::kLast;
  for (const Member& other : view.members) {
    if (&other == &self || other.state != serving || other.departs() || !other.Hosts(kind))
      continue;
    if (other.incarnation < self.incarnation) return HostRanks::Rank::kYounger;
    rank = HostRanks::Rank::kOldest;
  }
  return rank;
}

}  // namespace

HostRanks Departure::Ranks() const {
  const absl::MutexLock lock(&mutex_);
  if (context_ == nullptr) return {};
  const absl::MutexLock view_lock(&context_->view_mutex);
  const View* const view = context_->view.get();
  const Member* const self = view == nullptr ? nullptr : view->Find(context_->process_id);
  if (self == nullptr) return {};
  HostRanks ranks;
  for (const std::string& kind : self->kinds) {
    ranks.of_kind[kind] = RankAmongHosts(*view, *self, kind);
  }
  if (self->state != MemberState::kActive) return ranks;
  const bool is_last = std::ranges::any_of(
      ranks.of_kind, [](const auto& kind) { return kind.second == HostRanks::Rank::kLast; });
  for (const Member& other : view->members) {
    if (is_last && other.departs()) ranks.leaving.push_back(other.node_id);
  }
  return ranks;
}

void Departure::Hold() {
  const absl::MutexLock lock(&mutex_);
  holds_ = true;
}

void Departure::Release() {
  const absl::MutexLock lock(&mutex_);
  holds_ = false;
}

std::optional<Time> Departure::held_until() const {
  const absl::MutexLock lock(&mutex_);
  return holds_ ? held_until_ : std::nullopt;
}

// Each open call holds `open`.
std::function<bool()> Departure::AnnounceStopOfActors(Duration timeout) {
  const auto open = std::make_shared<int>();
  const absl::MutexLock lock(&mutex_);
  if (context_ != nullptr) {
    context_->scoped_io->Post([&context = *context_, open, timeout] {
      v1::GrainsGone notice;
      notice.set_actors_stop(true);
      for (const remoting::PeerAddress& peer : context.Peers())
        context.network->CallSystem(peer, Pack(notice), timeout, [open](const auto&) {});
    });
  }
  return [weak = std::weak_ptr(open)] { return weak.expired(); };
}

void Departure::Attach(NodeContext& context, GrainCaller& caller) {
  const absl::MutexLock lock(&mutex_);
  context_ = &context;
  caller_ = &caller;
}

void Departure::Detach(const NodeContext& context) {
  const absl::MutexLock lock(&mutex_);
  if (context_ != &context) return;
  for (const auto& queue : caller_->WaitingTells()) dropped_ += queue.dropped + queue.open;
  context_ = nullptr;
  caller_ = nullptr;
}

bool Departure::holds() const {
  const absl::MutexLock lock(&mutex_);
  return holds_;
}

void Departure::Await(Time until) {
  const absl::MutexLock lock(&mutex_);
  held_until_ = until;
}

void Departure::AddUnfinished(std::vector<quern::internal::UnfinishedWork>& work) const {
  const absl::MutexLock lock(&mutex_);
  work.push_back({.place = quern::internal::UnfinishedWork::Place::kRoute, .dropped = dropped_});
  if (caller_ == nullptr) return;
  for (auto& queue : caller_->WaitingTells()) work.push_back(std::move(queue));
}

}  // namespace quern::cluster::internal
