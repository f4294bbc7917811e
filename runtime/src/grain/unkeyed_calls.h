// UnkeyedCalls watches code that runs again for each retry of a request with an idempotency key, because it
// has no stored reply. That code may read, and its asks of grains are marked, so that their handlers are watched
// in the same way. Saves, tells to grains, messages to actors that are no reads, and work that it cannot watch
// are refused. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_UNKEYED_CALLS_H_
#define QUERN_RUNTIME_SRC_GRAIN_UNKEYED_CALLS_H_

#include <string>

#include <absl/cleanup/cleanup.h>
#include <absl/functional/function_ref.h>
#include <absl/strings/str_cat.h>

#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "grain/grain_proxy.h"
#include "grain/nested_calls.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {

class UnkeyedCalls : public CallKeys {
 public:
  virtual ~UnkeyedCalls() = default;

  // Returns true for an ask that such code has sent.
  static bool IsMarked(const Envelope& envelope, const GrainId& target, const WireEntry& wire) {
    return HeadersOf(envelope).Find(kDerivedKeyHeader) == MarkFor(target, wire);
  }

  void Run(Turn& turn, absl::FunctionRef<void()> code) {
    turn.keys = this;
    const absl::Cleanup without_keys = [&turn] { turn.keys = nullptr; };
    code();
  }

  Status BeforeSend(Cell& target, Envelope& envelope) final {
    auto* const grain = target.is_proxy() ? dynamic_cast<GrainProxyCell*>(&target) : nullptr;
    const WireEntry* const wire = grain == nullptr ? nullptr : grain->wire()->Find(envelope);
    if (envelope.signature->is_read ||
        (grain != nullptr && grain->wire()->kind.starts_with("quern."))) {
      return absl::OkStatus();
    }
    // An actor has no save by which a change would show.
    if (grain == nullptr || IsNamedKind(grain->grain_id().kind)) {
      const std::string effect = "a message without kQuernRead to the actor " + target.Path();
      return envelope.is_ask() ? Refusal(effect) : FailRequest(effect);
    }
    if (wire == nullptr || TakesNoDerivedKey(grain->grain_id(), wire->type_name()) ||
        !HeadersOf(envelope).Find(kIdempotencyKeyHeader).empty()) {
      return absl::OkStatus();
    }
    return BeforeCall(*grain, *wire, envelope);
  }
  Status BeforeOtherWork() final {
    return FailRequest(
        "a spawn, a timer, a pipe, Offload(), AskThen(), or a send to a channel, a topic or a "
        "queue");
  }
  Status BeforeSave() final { return Refusal("a save in " + CurrentTurn()->cell->Path()); }
  void OnFailedAsk(const Status& /*error*/) final {}

 protected:
  // Takes a call without a key to a grain of the program.
  virtual Status BeforeCall(GrainProxyCell& grain, const WireEntry& wire, Envelope& envelope) {
    if (envelope.is_ask())
      return AddHeader(envelope, {kDerivedKeyHeader, MarkFor(grain.grain_id(), wire)});
    return FailRequest("a tell to " + grain.grain_id().ToString());
  }

  static Status AddHeader(Envelope& envelope, const Header& header) {
    const StatusOr<Headers> headers = HeadersOf(envelope).With({&header, 1});
    if (headers.ok()) SetHeaders(envelope, *headers);
    return headers.status();
  }

 private:
  // The mark holds for one target and type, because an older node may pass the header on.
  static std::string MarkFor(const GrainId& target, const WireEntry& wire) {
    return StoredReplies::IdOf("unkeyed", wire.type_name(), target.ToString());
  }

  // The sender of a tell or a publication rarely reads its result, and would report a success.
  static Status FailRequest(const std::string& effect) {
    Status refusal = Refusal(effect);
    if (const Turn* const turn = CurrentTurn()) FailAsk(turn->envelope, refusal);
    return refusal;
  }

  static Status Refusal(const std::string& effect) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the request has an idempotency key, but a retry would repeat ", effect,
        ": let the route call a grain whose kind has the option keep_replies, or send no key"));
  }
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_UNKEYED_CALLS_H_
