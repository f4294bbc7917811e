#include "messaging/transmitter.h"

#include <algorithm>

#include "quern/gossip/v1/messaging.pb.h"

namespace quern::gossip {
namespace {

constexpr int kBatchMax = 256;  // messages in one closure, so that probes are not delayed
constexpr Duration kResendPause = std::chrono::milliseconds(2);  // while the carrier is full
constexpr Duration kInTransitMax = std::chrono::seconds(5);      // older messages need no flush
constexpr Duration kCallMax = std::chrono::hours(24);

StatusOr<Payload> DecodeAnswer(const std::string& bytes) {
  v1::Answer answer;
  if (!answer.ParseFromString(bytes)) return absl::DataLossError("the reply is malformed");
  if (answer.code() != 0)
    return Status(static_cast<absl::StatusCode>(answer.code()), answer.error());
  return Payload::Raw(answer.type(), std::move(*answer.mutable_body()),
                      ::quern::internal::SignWithNumber(answer.sign()));
}

}  // namespace

Transmitter::Transmitter(Parts parts)
    : parts_(std::move(parts)), retry_(parts_.executor, [this] { DrainAll(); }) {}

Transmitter::~Transmitter() {
  SendQueues& queues = parts_.sender.queues();
  for (const MemberId& to : queues.recipients()) {
    for (Outgoing* message = nullptr; (message = queues.Front(to)) != nullptr; queues.Pop(to)) {
      if (message->done) message->done(parts_.bridge->stopped());
    }
  }
  for (const auto& [key, done] : calls_) {
    done(absl::AbortedError("this member has stopped before the reply came"));
  }
}

void Transmitter::Open() {
  const size_t bytes_max =
      std::min(parts_.carrier.packet_bytes_max(), parts_.broadcaster.payload_bytes_max());
  parts_.sender.queues().Open(
      bytes_max, [bridge = parts_.bridge, weak = weak_from_this()](const MemberId& to) {
        bridge->Post([weak, to] {
          if (const auto self = weak.lock()) self->Drain(to);
        });
      });
}

void Transmitter::DrainAll() {
  for (const MemberId& to : parts_.sender.queues().recipients()) Drain(to);
}

void Transmitter::Drain(const MemberId& to) {
  SendQueues& queues = parts_.sender.queues();
  for (int i = 0; i < kBatchMax; ++i) {
    Outgoing* const message = queues.Front(to);
    if (message == nullptr) return;
    const Status taken = Transmit(to, *message);
    if (absl::IsResourceExhausted(taken)) return retry_.SetIfIdle(kResendPause);
    const OnAnswer done = std::move(message->done);
    queues.Pop(to);
    if (taken.ok()) {
      ++sent_;
    } else if (done) {
      done(taken);
    } else {
      parts_.bridge->Report("not_sent", "a queued message is dropped; a request would report that",
                            taken.ToString());
    }
  }
  retry_.Set(Duration::zero());
}

Status Transmitter::Transmit(const MemberId& to, Outgoing& message) {
  if (to == kEverybody) return parts_.broadcaster.Broadcast(*message.letter);
  const StatusOr<SharedMember> member = parts_.sender.FindLive(to);
  if (!member.ok()) return absl::UnavailableError(member.status().message());
  if (message.done) {
    if (parts_.bridge->clock().Now() >= message.deadline) {
      return absl::DeadlineExceededError("the request could not be sent in time");
    }
    StartCall(**member, message);
  } else if (to == IdOf(parts_.carrier.self())) {
    parts_.self.OnPacket({parts_.carrier.self(), *message.letter});
  } else if (message.reliable) {
    NoteUnconfirmed(to);
    return parts_.carrier.SendReliable(PeerOf(**member), Channel::kMessaging, *message.letter);
  } else {
    parts_.carrier.Send(PeerOf(**member), Channel::kMessaging, *message.letter);
  }
  return absl::OkStatus();
}

void Transmitter::StartCall(const Member& to, Outgoing message) {
  const CallKey key{to.id, ++last_call_};
  calls_[key] = std::move(message.done);
  const Time now = parts_.bridge->clock().Now();
  const Time deadline = std::min(message.deadline, now + kCallMax);
  auto finish = [weak = weak_from_this(), key, deadline,
                 name = to.ToString()](StatusOr<std::string> reply) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (reply.ok()) return self->FinishCall(key, DecodeAnswer(*reply));
    // The carrier has one code for a timeout and for a lost connection.
    const bool lost =
        absl::IsDeadlineExceeded(reply.status()) && self->parts_.bridge->clock().Now() < deadline;
    const std::string text = "the request to " + name + (lost ? " lost its connection" : " failed");
    self->FinishCall(key, Status(lost ? absl::StatusCode::kAborted : reply.status().code(),
                                 text + ": " + std::string(reply.status().message())));
  };
  if (to.id == IdOf(parts_.carrier.self())) {
    parts_.self.OnCall({parts_.carrier.self(), *message.letter}, std::move(finish));
  } else {
    parts_.carrier.Call(PeerOf(to), Channel::kMessaging, *message.letter, deadline - now,
                        std::move(finish));
  }
}

void Transmitter::FinishCall(const CallKey& key, StatusOr<Payload> reply) {
  if (auto call = calls_.extract(key)) call.mapped()(std::move(reply));
}

void Transmitter::OnMemberLost(const Member& member) {
  unconfirmed_.erase(member.id);
  parts_.sender.holds().Forget(member.id);
  Drain(member.id);
  const Status lost =
      absl::AbortedError(member.ToString() + " has " + std::string(MemberStateName(member.state)) +
                         " before it replied");
  for (;;) {
    const auto call = calls_.lower_bound({member.id, 0});
    if (call == calls_.end() || call->first.first != member.id) return;
    calls_.extract(call).mapped()(lost);
  }
}

void Transmitter::NoteUnconfirmed(const MemberId& id) {
  if (id == IdOf(parts_.carrier.self()) || !parts_.sender.FindLive(id).ok()) return;
  unconfirmed_[id] = parts_.bridge->clock().Now();
}

// A member's notice that it leaves is a datagram, which would overtake what is on its connections.
// An empty call follows those packets, so its reply shows that they have arrived.
bool Transmitter::Flush() {
  if (!parts_.sender.queues().recipients().empty()) return false;
  const Time now = parts_.bridge->clock().Now();
  for (const auto& [id, last] : std::exchange(unconfirmed_, {})) {
    const StatusOr<SharedMember> member = parts_.sender.FindLive(id);
    if (!member.ok() || now - last > kInTransitMax) continue;
    ++confirming_;
    StartCall(**member, {.letter = std::make_shared<std::string>(),
                         .done = [this](const StatusOr<Payload>&) { --confirming_; },
                         .deadline = now + kInTransitMax});
  }
  return confirming_ == 0 && parts_.broadcaster.Acknowledged();
}

}  // namespace quern::gossip
