#include "network/lane_queue.h"

#include <algorithm>
#include <utility>

#include "network/channel.h"

namespace quern::remoting {

[[gnu::flatten]] void LaneQueue::Fetch() {
  origin_.outbox->TakeUser(entry_, lane_ - kUserLane, &messages_, &asks_);
  for (OutboundAsk& ask : asks_) request_ids_.Push(env_->requests.Add(std::move(ask)));
  asks_.clear();
}

void LaneQueue::Bind(Channel& channel) {
  if (std::exchange(channel_, &channel) == &channel) return;
  channel.bound.push_back(this);
  MoveTo(channel.env());
  if (env_ == &origin_) runs_at_origin_ = true;
}

void LaneQueue::Unbind(NetworkContext& home) {
  if (env_ == &origin_) runs_at_origin_ = false;
  channel_ = nullptr;
  MoveTo(home);
}

void LaneQueue::MoveTo(NetworkContext& env) {
  for (uint64_t& id : request_ids_) id = env_->requests.asks().MoveTo(env.requests.asks(), id);
  env.requests.ArmDeadline();
  env_ = &env;
}

void LaneQueue::WriteToChannel() {
  if (!channel_->connection().open()) return;
  if (!empty()) {
    WriteTo(*channel_);
    channel_->ServeChunks();
  }
  Commit(channel_->sender()->window().bytes(), channel_->connection().peer().identity.node_id);
}

// Returns the first message with its request id. The caller pops it.
QueuedMessage LaneQueue::Next() {
  QueuedMessage message = messages_.Front();
  if (message.is_ask) message.encoded.request_id = request_ids_.Pop();
  ++number_;
  return message;
}

// Each message passes here, and GCC's budget for inlining is spent elsewhere. The rare steps are `noinline`.
[[gnu::flatten]] void LaneQueue::WriteTo(Channel& channel) {
  const Time now = env_->clock.Now();
  LaneSender& sender = *channel.sender();
  const auto has_room = [&] {
    return sender.window().has_room() && !channel.HasUnsent(limits::kUnsentBytesHigh);
  };
  while (!empty() && has_room()) {
    QueuedMessage message = Next();
    const bool is_added = sender.Send(message, {this, number_}, messages_.LargeBody(message), now);
    messages_.Pop(message);
    while (is_added && messages_.NextRepeats(&message) && has_room() &&
           sender.SendRepeat(message, *this)) {
      ++number_;
      messages_.Pop(message);
    }
  }
  channel.connection().Flush();
}

void LaneQueue::Fail(const Status& status) {
  const std::string why(status.message());
  while (!empty()) {
    const QueuedMessage message = Next();
    Release({message.encoded.flow, 1, message.cost});
    if (message.is_ask) {
      env_->requests.FailAsk(message.encoded.request_id, status);
    } else {
      Lose(number_, number_, why);
    }
    messages_.Pop(message);
  }
}

void LaneQueue::Lose(uint64_t first, uint64_t last, const std::string& why) {
  if (!unsure_.has_value()) {
    unsure_ = {.address = entry_->address.address, .lane = lane_, .first = first, .why = why};
  }
  unsure_->first = std::min(unsure_->first, first);
  unsure_->last = std::max(unsure_->last, last);
  env_->counters.user_messages_unsure.Add(last - first + 1);
}

void LaneQueue::Commit(uint64_t window_bytes, const std::string& peer_name) {
  if (std::exchange(window_bytes_, window_bytes) != window_bytes || !released_.empty()) {
    origin_.outbox->Release(entry_, lane_ - kUserLane, released_, window_bytes);
    released_.clear();
  }
  if (!unsure_.has_value()) return;
  unsure_->node = peer_name;
  // Posted, because the handler may call the Network.
  env_->executor.Post(env_->lifetime.Guard(
      [handler = env_->handler, event = *std::move(unsure_)] { handler->OnUnsure(event); }));
  unsure_.reset();
}

}  // namespace quern::remoting
