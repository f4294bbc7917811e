#include "connection/wire_convert.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>

#include "quern/remoting/limits.h"
#include "quern/remoting/status_payloads.h"
#include "quern/runtime/internal/short_text.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::remoting {
namespace {

bool IsControl(char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }

Status Invalid(const std::string& what) { return absl::InvalidArgumentError(what); }

[[gnu::noinline]] Status NotAName(const char* what, size_t bytes_max) {
  return Invalid(std::string(what) + " must be 1 to " + std::to_string(bytes_max) +
                 " bytes of UTF-8 without control characters");
}

// Shortens a status message from a user's handler and replaces invalid UTF-8, so that the peer can
// parse it.
std::string Presentable(std::string_view text) {
  std::string cut(quern::internal::Utf8Prefix(text, limits::kStatusMessageBytesMax));
  if (quern::internal::IsUtf8(cut)) return cut;
  for (char& c : cut) {
    if (static_cast<unsigned char>(c) >= 0x80) c = '?';
  }
  return cut;
}

// Checks the properties that user messages and system messages share.
Status CheckTypeAndSize(const std::string& type, const std::string& body, size_t bytes_max) {
  if (!IsName(type, limits::kTypeNameBytesMax)) {
    return NotAName("the type name of a message", limits::kTypeNameBytesMax);
  }
  return body.size() <= bytes_max ? absl::OkStatus() : TooLarge(type, body.size(), bytes_max);
}

[[gnu::noinline]] bool IsUtf8WithoutControls(std::string_view text) {
  return !std::ranges::any_of(text, IsControl) && quern::internal::IsUtf8(text);
}

[[gnu::noinline]] Status TooManyAskers(size_t askers) {
  return Invalid("a call chain has at most " + std::to_string(limits::kCallChainMax) +
                 " askers, not " + std::to_string(askers));
}

}  // namespace

bool IsName(std::string_view name, size_t bytes_max) {
  if (name.empty() || name.size() > bytes_max) return false;
  return quern::internal::IsPrintable(name) || IsUtf8WithoutControls(name);
}

[[gnu::noinline]] Status TooLarge(std::string_view what, size_t bytes, size_t bytes_max) {
  return WithReason(
      Invalid("cannot send " + std::string(what) + ": it has " + std::to_string(bytes) +
              " bytes, and a message has at most " + std::to_string(bytes_max) +
              "; use a stream, or raise wire.message_bytes_max (up to 64 MiB)"),
      Reason::kMessageTooLarge);
}

// FAILED_PRECONDITION, because INVALID_ARGUMENT would say that the request was refused.
[[gnu::noinline]] UserReply UnsentReply(const Status& why) {
  return {.status = WithReason(
              absl::FailedPreconditionError("the handler has run, but its reply cannot be sent: " +
                                            std::string(why.message())),
              ReasonOf(why))};
}

[[gnu::noinline, gnu::flatten]] Status CheckUserMessage(const UserMessage& message,
                                                        size_t body_bytes_max) {
  if (message.grain.kind.empty()) {
    if (!IsName(message.actor_path, limits::kActorPathBytesMax)) {
      return NotAName("the path of an actor", limits::kActorPathBytesMax);
    }
  } else if (Status status = message.grain.Validate(); !status.ok()) {
    return status;
  }
  if (!message.sender.grain.kind.empty()) {
    if (Status status = message.sender.grain.Validate(); !status.ok()) return status;
  }
  if (message.call_chain.size() > limits::kCallChainMax)
    return TooManyAskers(message.call_chain.size());
  for (const std::string& path : message.call_chain) {
    if (!IsName(path, limits::kActorPathBytesMax)) {
      return NotAName("each asker in a call chain", limits::kActorPathBytesMax);
    }
  }
  return CheckTypeAndSize(message.type_name, message.body, body_bytes_max);
}

Status CheckSystemBody(const SystemBody& body) {
  return CheckTypeAndSize(body.type, body.bytes, limits::kMessageBytesMax);
}

uint64_t RemainingMicros(Time deadline, Time now) {
  if (deadline == kNever) return 0;
  const auto left = std::chrono::duration_cast<std::chrono::microseconds>(deadline - now);
  return static_cast<uint64_t>(std::max<int64_t>(left.count(), 1));
}

Time DeadlineFromMicros(uint64_t micros, Time now) {
  if (micros == 0) return kNever;
  constexpr auto kMax = std::chrono::duration_cast<std::chrono::microseconds>(limits::kDeadlineMax);
  const uint64_t clamped = std::min(micros, static_cast<uint64_t>(kMax.count()));
  return TimeAfter(now, std::chrono::microseconds(clamped));
}

void ToWire(const Status& status, wire::v1::WireStatus* out) {
  out->set_code(static_cast<uint32_t>(status.code()));
  const absl::string_view message = status.message();
  out->set_message(Presentable({message.data(), message.size()}));
  out->set_reason(std::string(ReasonName(ReasonOf(status))));
  WritePayloads(status, out);
}

Status StatusFromWire(const wire::v1::WireStatus& wire) {
  const bool known = wire.code() >= 1 && wire.code() <= 16;
  const auto code = known ? static_cast<absl::StatusCode>(wire.code()) : absl::StatusCode::kUnknown;
  return ReadPayloads(WithReason(Status(code, wire.message()), ReasonFromName(wire.reason())),
                      wire);
}

}  // namespace quern::remoting
