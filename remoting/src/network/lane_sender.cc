#include "network/lane_sender.h"

#include <utility>

#include "connection/wire_convert.h"

namespace quern::remoting {

LaneSender::LaneSender(NetworkContext& env, Connection& connection)
    : env_(env),
      connection_(connection),
      has_chunks_((connection.peer().features & kFeatureChunks) != 0),
      window_((connection.peer().features & kFeatureCredits) != 0
                  ? connection.peer().credits.window_bytes
                  : SendWindow::kUnlimited) {}

bool LaneSender::Send(const QueuedMessage& message, Origin origin, std::string* large_body,
                      Time now) {
  const bool is_reply = origin.source == nullptr;
  if (!is_reply) window_.Charge(*origin.source, message.encoded.flow, message.cost);
  if (large_body != nullptr && has_chunks_ && (is_reply || IsWanted(message, now))) {
    Hold(message, origin, large_body);
  } else if (!is_reply && held_.contains(message.pair)) {
    Hold(message, origin, nullptr);
  } else {
    return Write(message, origin, now);
  }
  return false;
}

bool LaneSender::SendRepeat(const QueuedMessage& tell, MessageSource& source) {
  if (!window_.has_credits() || !held_.empty() || !connection_.encoder().AddRepeat(tell.encoded))
    return false;
  env_.counters.user_messages_sent.Add(1);
  window_.Charge(source, tell.encoded.flow, tell.cost);
  window_.OnRepeatWritten();
  return true;
}

QueuedMessage LaneSender::Held::View() const {
  QueuedMessage view = message;
  view.encoded.type_name = type_name;
  view.encoded.fields = fields;
  view.encoded.body = body;
  return view;
}

[[gnu::noinline]] void LaneSender::Hold(const QueuedMessage& message, Origin origin,
                                        std::string* large_body) {
  Held held{.message = message,
            .origin = origin,
            .type_name = std::string(message.encoded.type_name),
            .fields = std::string(message.encoded.fields),
            .body = large_body == nullptr ? std::string(message.encoded.body) : std::string()};
  uint64_t pair = message.pair;
  if (large_body != nullptr) {
    const uint64_t transfer = chunks_.Add(std::move(*large_body));
    if (origin.source == nullptr) pair = transfer;  // replies have no order
    held.message.encoded.transfer = transfer;
    pair_of_[transfer] = pair;
  }
  held_[pair].Push(std::move(held));
}

bool LaneSender::OnArrived(uint64_t transfer) {
  if (!chunks_.OnArrived(transfer)) return false;
  const Time now = env_.clock.Now();
  const auto line = held_.find(pair_of_.at(transfer));
  while (!line->second.empty()) {
    const uint64_t awaited = line->second.front().message.encoded.transfer;
    if (awaited != 0 && !chunks_.HasArrived(awaited)) return true;
    Resume(line->second.Pop(), now);
  }
  held_.erase(line);
  return true;
}

void LaneSender::SendHeld() {
  const Time now = env_.clock.Now();
  for (auto& [pair, line] : std::exchange(held_, {})) {
    while (!line.empty()) Resume(line.Pop(), now);
  }
}

// Writes a held message, with its body if the peer does not have that.
void LaneSender::Resume(Held held, Time now) {
  uint64_t& transfer = held.message.encoded.transfer;
  if (transfer != 0) {
    pair_of_.erase(transfer);
    if (chunks_.HasArrived(transfer)) {
      chunks_.Remove(transfer);
    } else {
      held.body = chunks_.Remove(std::exchange(transfer, 0));
    }
  }
  if (!Write(held.View(), held.origin, now) && transfer != 0) {
    SendChunk({.kind = Chunk::Kind::kDiscard, .transfer = transfer}, false, connection_.writer());
  }
}

bool LaneSender::IsWanted(const QueuedMessage& message, Time now) const {
  return message.is_ask ? env_.requests.asks().Contains(message.encoded.request_id)
                        : now < message.encoded.deadline;
}

// Returns false if the message was not written.
bool LaneSender::Write(const QueuedMessage& message, Origin origin, Time now) {
  if (origin.source == nullptr) return WriteReply(message, now);
  if (!IsWanted(message, now)) {
    Drop(message, origin,
         absl::UnavailableError("the deadline passed before the message could be sent"));
    return false;
  }
  if (env_.fence->ClosedAt(now)) {
    DropFenced(message, origin);
    return false;
  }
  if (const Status status = connection_.encoder().AddUser(message.encoded, now); !status.ok()) {
    Drop(message, origin, status);
    return false;
  }
  env_.counters.user_messages_sent.Add(1);
  window_.OnWritten(*origin.source, origin.number,
                    IsProgramTell(message.is_ask, message.encoded.type_name));
  if (!window_.has_credits()) window_.Refund({message.encoded.flow, 1, message.cost});
  if (message.is_ask) {
    env_.requests.asks().MarkSent(message.encoded.request_id, connection_.generation(),
                                  connection_.encoder().user_messages());
  }
  return true;
}

// Returns false if an error was written instead.
bool LaneSender::WriteReply(const QueuedMessage& reply, Time now) {
  if (!reply.is_error && env_.fence->ClosedAt(now)) {
    // The handler ran, but its result no longer counts.
    env_.counters.user_messages_fenced.Add(1);
    WriteError(
        reply.encoded.request_id,
        {.status = absl::DeadlineExceededError(
             "the node that ran the handler lost its lease before it replied: outcome unknown")});
    return false;
  }
  const Status status = connection_.encoder().AddReply(reply.encoded);
  if (!status.ok()) WriteError(reply.encoded.request_id, UnsentReply(status));
  return status.ok();
}

[[gnu::noinline]] void LaneSender::WriteError(uint64_t request_id, const UserReply& error) {
  const EnvelopeFields fields(error);
  connection_.encoder()
      .AddReply({.fields = fields.bytes(), .request_id = request_id})
      .IgnoreError();
}

[[gnu::noinline]] void LaneSender::DropFenced(const QueuedMessage& message, Origin origin) {
  env_.counters.user_messages_fenced.Add(1);
  Drop(message, origin,
       absl::UnavailableError("cannot send to " + connection_.peer().identity.node_id +
                              ": this node lost its lease"));
}

[[gnu::noinline]] void LaneSender::Drop(const QueuedMessage& message, Origin origin,
                                        const Status& why) {
  window_.Refund({message.encoded.flow, 1, message.cost});
  if (message.is_ask) return env_.requests.FailAsk(message.encoded.request_id, why);
  origin.source->Lose(origin.number, origin.number, std::string(why.message()));
}

uint64_t LaneSender::CountTells() {
  uint64_t tells = window_.CountTells();
  for (auto& [pair, line] : held_) {
    for (const Held& held : line) {
      if (held.origin.source != nullptr && IsProgramTell(held.message.is_ask, held.type_name))
        ++tells;
    }
  }
  return tells;
}

void LaneSender::End(const std::string& why) {
  const Status unsent = absl::UnavailableError(why + " before the message was sent");
  window_.End(why);
  for (auto& [pair, line] : std::exchange(held_, {})) {
    for (const Held& held : line) {
      if (held.origin.source != nullptr) Drop(held.message, held.origin, unsent);
    }
  }
}

}  // namespace quern::remoting
