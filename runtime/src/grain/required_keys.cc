#include "grain/required_keys.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "actor/actor_cell.h"
#include "actor/marks.h"
#include "base/short_name.h"
#include "cell/turn.h"
#include "grain/nested_calls.h"
#include "grain/step_key.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {
namespace {

// Returns the value of kDerivedKeyHeader that exempts a message. It holds for one target and type, because an
// older node passes the header on.
std::string ExemptionFor(const GrainId& target, const WireEntry& message) {
  return StoredReplies::IdOf("", message.type_name(), target.ToString());
}

bool IsDeduplicatedByMarks(const WireEntry& message) {
  return message.type_name().starts_with("quern.Batch.") ||
         std::string_view(message.signature->message_name) == "quern::ScheduleTick";
}

class RequiredKeys final : public GrainFilter {
 public:
  explicit RequiredKeys(std::vector<const WireEntry*> messages) : messages_(std::move(messages)) {}

  // The headers of the turn have no key any more, so it reads those of the message.
  Status Around(const GrainCall& call, GrainNext next) override {
    const Envelope& envelope = *CurrentTurn()->envelope;
    const auto message = std::ranges::find(messages_, envelope.signature, &WireEntry::signature);
    if (message == messages_.end() || !HeadersOf(envelope).Find(kIdempotencyKeyHeader).empty() ||
        DerivedKey::Of(envelope, call.grain, (*message)->type_name()).has_value() ||
        StepKey::Of(envelope, call.grain, (*message)->type_name()).has_value() ||
        HeadersOf(envelope).Find(kDerivedKeyHeader) == ExemptionFor(call.grain, **message)) {
      return next();
    }
    const std::string of_sender =
        call.sender.kind.empty() ? ""
                                 : "; " + call.sender.ToString() +
                                       " passes a key on only if it, and each grain before it, has "
                                       "keep_replies, a State and a handler without a Deferred";
    return absl::InvalidArgumentError(
        absl::StrCat("grain kind ", call.grain.kind, " requires an idempotency key for ",
                     std::string((*message)->type_name()),
                     ": send one, and the same with each retry", of_sender));
  }

 private:
  const std::vector<const WireEntry*> messages_;
};

bool IsNameOfMessage(std::string_view name, const WireEntry& message) {
  const std::string_view on_wire = message.type_name();
  return name == on_wire || name == on_wire.substr(on_wire.rfind('.') + 1) ||
         name == ShortName(message.signature->message_name);
}

}  // namespace

void ExemptDelivery(const GrainKinds& kinds, const GrainId& target, Envelope& ask) {
  const Turn* const turn = CurrentTurn();
  const ActorNode* const sender = turn == nullptr ? nullptr : AsActor(turn->cell);
  if (sender == nullptr || !HasMark<HelperActor>(*sender) || !IsProgramKind(target.kind)) return;
  if (HasMark<RunsProgramCode>(*sender)) return;
  EnvelopeExtra& extra = *ask.extra;
  const GrainKind* const kind = kinds.Find(target.kind);
  // During a rollout the grain's node may demand keys that this node does not.
  if ((kind != nullptr && kind->options.keep_replies == Duration::zero()) ||
      extra.wire == nullptr || IsDeduplicatedByMarks(*extra.wire))
    return;
  const std::string value = ExemptionFor(target, *extra.wire);
  const Header added[] = {{kDerivedKeyHeader, value}};
  extra.headers = extra.headers.With(added).value_or(extra.headers);
}

Status RequireKeys(GrainKind& kind) {
  GrainOptions& options = kind.options;
  std::vector<const WireEntry*> messages;
  for (const std::string& name : std::exchange(options.require_keys, {})) {
    const auto refuse = [&](const char* why) {
      return absl::InvalidArgumentError(
          absl::StrCat("host ", kind.kind, ": require_keys names ", name, ", but ", why));
    };
    if (options.keep_replies == Duration::zero()) return refuse("keep_replies is not set");
    const size_t before = messages.size();
    const char* why_none = "its Api has no such message";
    for (const WireEntry& message : std::span(kind.type.wire->entries, kind.type.wire->count)) {
      if (!IsNameOfMessage(name, message)) continue;
      if (IsDeduplicatedByMarks(message)) {  // the name of a batch ends with that of its values
        why_none = "ticks and batches have no keys: deduplicate them with Marks";
        continue;
      }
      if (!ReturnsReply(kind, message.signature))
        return refuse("the reply of its Deferred cannot be stored");
      messages.push_back(&message);
      options.require_keys.emplace_back(message.type_name());
    }
    if (messages.size() == before) return refuse(why_none);
  }
  if (!messages.empty())
    options.filters.push_back(std::make_shared<RequiredKeys>(std::move(messages)));
  return absl::OkStatus();
}

}  // namespace quern::internal
