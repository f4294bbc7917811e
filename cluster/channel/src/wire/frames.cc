#include "wire/frames.h"

#include <algorithm>
#include <limits>
#include <memory>

#include <absl/strings/escaping.h>

#include "quern/channel/limits.h"

namespace quern::channel {
namespace {

std::string Escaped(std::string_view text) {
  return absl::Utf8SafeCHexEscape({text.data(), text.size()});
}

bool IsCauseOfPeer(uint32_t number) {
  switch (static_cast<CloseCause>(std::min<uint32_t>(number, UINT8_MAX))) {
    case CloseCause::kSenders:
    case CloseCause::kReceivers:
    case CloseCause::kOtherType:
    case CloseCause::kStopped:
    case CloseCause::kTooSlow:
      return true;
    case CloseCause::kThisEnd:
      break;
  }
  return false;
}

}  // namespace

NodeName NameOf(const gossip::Member& member) {
  return std::make_shared<const std::string>(member.name.empty() ? member.address : member.name);
}

Status OtherType(const NetworkEnd& end, std::string_view node, std::string_view other_type) {
  return absl::InvalidArgumentError("the channel \"" + Escaped(end.name()) + "\" has the type " +
                                    end.type_name() + " here and " + Escaped(other_type) + " on " +
                                    Escaped(node) + "; use one type, or another name");
}

void Write(const Status& status, v1::Error* error) {
  error->set_code(static_cast<int>(status.code()));
  error->set_text(std::string(status.message().substr(0, kCloseReasonBytesMax)));
}

Status Read(const v1::Error& error) {
  const bool known =
      error.code() >= 0 && error.code() <= static_cast<int>(absl::StatusCode::kUnauthenticated);
  return {known ? static_cast<absl::StatusCode>(error.code()) : absl::StatusCode::kUnknown,
          error.text().substr(0, kCloseReasonBytesMax)};
}

void Write(const CloseReason& reason, v1::Error* error) {
  Write(reason.status, error);
  error->set_close_cause(static_cast<uint32_t>(reason.cause));
}

// A newer member may send an unknown cause. Its side then stands in.
std::optional<CloseReason> CloseReasonIn(const v1::Frame& frame, const std::string& node) {
  if (!frame.close().has_reason() && !frame.state().has_reason()) return std::nullopt;
  const v1::Error& error = frame.has_close() ? frame.close().reason() : frame.state().reason();
  CloseCause cause = frame.has_close() ? CloseCause::kSenders : CloseCause::kReceivers;
  if (IsCauseOfPeer(error.close_cause())) cause = static_cast<CloseCause>(error.close_cause());
  return CloseReason{cause, Read(error), node};
}

void Write(const Demand& demand, v1::Demand* field) {
  field->set_values(
      static_cast<uint32_t>(std::min<size_t>(demand.values, std::numeric_limits<uint32_t>::max())));
  field->set_first_bytes(demand.first_bytes);
}

Demand Read(const v1::Demand& demand) {
  if (demand.values() == 0) return {};
  return {demand.values(), std::min<size_t>(demand.first_bytes(), kChannelValueBytesMax)};
}

}  // namespace quern::channel
