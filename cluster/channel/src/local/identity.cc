#include "local/identity.h"

#include <cxxabi.h>

#include <cstdlib>
#include <memory>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <xxhash.h>

#include "quern/channel/limits.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::channel {

Status Identity::Error(absl::StatusCode code, std::string_view text) const {
  return {code, (name.empty() ? "channel: " : "channel " + Quoted(name) + ": ").append(text)};
}

Verdict Identity::Closed(const CloseReason& reason) const {
  const absl::StatusCode code = reason.cause == CloseCause::kOtherType
                                    ? absl::StatusCode::kInvalidArgument
                                    : absl::StatusCode::kFailedPrecondition;
  return {.outcome = SendOutcome::kRejected,
          .node = reason.node.empty() ? nullptr : std::make_shared<std::string>(reason.node),
          .status = Error(code, "the value was not sent: " + reason.ToString())};
}

Verdict Identity::Expired(bool has_receivers) const {
  return {
      .outcome = SendOutcome::kExpired,
      .status = has_receivers
                    ? Error(absl::StatusCode::kResourceExhausted,
                            "the value was not sent: the receivers had no room until its deadline")
                    : Error(absl::StatusCode::kUnavailable,
                            "the value was not sent: there was no receiver until its deadline")};
}

Status Identity::Encode(const void* value, std::string* out) const {
  constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
  bool encoded = false;
  if (const auto thrown = internal::ThrownBy([&] { encoded = type.encode(value, out); })) {
    return Error(kInvalid, "the codec has thrown: " + *thrown);
  }
  if (!encoded) return Error(kInvalid, "the value is nested too deeply");
  if (type.with_enums != nullptr) {
    const Status named = internal::CheckEnumValues(*type.with_enums, *out);
    if (!named.ok()) return Error(kInvalid, absl::StrCat("the value ", named.message()));
  }
  if (out->size() <= kChannelValueBytesMax) return absl::OkStatus();
  return WithReason(
      Error(kInvalid, absl::StrCat("the value has ", out->size(), " bytes, and at most ",
                                   kChannelValueBytesMax,
                                   " may leave the process; use a channel of streams")),
      Reason::kMessageTooLarge);
}

Status Identity::Decode(std::string_view bytes, internal::Sign writer, void* slot) const {
  Status status = internal::CheckSign(writer, type.sign, bytes);
  const auto decode = [&] {
    if (status.ok()) status = type.decode(bytes, slot);
  };
  const auto thrown = internal::ThrownBy([&] { decode_scope ? decode_scope(decode) : decode(); });
  if (thrown.has_value()) status = absl::UnknownError("the codec has thrown: " + *thrown);
  if (status.ok()) return status;
  const std::string text =
      absl::StrCat("cannot decode a ", type.wire_name(), ": ", status.message());
  return internal::WithCausesOf(Error(absl::StatusCode::kDataLoss, text), status);
}

std::string CppName(const ValueType& type) {
  if (*type.id == typeid(std::string)) return "std::string";
  int status = 0;
  const std::unique_ptr<char, decltype(&std::free)> name(
      abi::__cxa_demangle(type.id->name(), nullptr, nullptr, &status), &std::free);
  return name == nullptr ? type.id->name() : name.get();
}

std::string Quoted(std::string_view text) {
  return absl::StrCat("\"", absl::Utf8SafeCEscape({text.data(), text.size()}), "\"");
}

Status BoundedReason(const Status& reason) {
  if (reason.message().size() <= kCloseReasonBytesMax) return reason;
  const std::string cut(
      quern::internal::Utf8Prefix(std::string(reason.message()), kCloseReasonBytesMax));
  return WithReason({reason.code(), cut}, ReasonOf(reason));
}

uint64_t HashOfKey(std::string_view key) { return XXH3_64bits(key.data(), key.size()); }

}  // namespace quern::channel
