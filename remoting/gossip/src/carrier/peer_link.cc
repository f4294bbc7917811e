#include "carrier/peer_link.h"

#include <algorithm>
#include <utility>

#include "carrier/carrier_limits.h"
#include "quern/remoting/limits.h"

namespace quern::gossip {
namespace {

using Kind = LinkMessage::Kind;
using remoting::CloseReason;

Status StatusOf(const LinkMessage& error) {
  const bool is_known =
      error.label > 0 && error.label <= static_cast<uint8_t>(absl::StatusCode::kUnauthenticated);
  return Status(is_known ? static_cast<absl::StatusCode>(error.label) : absl::StatusCode::kUnknown,
                std::string(error.bytes.substr(0, remoting::limits::kStatusMessageBytesMax)));
}

}  // namespace

// The right to answer one call. The copies of a Respond share it.
class PeerLink::Answer {
 public:
  Answer(std::weak_ptr<PeerLink> link, uint32_t call) : link_(std::move(link)), call_(call) {}
  Answer(const Answer&) = delete;
  Answer& operator=(const Answer&) = delete;
  ~Answer() {
    if (!link_.expired())
      Give(absl::AbortedError("the receiver dropped the request without a reply"));
  }

  void Give(const StatusOr<std::string>& reply) {
    if (const auto link = std::exchange(link_, {}).lock()) link->Reply(call_, reply);
  }

 private:
  std::weak_ptr<PeerLink> link_;
  const uint32_t call_;
};

PeerLink::PeerLink(const Parts& parts, Peer peer)
    : parts_(parts),
      peer_(std::move(peer)),
      reader_(remoting::limits::kLargeBytesMax),
      used_at_(parts.clock.Now()) {}

void PeerLink::Open(std::unique_ptr<remoting::Link> link, Peer sender) {
  if (closed_) return;
  link_ = std::move(link);
  link_->SetEvents(this);
  sender_ = std::move(sender);
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    waiting.message.bytes = waiting.bytes;
    const bool has_timed_out =
        waiting.message.kind == Kind::kCall && !calls_.contains(waiting.message.call);
    if (!has_timed_out) Write(waiting.message);
  }
}

void PeerLink::Fail(const Status& why) {
  if (closed_) return;
  const std::shared_ptr<PeerLink> self = shared_from_this();
  const Status status =
      !is_open()
          ? why
          : absl::DeadlineExceededError("the connection to " + peer_.address +
                                        " was lost before the reply arrived: outcome unknown");
  link_.reset();
  parts_.owner.OnLinkEnd(*this, heard_goodbye_ ? absl::OkStatus() : why);
  while (!calls_.empty() && !parts_.owner.HasStopped()) Finish(calls_.begin()->first, status);
  Close();
}

void PeerLink::Close() {
  closed_ = true;
  link_.reset();
  for (const auto& [id, call] : std::exchange(calls_, {})) parts_.executor.Cancel(call.timer);
}

void PeerLink::SayGoodbye() {
  Write({.kind = Kind::kGoodbye});
  Close();
}

void PeerLink::Send(Channel channel, std::string_view bytes) {
  Write({.kind = Kind::kPacket, .label = static_cast<uint8_t>(channel), .bytes = bytes});
}

void PeerLink::Call(Channel channel, std::string_view bytes, Duration timeout,
                    Carrier::OnReply done) {
  while (calls_.contains(++last_call_)) {
  }
  const uint32_t call = last_call_;
  calls_[call] = {std::move(done),
                  parts_.executor.PostAfter(timeout, [this, call] { OnTimeout(call); })};
  Write(
      {.kind = Kind::kCall, .label = static_cast<uint8_t>(channel), .call = call, .bytes = bytes});
}

void PeerLink::Write(const LinkMessage& message) {
  used_at_ = parts_.clock.Now();
  if (!is_open()) {
    waiting_.push_back({{message.kind, message.label, message.call}, std::string(message.bytes)});
    waiting_bytes_ += sizeof(Waiting) + message.bytes.size();
    return;
  }
  std::string_view rest = message.bytes;
  do {
    const std::string_view piece = rest.substr(0, limits::kLinkPieceBytes);
    rest.remove_prefix(piece.size());
    const auto head = message.Head(/*more=*/!rest.empty());
    const std::array<std::string_view, 2> parts = {std::string_view(head.data(), head.size()),
                                                   piece};
    link_->Send(parts, remoting::Link::Compress::kAsMessages);
  } while (!rest.empty());
}

void PeerLink::Reply(uint32_t call, const StatusOr<std::string>& reply) {
  if (!is_open()) return;
  if (backlog_bytes() > limits::kReplyBacklogBytesMax) {
    return parts_.executor.Post([link = weak_from_this()] {
      if (const auto self = link.lock()) self->Fail(absl::UnavailableError("it reads no replies"));
    });
  }
  if (reply.ok() && reply->size() <= parts_.packet_bytes_max) {
    return Write({.kind = Kind::kReply, .call = call, .bytes = *reply});
  }
  const Status error =
      !reply.ok() ? reply.status()
                  : absl::OutOfRangeError("the reply has " + std::to_string(reply->size()) +
                                          " bytes, and the peer's wire.message_bytes_max is " +
                                          std::to_string(parts_.packet_bytes_max));
  const std::string_view text(error.message().data(), error.message().size());
  Write({.kind = Kind::kError,
         .label = static_cast<uint8_t>(error.code()),
         .call = call,
         .bytes = text.substr(0, remoting::limits::kStatusMessageBytesMax)});
}

void PeerLink::Finish(uint32_t call, StatusOr<std::string> reply) {
  const auto pending = calls_.extract(call);
  if (pending.empty()) return;  // it has timed out
  parts_.executor.Cancel(pending.mapped().timer);
  pending.mapped().done(std::move(reply));
}

void PeerLink::OnTimeout(uint32_t call) {
  const std::shared_ptr<PeerLink> self = shared_from_this();
  Finish(call, is_open() ? absl::DeadlineExceededError("no reply from " + peer_.address +
                                                       " in time: outcome unknown")
                         : absl::UnavailableError("cannot reach " + peer_.address + " in time"));
}

CloseReason PeerLink::OnFrame(std::string_view body) {
  const std::shared_ptr<PeerLink> self = shared_from_this();
  used_at_ = parts_.clock.Now();
  LinkMessage message;
  std::string storage;
  const LinkFrameReader::Result result = reader_.Read(body, &message, &storage);
  if (result == LinkFrameReader::Result::kIncomplete) return CloseReason::kNone;
  if (result != LinkFrameReader::Result::kMessage) {
    parts_.owner.OnMalformed(*this);
    return CloseReason::kMalformedFrame;
  }
  // A kind that is not listed is one of a later version, and is ignored.
  switch (message.kind) {
    case Kind::kPacket:
      parts_.owner.Deliver(message.label, {sender_, message.bytes}, nullptr);
      break;
    case Kind::kCall:
      parts_.owner.Deliver(message.label, {sender_, message.bytes},
                           [answer = std::make_shared<Answer>(self, message.call)](
                               const StatusOr<std::string>& reply) { answer->Give(reply); });
      break;
    case Kind::kReply:
      Finish(message.call, storage.empty() ? std::string(message.bytes) : std::move(storage));
      break;
    case Kind::kError:
      Finish(message.call, StatusOf(message));
      break;
    case Kind::kGoodbye:
      heard_goodbye_ = true;
      break;
  }
  return CloseReason::kNone;
}

}  // namespace quern::gossip
