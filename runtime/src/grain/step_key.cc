#include "grain/step_key.h"

#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "messaging/envelope_extra.h"
#include "record/row_formats.h"
#include "record/stored_replies.h"

namespace quern::internal {
namespace {

std::string DigestOfStepTarget(const GrainId& target, std::string_view type) {
  return StoredReplies::IdOf("step", type, target.ToString());
}

}  // namespace

// The value is "target,id,digest,needs_same_values", and then ",sent_since" if that is set.
std::optional<StepKey> StepKey::Of(const Envelope& envelope, const GrainId& target,
                                   std::string_view type) {
  const std::string value(HeadersOf(envelope).Find(kStepKeyHeader));
  if (value.empty()) return std::nullopt;
  const std::vector<std::string> parts = absl::StrSplit(value, ',');
  if (parts.size() < 4 || parts[0] != DigestOfStepTarget(target, type)) return std::nullopt;
  StepKey key{.id = parts[1], .needs_same_values = parts[3] != "0"};
  int64_t since = 0;
  if (key.id.size() != kReplyIdLetters || !key.id.starts_with(kStepIdMark) ||
      !absl::SimpleAtoi(parts[2], &key.digest) ||
      (parts.size() > 4 && (!absl::SimpleAtoi(parts[4], &since) || since < 0))) {
    return std::nullopt;
  }
  if (parts.size() > 4) key.sent_since = WallTime(Duration(since));
  return key;
}

std::string StepKey::IdOf(std::string_view parent, std::string_view call) {
  return StoredReplies::IdOf(parent, "", call).replace(0, kStepIdMark.size(), kStepIdMark);
}

Status StepKey::AddTo(Envelope& envelope, const GrainId& target, std::string_view type) const {
  std::string value = absl::StrCat(DigestOfStepTarget(target, type), ",", id, ",", digest,
                                   needs_same_values ? ",1" : ",0");
  if (sent_since.has_value()) absl::StrAppend(&value, ",", sent_since->time_since_epoch().count());
  const Header added[] = {{kStepKeyHeader, value}};
  const StatusOr<Headers> headers = HeadersOf(envelope).With(added);
  if (headers.ok()) SetHeaders(envelope, *headers);
  return headers.status();
}

}  // namespace quern::internal
