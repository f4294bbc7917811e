#include "messaging/reception.h"

#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/gossip/v1/messaging.pb.h"
#include "swim/membership.h"

namespace quern::gossip {
namespace {

constexpr Duration kRetryPause = std::chrono::milliseconds(5);

size_t SizeOf(const Payload& payload) { return payload.type().size() + payload.bytes().size(); }

std::string EncodeError(const Status& error) {
  v1::Answer answer;
  answer.set_code(static_cast<int>(error.code()));
  answer.set_error(std::string(error.message().substr(0, limits::kErrorBytesMax)));
  return answer.SerializeAsString();
}

std::string EncodeAnswer(const StatusOr<Payload>& reply, size_t bytes_max) {
  if (!reply.ok()) return EncodeError(reply.status());
  if (!reply->valid()) return EncodeError(absl::FailedPreconditionError("the reply is too deep"));
  v1::Answer answer;
  answer.set_type(reply->type());
  answer.set_body(reply->bytes());
  answer.set_sign(reply->sign().value_or(0));
  if (answer.ByteSizeLong() <= bytes_max) return answer.SerializeAsString();
  return EncodeError(absl::FailedPreconditionError(absl::StrCat(
      "the reply has ", answer.ByteSizeLong(), " bytes, and the limit is ", bytes_max)));
}

}  // namespace

Reception::Reception(Parts parts)
    : parts_(std::move(parts)),
      start_ends_(parts_.bridge->DeadlineAfter(limits::kEarlyMessageWait)),
      pressure_({parts_.executor, parts_.bridge->clock(), parts_.carrier, parts_.holds,
                 [this](const MemberId& sender, const std::string& type) {
                   return early_budget_.HasRoomFor(sender) &&
                          parts_.dispatcher.HasRoomFor(sender, type);
                 }}),
      retry_(parts_.executor, [this] { RetryEarly(); }) {}

void Reception::OnPacket(const Packet& packet) { OnCall(packet, nullptr); }

void Reception::OnCall(const Packet& packet, Respond respond) {
  if (packet.bytes.empty() && respond) return respond(std::string());  // see Transmitter::Flush()
  Accept(packet.from, parts_.roster.Find(MemberId{packet.from.process_id}), packet.bytes,
         std::move(respond));
}

void Reception::OnBroadcast(const Member& origin, std::string_view bytes) {
  const SharedMember known = parts_.roster.Find(origin.id);
  Accept(PeerOf(origin), known != nullptr ? known : std::make_shared<Member>(origin), bytes,
         nullptr);
}

void Reception::Accept(const Peer& peer, SharedMember from, std::string_view bytes,
                       Respond respond) {
  const MemberId id{peer.process_id};
  v1::Letter letter;
  if (!letter.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      letter.type().empty() || letter.type().size() > limits::kTypeNameBytesMax) {
    parts_.bridge->Report("malformed_message", "a message is dropped: check its sender's version",
                          id.ToString());
    if (respond) respond(EncodeError(absl::DataLossError("the request is malformed")));
    return;
  }
  if (letter.has_hold()) return parts_.holds.Set(id, letter.type(), letter.hold());
  if (std::ranges::count(letter.except(), parts_.roster.self_id().view()) > 0) return;
  if (letter.number() != 0 && IsDuplicate(id, letter.number())) return;
  if (respond && requests_.size() >= limits::kUnansweredRequestsMax) {
    parts_.bridge->Report("too_many_requests", "requests are refused: answer the earlier ones");
    return respond(EncodeError(absl::ResourceExhaustedError("too many requests are unanswered")));
  }

  const bool must_be_kept = !respond && letter.number() == 0;
  Arrival arrival{std::move(from),
                  Payload::Raw(letter.type(), std::move(*letter.mutable_body()),
                               ::quern::internal::SignWithNumber(letter.sign())),
                  respond ? OpenRequest(id, std::move(respond)) : nullptr,
                  parts_.bridge->DeadlineAfter(limits::kEarlyMessageWait), must_be_kept};
  if (early_.contains(id) || IsEarly(arrival)) return KeepEarly(peer, std::move(arrival));
  if (Deliver(id, std::move(arrival))) pressure_.Hold(peer, letter.type());
}

void Reception::KeepEarly(const Peer& peer, Arrival arrival) {
  const MemberId id{peer.process_id};
  const size_t bytes = SizeOf(arrival.payload);
  if (!(arrival.must_be_kept ? early_budget_.Overdraw(id, bytes) : early_budget_.Take(id, bytes))) {
    parts_.bridge->Report("too_early", "messages are dropped: set handlers before Join()");
    if (arrival.slot)
      arrival.slot->Send(absl::ResourceExhaustedError("the recipient is not ready"));
    return;
  }
  if (early_budget_.IsExceededBy(id)) pressure_.Hold(peer, arrival.payload.type());
  early_[id].push_back(std::move(arrival));
  retry_.SetIfIdle(kRetryPause);
}

bool Reception::IsDuplicate(const MemberId& from, uint64_t number) {
  if (!recent_.emplace(from, number).second) return true;
  recent_order_.emplace_back(from, number);
  if (recent_order_.size() > limits::kRecentDatagramsMax) {
    recent_.erase(recent_order_.front());
    recent_order_.pop_front();
  }
  return false;
}

bool Reception::IsEarly(const Arrival& arrival) const {
  const Time now = parts_.bridge->clock().Now();
  if (arrival.from == nullptr) return now < arrival.patience_ends;
  return now < start_ends_ && !parts_.dispatcher.Accepts(arrival.payload.type());
}

void Reception::RetryEarly() {
  for (auto& [id, arrivals] : early_) {
    for (; !arrivals.empty(); arrivals.pop_front()) {
      Arrival& oldest = arrivals.front();
      if (oldest.from == nullptr) oldest.from = parts_.roster.Find(id);
      if (IsEarly(oldest)) break;
      early_budget_.Release(id, SizeOf(oldest.payload));
      Deliver(id, std::move(oldest));
    }
  }
  std::erase_if(early_, [](const auto& entry) { return entry.second.empty(); });
  if (!early_.empty()) retry_.Set(kRetryPause);
}

bool Reception::Deliver(const MemberId& id, Arrival arrival) {
  if (arrival.from == nullptr) {
    parts_.bridge->Report("unknown_sender", "a message is dropped: its sender must join first",
                          id.ToString());
    if (arrival.slot) arrival.slot->Send(absl::UnavailableError("the recipient does not list us"));
    return false;
  }
  ++received_;
  return parts_.dispatcher.Dispatch(
      Message(std::move(arrival.from), std::move(arrival.payload), std::move(arrival.slot)),
      arrival.must_be_kept);
}

std::shared_ptr<ReplySlot> Reception::OpenRequest(const MemberId& from, Respond respond) {
  const uint64_t request = ++last_request_;
  requests_[request] = std::move(respond);
  return std::make_shared<ReplySlot>(
      [bridge = parts_.bridge, weak = weak_from_this(), request, from](StatusOr<Payload> answer) {
        bridge->Post([weak, request, from, answer = std::move(answer)] {
          if (const auto self = weak.lock()) self->Answer(request, from, answer);
        });
      });
}

void Reception::Answer(uint64_t request, const MemberId& to, const StatusOr<Payload>& answer) {
  requests_.extract(request).mapped()(EncodeAnswer(answer, parts_.carrier.packet_bytes_max()));
  parts_.answered(to);
}

}  // namespace quern::gossip
