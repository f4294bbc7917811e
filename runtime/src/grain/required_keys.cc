#include "grain/required_keys.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "base/short_name.h"
#include "cell/turn.h"
#include "grain/nested_calls.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"

namespace quern::internal {
namespace {

class RequiredKeys final : public GrainFilter {
 public:
  explicit RequiredKeys(std::vector<const WireEntry*> messages) : messages_(std::move(messages)) {}

  // The headers of the turn have no key any more, so it reads those of the message.
  Status Around(const GrainCall& call, GrainNext next) override {
    const Envelope& envelope = *CurrentTurn()->envelope;
    const auto message = std::ranges::find(messages_, envelope.signature, &WireEntry::signature);
    if (message == messages_.end() || !HeadersOf(envelope).Find(kIdempotencyKeyHeader).empty() ||
        DerivedKey::Of(envelope, call.grain, (*message)->type_name()).has_value()) {
      return next();
    }
    return absl::InvalidArgumentError(absl::StrCat(
        "grain kind ", call.grain.kind, " requires an idempotency key for ",
        std::string((*message)->type_name()), ": send one, and the same with each retry"));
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
    for (const WireEntry& message : std::span(kind.type.wire->entries, kind.type.wire->count)) {
      if (!IsNameOfMessage(name, message)) continue;
      if (!ReturnsReply(kind, message.signature))
        return refuse("the reply of its Deferred cannot be stored");
      messages.push_back(&message);
      options.require_keys.emplace_back(message.type_name());
    }
    if (messages.size() == before) return refuse("its Api has no such message");
  }
  if (!messages.empty())
    options.filters.push_back(std::make_shared<RequiredKeys>(std::move(messages)));
  return absl::OkStatus();
}

}  // namespace quern::internal
