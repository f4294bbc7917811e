// The payload has one line per cause, the latest first: its name, then a space and its detail if it
// has one.

#include "quern/runtime/internal/cause.h"

#include <algorithm>
#include <vector>

#include <absl/strings/cord.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

namespace quern::internal {
namespace {

constexpr size_t kCauseDetailBytesMax = 200;

std::string_view CauseName(ErrorCause cause) {
  switch (cause) {
    case ErrorCause::kStopped:
      return "stopped";
    case ErrorCause::kNotStarted:
      return "not_started";
    case ErrorCause::kNoNamedActor:
      return "no_named_actor";
    case ErrorCause::kUnknownValue:
      return "unknown_value";
    case ErrorCause::kReceiverTooOld:
      return "receiver_too_old";
    case ErrorCause::kThrewAtAStop:
      return "threw_at_a_stop";
    case ErrorCause::kNoNetwork:
      return "no_network";
    case ErrorCause::kFromHandler:
      return "from_handler";
    case ErrorCause::kStoreBusy:
      return "store_busy";
    case ErrorCause::kOverloaded:
      return "overloaded";
    case ErrorCause::kNoMemory:
      return "no_memory";
    case ErrorCause::kOption:
      return "option";
    case ErrorCause::kNeedsKey:
      return "needs_key";
    case ErrorCause::kNoServer:
      return "no_server";
  }
  return "";
}

// A detail ends at ": ", because nodes of f4bfc071 compare it so.
std::string CauseLine(ErrorCause cause, std::string_view detail) {
  detail = detail.substr(0, std::min({detail.find('\n'), detail.find(": "), kCauseDetailBytesMax}));
  return std::string(CauseName(cause)).append(detail.empty() ? "" : " ").append(detail);
}

bool IsLineOf(std::string_view line, ErrorCause cause) {
  return line.substr(0, line.find(' ')) == CauseName(cause);
}

std::vector<std::string> CauseLines(const Status& status) {
  const auto payload = status.GetPayload(kCausePayload);
  if (!payload.has_value()) return {};
  return absl::StrSplit(std::string(*payload), '\n');
}

void SetCauseLines(Status& status, const std::vector<std::string>& lines) {
  if (lines.empty()) {
    status.ErasePayload(kCausePayload);
  } else {
    status.SetPayload(kCausePayload, absl::Cord(absl::StrJoin(lines, "\n")));
  }
}

}  // namespace

Status WithCause(Status status, ErrorCause cause, std::string_view detail) {
  const std::string line = CauseLine(cause, detail);
  std::vector<std::string> lines = CauseLines(status);
  std::erase(lines, line);
  lines.insert(lines.begin(), line);
  SetCauseLines(status, lines);
  return status;
}

std::optional<std::string> CauseDetail(const Status& status, ErrorCause cause) {
  for (const std::string& line : CauseLines(status)) {
    if (IsLineOf(line, cause))
      return line.substr(std::min(line.size(), CauseName(cause).size() + 1));
  }
  return std::nullopt;
}

bool HasCause(const Status& status, ErrorCause cause) {
  return CauseDetail(status, cause).has_value();
}

bool HasCause(const Status& status, ErrorCause cause, std::string_view detail) {
  return !status.ok() && std::ranges::count(CauseLines(status), CauseLine(cause, detail)) != 0;
}

Status WithoutCause(Status status, ErrorCause cause) {
  std::vector<std::string> lines = CauseLines(status);
  const auto is_it = [cause](const std::string& line) { return IsLineOf(line, cause); };
  if (std::erase_if(lines, is_it) != 0) SetCauseLines(status, lines);
  return status;
}

Status WithoutReceiverCauses(Status status) {
  std::vector<std::string> lines = CauseLines(status);
  const size_t erased = std::erase_if(lines, [](const std::string& line) {
    return IsLineOf(line, ErrorCause::kStopped) || IsLineOf(line, ErrorCause::kNotStarted) ||
           IsLineOf(line, ErrorCause::kNoNamedActor);
  });
  if (erased != 0) SetCauseLines(status, lines);
  return status;
}

Status Reworded(const Status& status, std::string_view text) {
  Status reworded(status.code(), absl::string_view(text.data(), text.size()));
  status.ForEachPayload(
      [&](auto name, const absl::Cord& value) { reworded.SetPayload(name, value); });
  return reworded;
}

Status WithCausesOf(Status status, const Status& origin) {
  if (const auto causes = origin.GetPayload(kCausePayload))
    status.SetPayload(kCausePayload, *causes);
  return status;
}

Status BlameReceiver(const Status& decoded) {
  if (!HasCause(decoded, ErrorCause::kUnknownValue)) return decoded;
  return WithCause(decoded, ErrorCause::kReceiverTooOld);
}

Status StopError(std::string_view text, std::string_view path) {
  return WithCause(absl::UnavailableError({text.data(), text.size()}), ErrorCause::kStopped, path);
}

}  // namespace quern::internal

bool quern::IsHandlerError(const Status& status) {
  return internal::HasCause(status, internal::ErrorCause::kFromHandler, "");
}
