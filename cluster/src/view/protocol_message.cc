#include "quern/cluster/protocol_message.h"

#include <string>

#include "quern/cluster/v1/cluster.pb.h"
#include "quern/remoting/limits.h"
#include "quern/remoting/status_payloads.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {

void ToProto(const Status& failure, v1::ActivationFailure* out) {
  out->set_code(static_cast<uint32_t>(failure.code()));
  const absl::string_view message = failure.message();
  out->set_message(std::string(message.substr(0, remoting::limits::kStatusMessageBytesMax)));
  out->set_reason(std::string(ReasonName(ReasonOf(failure))));
  remoting::WritePayloads(failure, out);
}

Status FromProto(const v1::ActivationFailure& failure) {
  const bool known = failure.code() >= 1 && failure.code() <= 16;
  const auto code =
      known ? static_cast<absl::StatusCode>(failure.code()) : absl::StatusCode::kUnknown;
  const Status status = remoting::ReadPayloads(Status(code, failure.message()), failure);
  return AsActivationOutcome(WithReason(status, ReasonFromName(failure.reason())));
}

}  // namespace quern::cluster
