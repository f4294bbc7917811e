#include "grain/derived_key.h"

#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "messaging/envelope_extra.h"
#include "record/row_formats.h"
#include "record/stored_replies.h"

namespace quern::internal {
namespace {

std::string DigestOfCall(const DerivedKey::Call& call) {
  return StoredReplies::IdOf(call.sender.ToString(), call.type, call.target.ToString());
}

bool ParseKeyTime(const std::string& text, WallTime& time) {
  int64_t nanoseconds = 0;
  if (!absl::SimpleAtoi(text, &nanoseconds) || nanoseconds < 0) return false;
  time = WallTime(Duration(nanoseconds));
  return true;
}

}  // namespace

// The value is "call,id,expires" or "call,id,expires,sent_since".
std::optional<DerivedKey> DerivedKey::Of(const Envelope& envelope, const GrainId& target,
                                         std::string_view type) {
  const std::string value(HeadersOf(envelope).Find(kDerivedKeyHeader));
  const std::vector<std::string> parts = absl::StrSplit(value, ',');
  if (parts.size() < 3 || parts[0] != DigestOfCall({envelope.extra->sender.grain, target, type})) {
    return std::nullopt;
  }
  DerivedKey key{.id = parts[1], .expires = {}};
  if (key.id.size() != kReplyIdLetters || key.id[0] != kDerivedIdMark ||
      !ParseKeyTime(parts[2], key.expires) ||
      (parts.size() > 3 && !ParseKeyTime(parts[3], key.sent_since.emplace()))) {
    return std::nullopt;
  }
  return key;
}

bool DerivedKey::AddTo(Envelope& envelope, const Call& call) const {
  std::string value =
      absl::StrCat(DigestOfCall(call), ",", id, ",", expires.time_since_epoch().count());
  if (sent_since.has_value()) absl::StrAppend(&value, ",", sent_since->time_since_epoch().count());
  const Header added[] = {{kDerivedKeyHeader, value}};
  StatusOr<Headers> headers = HeadersOf(envelope).With(added);
  if (!headers.ok()) return false;
  EnvelopeExtra& extra = ExtraOf(envelope);
  extra.headers = *std::move(headers);
  extra.sender.grain = call.sender;  // the direct route and an offloaded function stamp no sender
  return true;
}

}  // namespace quern::internal
