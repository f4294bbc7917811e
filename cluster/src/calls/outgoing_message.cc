#include "calls/outgoing_message.h"

#include <string>
#include <utility>

#include "calls/asker_marks.h"
#include "quern/cluster/actor_address.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/wire_namesakes.h"

namespace quern::cluster {
namespace {

[[gnu::noinline]] Status CodecThrew(const RemoteMessage& message, const std::string& what) {
  return absl::InvalidArgumentError("the Codec of " + std::string(message.type_name()) +
                                    " threw: " + what);
}

}  // namespace

Status EncodeBody(const RemoteMessage& message, std::string* body) {
  const auto thrown = quern::internal::ThrownBy([&] { message.Encode(body); });
  return thrown.has_value() ? CodecThrew(message, *thrown)
                            : quern::internal::CheckEnumNames(message, *body);
}

void EncodeInAdvance(RemoteMessage& message) {
  std::string body;
  if (EncodeBody(message, &body).ok()) quern::internal::KeepEncoded(message, std::move(body));
}

[[gnu::flatten]] OutgoingMessage::OutgoingMessage(remoting::Network& network,
                                                  const RemoteMessage& message)
    : network_(network), wire_(message.expects_reply() ? memory_->ask : memory_->tell) {
  quern::internal::Overwrite(message.type_name(), &wire_.type_name);
  wire_.layouts = message.layouts();
  wire_.body.clear();
  encoded_ = quern::internal::CheckNamesakes(message);
  if (encoded_.ok()) encoded_ = EncodeBody(message, &wire_.body);
  const SenderStamp& sender = message.sender();
  if (!sender.grain.kind.empty() || !wire_.sender.grain.kind.empty())
    wire_.sender.grain = sender.grain;
  wire_.sender.epoch = sender.epoch;
  wire_.sender.actor_id = sender.actor_id;
  wire_.headers = message.headers();
  if (&wire_ == &memory_->tell) return;
  wire_.deadline = message.deadline();
  wire_.number = message.ask_number();
  message.CopyCallChain(&wire_.call_chain);
  MarkAskers(wire_.call_chain, network.identity().process_id);
}

OutgoingMessage::~OutgoingMessage() {
  if (wire_.body.capacity() > quern::internal::kScratchBytesKept) std::string().swap(wire_.body);
}

void OutgoingMessage::KeepIn(RemoteMessage& message) const {
  if (encoded_.ok()) quern::internal::KeepEncoded(message, wire_.body);
}

TellResult OutgoingMessage::Tell(const remoting::PeerAddress& peer, RemoteMessage& message,
                                 IfFull if_full) {
  if (!encoded_.ok()) {
    std::move(message).Fail(encoded_);
    return TellResult::kUnreachable;
  }
  const TellResult sent = network_.TellBorrowed(peer, wire_);
  if (sent == TellResult::kFull && if_full == IfFull::kKeep) return sent;
  if (sent == TellResult::kAccepted) {
    quern::internal::FinishEnvelope(std::move(message).release());
    return sent;
  }
  Fail(peer, message, sent);
  return sent;
}

[[gnu::noinline]] void OutgoingMessage::Fail(const remoting::PeerAddress& peer,
                                             RemoteMessage& message, TellResult sent) const {
  const std::string target = wire_.grain.kind.empty()
                                 ? std::string(SplitActorPath(wire_.actor_path).path)
                                 : wire_.grain.ToString();
  std::move(message).Fail(WhyNotSent("tell " + target + " " + wire_.type_name, wire_.body.size(),
                                     sent, peer, network_.message_bytes_max()));
}

}  // namespace quern::cluster
