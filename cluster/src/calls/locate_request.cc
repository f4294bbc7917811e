#include "quern/cluster/locate_request.h"

#include "directory/located.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"

namespace quern::cluster {

remoting::SystemBody LocateRequestFor(const GrainId& id, const Epoch& stale) {
  v1::LocateRequest request;
  ToProto(id, request.mutable_grain());
  if (!stale.IsZero()) ToProto(stale, request.mutable_stale_epoch());
  request.set_reads_failure(true);
  return Pack(request);
}

StatusOr<Location> LocatedAt(const GrainId& id, const StatusOr<remoting::SystemBody>& answer) {
  if (!answer.ok()) return answer.status();
  v1::LocateReply reply;
  if (!reply.ParseFromString(answer->bytes)) {
    return absl::DataLossError("locate " + id.ToString() + ": the node's reply cannot be parsed");
  }
  if (reply.has_failure()) return FromProto(reply.failure());
  return internal::LocationIn(reply, /*self=*/{});
}

}  // namespace quern::cluster
