#include "topic/name_check.h"

#include <algorithm>

#include <absl/strings/str_cat.h>
#include <xxhash.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/internal/topic_pattern.h"

namespace quern::topic {
namespace {

// Returns true if `wide` selects each topic that `narrow` does.
bool SelectsAllOf(TopicPattern wide, TopicPattern narrow) {
  using Kind = TopicPattern::Kind;
  while (!wide.empty() && !narrow.empty()) {
    const TopicPattern::Level outer = wide.TakeLevel();
    const TopicPattern::Level inner = narrow.TakeLevel();
    if (outer.kind == Kind::kAllLevels) return true;
    if (inner.kind == Kind::kAllLevels) return false;
    if (outer.kind == Kind::kLiteral && outer.text != inner.text) return false;
  }
  return wide.empty() && narrow.empty();
}

}  // namespace

ListQuery QueryOfName(const LogSpec& log, const std::string& name) {
  return {.log = log, .saved_after = WallTime::max(), .subscriber = name};
}

Status CheckContinues(const NameUse& use, const LogSpec& log, const StatusOr<StoreListing>& listing,
                      WallTime now) {
  if (!listing.ok()) return absl::IsUnimplemented(listing.status()) ? Status() : listing.status();
  const auto saved = std::ranges::find(listing->positions, use.name, &LogPosition::subscriber);
  if (saved == listing->positions.end()) return absl::OkStatus();
  if (log.protect_names_for != Duration::zero() &&
      durable::IsOvertaken(*saved, *listing, log, now)) {
    return Overtaken(use.name);
  }
  if (saved->pattern.empty() || saved->pattern == use.widened_from ||
      SelectsAllOf(saved->pattern, use.pattern)) {
    return absl::OkStatus();
  }
  const std::string former = durable::Quote(saved->pattern);
  return absl::FailedPreconditionError(absl::StrCat(
      "the subscription ", durable::Quote(use.name), " has read ", former, ", so with ",
      durable::Quote(use.pattern),
      " it would skip the earlier messages of the added topics: use a new name with a replay to "
      "get them, or set widened_from to ",
      former, " to continue without them"));
}

Status Overtaken(const std::string& name) {
  return absl::DataLossError(absl::StrCat(
      "the log has removed messages that the subscription ", durable::Quote(name),
      " had not come to: to continue with what is left, subscribe with Replay::FromStart() after: ",
      durable::DropCommand(name)));
}

TypeNote TypeNoteOf(const NameUse& use, const std::string& type) {
  constexpr uint64_t kBase = uint64_t{1} << 62;
  TypeNote note{
      absl::StrCat("quern.type.", absl::Hex(XXH3_64bits(use.name.data(), use.name.size()))),
      kBase + XXH3_64bits(type.data(), type.size()) % kBase};
  for (TopicPattern rest = use.pattern; !rest.empty();) {
    if (rest.TakeLevel().kind != TopicPattern::Kind::kLiteral) note.is_needed = true;
  }
  return note;
}

Status OtherTypeOfName(const std::string& name, const std::string& type) {
  return absl::FailedPreconditionError(absl::StrCat(
      "the subscription ", durable::Quote(name), " has read another type than ",
      durable::Quote(type),
      ", so it would skip the unread messages of that type and the earlier ones of this: use a new "
      "name with a replay, and when the former type has been read, run: ",
      durable::DropCommand(name)));
}

}  // namespace quern::topic
