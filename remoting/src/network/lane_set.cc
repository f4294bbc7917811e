#include "network/lane_set.h"

#include <utility>

#include <absl/container/inlined_vector.h>

#include "network/channel.h"
#include "network/peers.h"

namespace quern::remoting {

LaneSet::LaneSet(NetworkContext& env, FlushOnExecutor flush)
    : env_(env), flush_(std::move(flush)) {}

void LaneSet::Add(Channel& channel) { channels_[channel.id] = &channel; }

void LaneSet::Remove(const Channel& channel) { channels_.erase(channel.id); }

Channel* LaneSet::Find(uint64_t id) const {
  const auto found = channels_.find(id);
  return found == channels_.end() || !found->second->connection().open() ? nullptr : found->second;
}

[[gnu::flatten]] void LaneSet::SendReplies(MessageQueue& replies) {
  if (replies.empty()) return;
  absl::InlinedVector<Channel*, 64> touched;
  const Time now = env_.clock.Now();
  for (Channel* channel = nullptr; !replies.empty();) {
    const QueuedMessage reply = replies.Front();
    if (channel == nullptr || channel->id != reply.channel) channel = Find(reply.channel);
    if (channel != nullptr && channel->connection().open()) {
      if (!std::exchange(channel->flush_queued, true)) touched.push_back(channel);
      channel->receiver()->OnAnswered(reply.encoded.request_id);
      channel->sender()->Send(reply, {}, replies.LargeBody(reply), now);
      if (reply.is_large) channel->ServeChunks();
    }
    replies.Pop(reply);
  }
  for (Channel* channel : touched) {
    channel->flush_queued = false;
    channel->connection().Flush();
  }
}

void LaneSet::CancelAsks(const std::vector<uint64_t>& numbers) {
  std::vector<AskDone> ended(numbers.size());  // they own messages, so they end without the lock
  const HolderIfAny lock(env_.lock);
  std::vector<Channel*> touched;
  for (size_t i = 0; i < numbers.size(); ++i) {
    Channel* const channel = Find(env_.requests.asks().Forget(numbers[i], &ended[i]));
    if (channel == nullptr) continue;
    channel->connection().encoder().AddCancel(PendingRequests::Asks::IdOf(numbers[i]));
    touched.push_back(channel);
  }
  for (Channel* channel : touched) channel->connection().Flush();
}

CloseReason LaneSet::OnCredits(Channel& channel, std::string_view body) {
  if (!ReadCredits(body, &credits_) || !channel.sender()->window().OnCredits(credits_)) {
    return CloseReason::kMalformedFrame;
  }
  channel.Continue();
  return CloseReason::kNone;
}

size_t LaneSet::Drain() {
  env_.outbox->Take(&taken_);
  for (const uint64_t channel : taken_.reporting) reports_.SendNow(channel);
  SendReplies(taken_.replies);
  for (Outbox::Entry* entry : taken_.peers) {
    if (!WriteFor(*entry)) AddErrand([this, peer = entry->address] { flush_(peer); });
  }
  env_.requests.ArmDeadline();
  return taken_.messages;
}

// Returns false if messages are left that have no channel in this set.
bool LaneSet::WriteFor(Outbox::Entry& entry) {
  if (entry.queue == nullptr) return false;
  bool all = true;
  for (LaneQueue& lane : entry.queue->user()) {
    if (&lane.origin() != &env_) continue;
    if (!lane.runs_at_origin()) {
      all = all && !env_.outbox->HasUser(&entry, lane.lane() - kUserLane);
      continue;
    }
    lane.Fetch();
    lane.WriteToChannel();
  }
  return all;
}

bool LaneSet::IsNewViewVersion(uint64_t version) {
  if (version <= env_.local.view_version) return false;
  const Time now = env_.clock.Now();
  if (version <= view_told_ && now - view_told_at_ < limits::kViewVersionRepeat) return false;
  view_told_ = version;
  view_told_at_ = now;
  return true;
}

void LaneSet::AddErrand(std::function<void()> errand) {
  errands_.push_back(std::move(errand));
  if (errands_.size() == 1) env_.executor.Post(env_.lifetime.Guard([this] { RunErrands(); }));
}

void LaneSet::RunErrands() {
  std::vector<std::function<void()>> errands;
  {
    const HolderIfAny lock(env_.lock);
    errands.swap(errands_);
  }
  for (const std::function<void()>& errand : errands) errand();
}

}  // namespace quern::remoting
