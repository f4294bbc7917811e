// Carries the payloads of a status to another node. An older node skips them.
//
// Payloads whose names begin with "quern." are the runtime's marks for its own process. They are
// neither sent nor accepted.
//
// Pure functions.

#ifndef QUERN_REMOTING_STATUS_PAYLOADS_H_
#define QUERN_REMOTING_STATUS_PAYLOADS_H_

#include "quern/runtime/status.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {

using WirePayloads = google::protobuf::RepeatedPtrField<wire::v1::StatusPayload>;

// Takes the payloads in the order of their names, and leaves out one that exceeds the limits.
WirePayloads PayloadsOf(const Status& status);

// Returns `status` with `payloads`, which are not trusted. Skips those that exceed the limits.
Status WithPayloads(Status status, const WirePayloads& payloads);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_STATUS_PAYLOADS_H_
