#include "quern/gossip/message.h"

#include "messaging/reply_slot.h"
#include "quern/gossip/internal/json_depth.h"

namespace quern::gossip {

Status Payload::CheckType(std::string_view expected) const {
  if (expected.empty() || type_.empty() || type_ == expected) return absl::OkStatus();
  const std::string actual = type_ == "void" ? "empty" : "of type " + type_;
  return absl::InvalidArgumentError("cannot read " + std::string(expected) + ": the payload is " +
                                    actual);
}

Status Message::Answer(StatusOr<Payload> answer) const {
  if (slot_ == nullptr) {
    return absl::FailedPreconditionError("cannot reply: the message is not a request");
  }
  if (slot_->Send(std::move(answer))) return absl::OkStatus();
  return absl::FailedPreconditionError("cannot reply: the request has been answered");
}

Recipients::Recipients(const std::vector<Member>& members) {
  auto& ids = choice_.emplace<std::vector<MemberId>>();
  for (const Member& member : members) ids.push_back(member.id);
}

bool IsJsonTooDeep(std::string_view text) {
  int depth = 0;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      in_string = !in_string;
    } else if (in_string) {
      if (c == '\\') ++i;
    } else if (c == '[' || c == '{') {
      if (++depth > limits::kJsonDepthMax) return true;
    } else if (c == ']' || c == '}') {
      --depth;
    }
  }
  return false;
}

}  // namespace quern::gossip
