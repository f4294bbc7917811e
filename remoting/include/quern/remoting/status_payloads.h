// Carries the payloads of a status to another node. An older node skips them.
//
// Payloads whose names begin with "quern." are the runtime's marks for its own process. They are
// neither sent nor accepted, except for "quern.cause", which does not count towards the limits,
// and for those of a provider's error, which come first.
//
// Pure functions.

#ifndef QUERN_REMOTING_STATUS_PAYLOADS_H_
#define QUERN_REMOTING_STATUS_PAYLOADS_H_

#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::remoting {

using Payloads = std::vector<std::pair<std::string, std::string>>;  // names and values

// Takes the payloads in the order of their names, and leaves out one that exceeds the limits.
Payloads PayloadsOf(const Status& status);

// Returns `status` with `payloads`, which are not trusted. Skips those that exceed the limits.
Status WithPayloads(Status status, const Payloads& payloads);

// The same for a protobuf message with a field `repeated StatusPayload payloads`.
template <typename Message>
void WritePayloads(const Status& status, Message* out) {
  for (auto& [name, value] : PayloadsOf(status)) {
    auto& payload = *out->add_payloads();
    payload.set_name(std::move(name));
    payload.set_value(std::move(value));
  }
}
template <typename Message>
Status ReadPayloads(Status status, const Message& message) {
  Payloads payloads;
  for (const auto& payload : message.payloads())
    payloads.emplace_back(payload.name(), payload.value());
  return WithPayloads(std::move(status), payloads);
}

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_STATUS_PAYLOADS_H_
