// Decodes the message of a peer, and connects an ask to the way back of its answer. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_INBOUND_WAY_BACK_H_
#define QUERN_CLUSTER_SRC_INBOUND_WAY_BACK_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/cord.h>

#include "calls/first_asks.h"
#include "quern/cluster/actor_address.h"
#include "quern/remoting/network.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/returned_messages.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/network_inbox.h"

namespace quern::cluster {

// Marks the refusal of a message that was not run. The payload never leaves the process, so no handler
// can produce it.
inline constexpr char kNotRun[] = "quern.not_run";

inline Status NotHere(const GrainId& id, const Epoch& last) {
  Status status =
      WithReason(absl::AbortedError("grain " + id.ToString() +
                                    " is not here; its last epoch here was " + last.ToString()),
                 Reason::kMoved);
  status.SetPayload(kNotRun, absl::Cord("1"));
  return status;
}

// A caller repeats messages that were not run. A handler may fail with the same reason, so replies that
// come from a grain are signed with its identity.
[[gnu::noinline]] inline void SignError(EncodedReply& answer, const GrainId& asked) {
  if (answer.status.GetPayload(kNotRun).has_value()) {
    answer.sender = {};
  } else if (answer.sender.grain.kind.empty()) {
    answer.sender.grain = asked;  // answered by another thread, or forwarded from here
  }
}

inline ArrivedMessage Arrived(const remoting::UserMessage& wire, std::string_view kind) {
  return {.kind = kind,
          .type_name = wire.type_name,
          .body = wire.body,
          .deadline = wire.deadline,
          .sender = wire.sender,
          .call_chain = wire.call_chain,
          .headers = wire.headers,
          .asker = wire.asker,
          .layouts = wire.peer_layouts};
}

// The way back for the answer to one ask.
struct WayBack {
  WayBack(remoting::Replier&& replier_in, const GrainId& grain) : replier(std::move(replier_in)) {
    if (!grain.kind.empty()) asked = grain;
  }
  static void* operator new(size_t bytes) { return quern::internal::AllocateSmall(bytes); }
  static void operator delete(void* memory) { quern::internal::FreeSmall(memory, sizeof(WayBack)); }

  [[gnu::flatten]] void Send(EncodedReply& answer) {
    using quern::internal::Overwrite;
    if (!answer.status.ok()) SignError(answer, asked);
    const quern::internal::Scratch<remoting::UserReply> reply;
    reply->status = answer.status;
    Overwrite(answer.sender.grain.kind, &reply->sender.grain.kind);
    Overwrite(answer.sender.grain.key, &reply->sender.grain.key);
    reply->sender.epoch = answer.sender.epoch;
    const bool is_elsewhere = started != nullptr && *started != answer.sender.epoch;
    reply->sender.actor_id = is_elsewhere ? kAnsweredElsewhere : answer.sender.actor_id;
    if (answer.body.size() > kCopiedReplyBytes) return SendLent(*reply, answer.body);
    Overwrite(answer.body, &reply->body);
    std::move(replier).Send(*reply);
  }

  [[gnu::noinline]] void SendLent(remoting::UserReply& reply, std::string& body) {
    reply.body.swap(body);
    std::move(replier).Send(reply);
    reply.body.swap(body);  // the memory serves the next answer
  }

  static constexpr size_t kCopiedReplyBytes = 64;

  remoting::Replier replier;
  GrainId asked;
  // The result of the step that the ask carries, if any. Shared, because a cancellation may end this object first.
  std::shared_ptr<const Epoch> started;
};

// Adds the name of this node, which the caller does not know.
[[gnu::noinline]] inline Status Named(const std::string& node, const Status& status) {
  return quern::internal::Reworded(status, node + ": " + std::string(status.message()));
}

// Returns nothing if the message was refused, in the name of `node`.
inline std::optional<RemoteMessage> DecodeAnswerable(
    NetworkInbox& inbox, const remoting::UserMessage& wire, Credit&& credit,
    remoting::Replier&& replier, bool continues, const std::string& node,
    std::shared_ptr<const Epoch> started = nullptr) {
  ArrivedMessage arrived = Arrived(
      wire, wire.grain.kind.empty() ? SplitActorPath(wire.actor_path).kind : wire.grain.kind);
  arrived.credit = std::move(credit);
  WayBack* back = nullptr;
  if (replier) {
    auto owned = std::make_unique<WayBack>(std::move(replier), wire.grain);
    owned->started = std::move(started);
    back = owned.get();
    arrived.on_reply = [owned = std::move(owned)](EncodedReply& answer) { owned->Send(answer); };
  }
  StatusOr<RemoteMessage> message = inbox.Decode(arrived);
  if (message.ok()) {
    if (continues) quern::internal::SetAskerContinues(*message);
    return *std::move(message);
  }
  if (back == nullptr) return std::nullopt;
  remoting::UserReply refusal{.status = Named(node, message.status())};
  std::move(back->replier).Send(refusal);
  return std::nullopt;
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_INBOUND_WAY_BACK_H_
