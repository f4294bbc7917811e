// Implements support/cause.h. This is the only file that derives causes from Quern's own error texts.
//
// Older peers search for the same words in the errors of this node, so the writers must keep them.
// tests/runtime/cause_test.cc pins them.

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/cord.h>

#include "quern/support/cause.h"

namespace quern::support {
namespace {

using quern::internal::ErrorCause;
using quern::internal::kCausePayload;

// Is sent with an error that only quotes such words, so that its receiver does not translate them.
constexpr std::string_view kNoCauses = "none";

// Returns the text between the first `before` and the next `after`.
std::optional<std::string_view> TextBetween(std::string_view text, std::string_view before,
                                            std::string_view after) {
  const size_t begin = text.find(before);
  if (begin == text.npos) return std::nullopt;
  text.remove_prefix(begin + before.size());
  const size_t end = text.find(after);
  if (end == text.npos) return std::nullopt;
  return text.substr(0, end);
}

Status WithCausesOfText(const Status& older) {
  const std::string_view text(older.message().data(), older.message().size());
  const auto says = [&](std::string_view words) { return text.find(words) != text.npos; };
  Status status = older;
  const auto add = [&](ErrorCause cause, std::string_view detail = {}) {
    status = WithCause(std::move(status), cause, detail);
  };
  if (absl::IsNotFound(older) && says("may run an older program than the sender")) {
    add(ErrorCause::kReceiverTooOld);
  }
  if (absl::IsDataLoss(older) && (says("does not have that alternative of the variant") ||
                                  says("the number is too large for its type"))) {
    add(ErrorCause::kUnknownValue);
    // A refusal begins with the node or the grain. A handler has returned the codec's bare error.
    if (!text.starts_with("malformed ")) add(ErrorCause::kReceiverTooOld);
  }
  if (absl::IsUnknown(older) && says(" threw: Bad StatusOr access: CANCELLED") &&
      says(" is stopping")) {
    add(ErrorCause::kThrewAtAStop);
  }
  if (absl::IsUnavailable(older)) {
    if (const size_t end = text.find(" has stopped"); end < text.find(": ")) {
      add(ErrorCause::kStopped, text.substr(0, end));
    } else if (text.ends_with(" has stopped") || text.ends_with(" is stopping")) {
      add(ErrorCause::kStopped);
    }
  }
  for (const std::string_view verb : {"activate ", "place "}) {
    if (const auto grain = TextBetween(text, verb, ": ")) add(ErrorCause::kNotStarted, *grain);
  }
  if (const auto name = TextBetween(text, " named \"", "\" "))
    add(ErrorCause::kNoNamedActor, *name);
  return status;
}

}  // namespace

std::string CausesToWire(const Status& status) {
  if (const auto causes = status.GetPayload(kCausePayload)) {
    std::string lines(*causes);
    if (lines.size() <= kWireCausesBytesMax) return lines;
    return lines.substr(0, std::min(lines.rfind('\n', kWireCausesBytesMax), kWireCausesBytesMax));
  }
  return std::string(WithCausesOfText(status) == status ? "" : kNoCauses);
}

Status WithWireCauses(Status status, std::string_view wire) {
  if (wire.empty()) return WithCausesOfText(status);
  if (wire != kNoCauses && wire.size() <= kWireCausesBytesMax) {
    status.SetPayload(kCausePayload, absl::Cord(std::string(wire)));
  }
  return status;
}

}  // namespace quern::support
