#include "network/lane_receiver.h"

#include <optional>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/internal/foreign_epoch.h"
#include "quern/runtime/internal/wake_batch.h"

namespace quern::remoting {

Status TooManyRequests() {
  return absl::ResourceExhaustedError(
      "too many requests on this connection await a reply; try again later");
}

LaneReceiver::LaneReceiver(NetworkContext& env, Connection& connection, uint64_t window_bytes)
    : env_(env),
      connection_(connection),
      has_credits_((connection.peer().features & kFeatureCredits) != 0),
      foreign_mark_(quern::internal::ForeignMark(env.local.identity.datacenter,
                                                 connection.peer().identity.datacenter)),
      window_(
          env.budget,
          {.window_bytes = window_bytes,
           .report_messages = connection.peer().credits.report_messages,
           .report_bytes = connection.peer().credits.report_bytes},
          [outbox = env.outbox.get(), id = connection.generation()] { outbox->ReportCredits(id); },
          [loop = env.loop] {
            if (loop != nullptr) loop->OnHandled();
          }),
      // More than a sender begins, because the messages of earlier bodies may be on their way.
      bodies_(env.wire.connection_bytes_max + 2 * limits::kTransferBytesMax) {}

[[gnu::noinline]] bool LaneReceiver::TakeBody(uint64_t transfer, std::string* body) {
  quern::internal::WakeBatch::
      FlushThread();  // earlier messages do not wait while this one is decoded
  std::optional<std::string> taken = bodies_.Take(transfer);
  if (!taken.has_value()) {
    connection_.Close(CloseReason::kMalformedFrame, "a message came before its chunks");
    return false;
  }
  *body = *std::move(taken);
  return true;
}

[[gnu::flatten]] void LaneReceiver::OnUser(const Arrival& arrival, UserMessage& message,
                                           const Status& refusal) {
  if (arrival.transfer != 0 && !TakeBody(arrival.transfer, &message.body)) return;
  if (window_.overdrawn()) return connection_.Close(CloseReason::kLimit, "the window was ignored");
  env_.counters.user_messages_received.Add(1);
  Credit credit = window_.Charge(has_credits_ ? arrival.flow : 0, CostOf(message));
  Replier replier;
  if (arrival.request_id != 0) {
    replier = Replier(env_.outbox, connection_.generation(), arrival.request_id);
    if (++asks_open_ > limits::kRequestsInFlightMax)
      return Refuse(TooManyRequests(), std::move(replier));
  }
  if (!refusal.ok()) return Refuse(refusal, std::move(replier));
  quern::internal::MarkForeign(foreign_mark_, &message.sender.epoch);
  std::weak_ptr<RemoteAsker> asker;
  message.asker = &asker;
  delivering_ = arrival.request_id;
  Deliver(message, std::move(credit), std::move(replier));
  message.asker = nullptr;
  if (std::exchange(delivering_, 0) != 0 && !asker.expired()) {
    askers_[arrival.request_id] = std::move(asker);
  }
}

void LaneReceiver::OnTells(const Arrival& arrival, UserMessage& message,
                           std::span<GroupedTell> tells) {
  if (window_.overdrawn()) return connection_.Close(CloseReason::kLimit, "the window was ignored");
  env_.counters.user_messages_received.Add(tells.size());
  for (GroupedTell& tell : tells) {
    tell.credit = window_.Charge(has_credits_ ? arrival.flow : 0, CostOf(tell.body));
  }
  quern::internal::MarkForeign(foreign_mark_, &message.sender.epoch);
  const ReleaserIfAny unlocked(env_.lock);
  env_.lane_handler->OnLaneTells(env_.reader, connection_.peer().identity, message, tells);
  for (GroupedTell& tell : tells) tell.credit = {};  // those of refused tells, without the lock
}

void LaneReceiver::OnAhead(std::span<const UserMessage* const> messages) {
  const ReleaserIfAny unlocked(env_.lock);
  env_.lane_handler->OnLaneAhead(env_.reader, messages);
}

void LaneReceiver::Deliver(UserMessage& message, Credit&& credit, Replier&& replier) {
  const NodeIdentity& from = connection_.peer().identity;
  if (env_.lane_handler == nullptr) {
    return env_.handler->OnBorrowedMessage(from, message, std::move(credit), std::move(replier));
  }
  const ReleaserIfAny unlocked(env_.lock);
  env_.lane_handler->OnLaneMessage(env_.reader, from, message, std::move(credit),
                                   std::move(replier));
}

[[gnu::noinline]] void LaneReceiver::Refuse(const Status& why, Replier replier) {
  UserReply reply{.status = why};
  if (replier) return std::move(replier).Send(reply);
  const ReleaserIfAny unlocked(env_.lock);
  env_.logger.Log(LogLevel::kWarn, "a message from a peer was refused",
                  {{"peer", connection_.peer().identity.node_id}, {"why", why.ToString()}});
}

[[gnu::flatten]] void LaneReceiver::OnReply(const Arrival& arrival, UserReply& reply) {
  if (arrival.transfer != 0 && !TakeBody(arrival.transfer, &reply.body)) return;
  quern::internal::MarkForeign(foreign_mark_, &reply.sender.epoch);
  env_.requests.OnReply(connection_.generation(), arrival.request_id, reply);
}

// The Replier answers ABORTED when its handler has dropped it, which ends the request here as any
// reply does. The peer ignores that reply.
void LaneReceiver::OnCancel(uint64_t request_id) {
  std::weak_ptr<RemoteAsker>* const found = askers_.Find(request_id);
  if (found == nullptr) return;
  const std::weak_ptr<RemoteAsker> weak = std::move(*found);
  askers_.Erase(found);
  const ReleaserIfAny unlocked(env_.lock);
  if (const std::shared_ptr<RemoteAsker> asker = weak.lock()) asker->GiveUp();
}

void LaneReceiver::OnChunk(const Chunk& chunk) {
  if (chunk.kind == Chunk::Kind::kDiscard) {
    bodies_.Take(chunk.transfer);
    return;
  }
  switch (bodies_.Add(chunk)) {
    case ChunkAssembler::Result::kIncomplete:
      return;
    case ChunkAssembler::Result::kComplete:
      return SendChunk({.kind = Chunk::Kind::kArrived, .transfer = chunk.transfer}, false,
                       connection_.writer());
    case ChunkAssembler::Result::kMalformed:
      return connection_.Close(CloseReason::kMalformedFrame, "a chunk does not fit its body");
    case ChunkAssembler::Result::kTooMuch:
      return connection_.Close(CloseReason::kLimit, "too many large bodies at a time");
  }
}

void LaneReceiver::OnAnswered(uint64_t request_id) {
  QUERN_DCHECK(asks_open_ > 0);
  --asks_open_;
  askers_.Erase(request_id);
  if (delivering_ == request_id) delivering_ = 0;
}

bool LaneReceiver::Report(Credits* credits) {
  if (!has_credits_) return false;
  if (window_.Collect(credits)) {
    WriteCredits(*credits, connection_.writer());
    connection_.Flush();
  }
  return !window_.settled();
}

}  // namespace quern::remoting
