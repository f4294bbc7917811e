#include "quern/channel/internal/durable_checks.h"

#include <algorithm>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

namespace quern::durable {
namespace {

using durable_limits::kNameBytesMax;

Status CheckLength(std::string_view what, std::string_view text) {
  if (text.size() <= kNameBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the ", std::string(what), " has ", text.size(),
                                                 " bytes, and the limit is ", kNameBytesMax));
}

Status Require(bool holds, const char* otherwise) {
  return holds ? absl::OkStatus() : absl::InvalidArgumentError(otherwise);
}

}  // namespace

std::string Quote(std::string_view name) {
  return "\"" + absl::Utf8SafeCEscape(std::string(name.substr(0, kNameBytesMax))) + "\"";
}

Status CheckName(std::string_view what, std::string_view name) {
  if (name.empty()) return absl::InvalidArgumentError("the " + std::string(what) + " is empty");
  return CheckLength(what, name);
}

Status CheckQueue(const QueueSpec& queue) {
  return FirstError({CheckName("name", queue.name), CheckLength("name of the type", queue.type),
                     Require(queue.visibility >= durable_limits::kVisibilityMin &&
                                 queue.visibility <= durable_limits::kVisibilityMax,
                             "visibility is not between 100 ms and 24 h"),
                     Require(queue.tries_max >= 1, "tries_max is less than 1"),
                     Require(queue.jobs_max >= 1, "jobs_max is 0")});
}

Status CheckLog(const LogSpec& log) {
  return FirstError(
      {CheckName("name", log.name),
       Require(log.retention >= durable_limits::kRetentionMin, "retention is less than 100 ms"),
       Require(log.records_max >= 1, "records_max is 0"),
       Require(log.protect_names_for >= Duration::zero(), "protect_names_for is negative")});
}

Status CheckRecord(const DurableRecord& record) {
  return FirstError({CheckLength("name of the type", record.type), CheckLength("id", record.id),
                     CheckLength("topic", record.topic)});
}

Status CheckValueSize(size_t bytes, size_t bytes_max) {
  if (bytes <= bytes_max) return absl::OkStatus();
  return WithReason(absl::InvalidArgumentError(absl::StrCat(
                        "the value has ", bytes, " bytes, and the store takes ", bytes_max)),
                    Reason::kMessageTooLarge);
}

Status CheckCount(size_t count) { return Require(count >= 1, "count is 0"); }

Status CheckSettlement(const Settlement& how) {
  return Require(how.delay <= durable_limits::kVisibilityMax, "the delay is longer than 24 h");
}

Status CheckQueueType(std::string_view stored, const QueueSpec& queue) {
  if (stored == queue.type) return absl::OkStatus();
  return absl::InvalidArgumentError("it holds values of type " + Quote(stored) +
                                    ", and is opened here with " + Quote(queue.type));
}

Status FirstError(std::initializer_list<Status> results) {
  for (const Status& result : results) {
    if (!result.ok()) return result;
  }
  return absl::OkStatus();
}

Status Explain(const Status& status, std::string_view what, std::string_view name) {
  if (status.ok()) return status;
  Status explained(status.code(),
                   absl::StrCat(std::string(what), " ", Quote(name), ": ", status.message()));
  const Reason reason = ReasonOf(status);
  return reason == Reason::kNone ? explained : WithReason(explained, reason);
}

bool NeedsUnread(const ListQuery& query, const StoreListing& listing, const LogPosition& position) {
  return !position.pattern.empty() && position.saved_at > query.saved_after &&
         position.next < listing.end &&
         (query.any_lag ||
          (listing.records_max != 0 && listing.end - position.next > listing.records_max / 2));
}

bool IsProtected(const LogPosition& position, const LogSpec& log, WallTime now) {
  return !position.pattern.empty() &&
         std::max<Duration>(now - position.saved_at, {}) < log.protect_names_for;
}

// A name that was in use lately may lie before the log without a loss, behind messages of other topics.
bool IsOvertaken(const LogPosition& position, const StoreListing& listing, const LogSpec& log,
                 WallTime now) {
  if (position.next == 0 || position.next >= listing.first) return false;
  if (!IsProtected(position, log, now)) return true;
  return position.next < listing.protected_from &&
         now - position.saved_at >= std::min<Duration>(log.retention, std::chrono::hours(1));
}

const LogPosition* SlowestProtected(const StoreListing& listing, const LogSpec& log, WallTime now) {
  const LogPosition* slowest = nullptr;
  for (const LogPosition& position : listing.positions) {
    const bool has_unread = std::max(position.unread, listing.first) < listing.end;
    if (!has_unread || !IsProtected(position, log, now)) continue;
    if (slowest == nullptr || position.unread < slowest->unread) slowest = &position;
  }
  return slowest;
}

std::string DropCommand(std::string_view subscriber) {
  return "quern drop-subscription " + Quote(subscriber);
}

Status HeldBy(std::string_view subscriber) {
  return absl::ResourceExhaustedError(absl::StrCat(
      "it is full, and its oldest messages are unread by the subscription ", Quote(subscriber),
      "; let that read on, raise the limit of the log, or give those messages up with: ",
      DropCommand(subscriber)));
}

}  // namespace quern::durable
