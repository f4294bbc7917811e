#include "calls/relayed_asks.h"

#include <algorithm>
#include <optional>

#include <absl/strings/cord.h>

#include "calls/reply_tickets.h"
#include "directory/located.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/limits.h"

namespace quern::cluster {
namespace {

// Holds the token, a line break, and a v1::Activation. Payloads that begin with "quern." do not travel.
constexpr char kClaimPayload[] = "quern/claim";
// A ticket leaves room for the two marks that may follow it.
constexpr size_t kChainEntriesNeeded = 3;

// An asker that cannot claim sees only this code, which says that the outcome is unknown.
Status ReplyIsLost(const GrainId& id, const std::string& why) {
  return absl::DeadlineExceededError("ask " + id.ToString() +
                                     ": the message has moved with its receiver, and " + why);
}

void Redirect(AskRelay& relay, const std::string& token) {
  const GrainCallPtr call = relay.call.lock();
  if (call == nullptr || relay.taken.exchange(true)) return;
  v1::Activation host;
  internal::SetLocation(relay.host, &host);
  Status status = ReplyIsLost(call->id, "the node that would pass on its reply has left");
  status.SetPayload(kClaimPayload, absl::Cord(token + "\n" + host.SerializeAsString()));
  std::move(call->message).Fail(std::move(status));
  call->era = nullptr;  // the leave waits for it no longer
}

bool CameFromPeer(const GrainCall& call) {
  return !call.IsOwn() && quern::internal::KindAskedByPeer(call.message) == call.id.kind;
}

}  // namespace

RelayedAsks::RelayPtr RelayedAsks::Begin(const GrainCallPtr& call, const Location& host,
                                         std::vector<std::string>& chain) {
  if (!CameFromPeer(*call) || std::cmp_greater(chain.size() + kChainEntriesNeeded, kCallChainMax))
    return nullptr;
  chain.push_back(std::string(kTicketMark) + ToHex(parts_.network.identity().process_id) +
                  std::to_string(++tickets_));
  return call->relay = RelayPtr(new AskRelay{.call = call, .host = host, .mark = chain.back()});
}

void RelayedAsks::NoteSent(const RelayPtr& relay) {
  const absl::MutexLock lock(&mutex_);
  if (sent_.size() >= prune_at_) {
    std::erase_if(sent_, [](const std::weak_ptr<AskRelay>& one) { return one.expired(); });
    prune_at_ = std::max(2 * sent_.size(), kPruneAtLeast);
  }
  sent_.push_back(relay);
}

// A reply that is not signed by a grain does not come from the handler (inbound_messages.cc).
bool RelayedAsks::Intercepts(const GrainCallPtr& call, const remoting::UserReply& reply) {
  if (call->relay != nullptr && call->relay->taken.exchange(true)) return true;
  const RelayPtr relay = std::exchange(call->relay, nullptr);
  if (reply.status.ok()) return false;
  if (const auto payload = reply.status.GetPayload(kClaimPayload); payload.has_value()) {
    const std::string text(*payload);
    const size_t end = text.find('\n');
    v1::Activation host;
    if (!text.starts_with(kTokenMark) || end == std::string::npos ||
        !host.ParseFromString(text.substr(end + 1))) {
      return false;
    }
    call->retries = 0;
    call->given_up = std::min(call->message.deadline(),
                              TimeAfter(parts_.clock.Now(), parts_.options.tell_patience));
    Claim(call, internal::LocationIn(host, {}), text.substr(0, end));
    return true;
  }
  const bool is_claim = relay != nullptr && relay->mark.starts_with(kTokenMark);
  if (!is_claim || !reply.sender.grain.kind.empty()) return false;
  const bool was_sent = reply.from_peer || !(absl::IsUnavailable(reply.status) ||
                                             absl::IsResourceExhausted(reply.status));
  if (was_sent || !ClaimLater(call, relay)) {
    std::move(call->message)
        .Fail(ReplyIsLost(call->id, "its reply cannot be fetched: " + reply.status.ToString()));
  }
  return true;
}

void RelayedAsks::Claim(const GrainCallPtr& call, const Location& host, const std::string& token) {
  // A node has no connection to itself.
  if (claim_here_ != nullptr && host.peer.process_id == parts_.network.identity().process_id)
    return claim_here_(token, std::move(call->message));
  const RelayPtr relay(new AskRelay{.call = call, .host = host, .mark = token});
  const bool is_relayed = CameFromPeer(*call);
  call->relay = relay;
  parts_.claim(call, host, token);
  if (is_relayed) NoteSent(relay);
}

bool RelayedAsks::ClaimLater(const GrainCallPtr& call, const RelayPtr& failed) {
  const std::optional<Duration> pause = call->NextPause(parts_.options, parts_.clock.Now());
  if (!pause) return false;
  parts_.executor.PostAfter(*pause, [weak = weak_from_this(), call, failed] {
    if (const auto self = weak.lock()) self->Claim(call, failed->host, failed->mark);
  });
  return true;
}

void RelayedAsks::HandBack() {
  std::vector<std::weak_ptr<AskRelay>> sent;
  {
    const absl::MutexLock lock(&mutex_);
    sent.swap(sent_);
  }
  for (const std::weak_ptr<AskRelay>& one : sent) {
    const RelayPtr relay = one.lock();
    const GrainCallPtr call = relay == nullptr || relay->taken ? nullptr : relay->call.lock();
    if (call == nullptr) continue;
    relay->mark.starts_with(kTokenMark) ? Redirect(*relay, relay->mark) : AskForToken(relay, *call);
  }
}

// The flush follows the ask on its lane. So a host without a token has answered the ask, or is older.
void RelayedAsks::AskForToken(const RelayPtr& relay, const GrainCall& call) {
  remoting::UserMessage flush{.grain = call.id, .target_epoch = relay->host.epoch};
  flush.type_name = kFlushType;
  flush.body = relay->mark;
  flush.deadline = TimeAfter(parts_.clock.Now(), parts_.options.tell_patience);
  parts_.network.Ask(relay->host.peer, std::move(flush),
                     [weak = weak_from_this(), relay](const remoting::UserReply& reply) {
                       const auto self = weak.lock();
                       if (self == nullptr) return;
                       if (!reply.from_peer) return self->NoteSent(relay);
                       if (reply.body.starts_with(kTokenMark)) Redirect(*relay, reply.body);
                     });
}

}  // namespace quern::cluster
