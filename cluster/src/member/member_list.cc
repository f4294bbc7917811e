#include "member/member_list.h"

#include <memory>

#include "member/member_projections.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "view/view_record.h"

namespace quern::cluster {

remoting::SystemBody MembersRequestFor(const ViewPtr& known) {
  v1::MembersRequest request;
  if (known != nullptr) request.set_known_view(known->id);
  return Pack(request);
}

bool IsMembersRequest(const std::string& type) {
  return type == v1::MembersRequest::descriptor()->full_name();
}

StatusOr<remoting::SystemBody> AnswerMembersRequest(const remoting::SystemBody& request,
                                                    const View& view, Duration change_after) {
  const StatusOr<v1::MembersRequest> parsed = Unpack<v1::MembersRequest>(request);
  if (!parsed.ok()) return parsed.status();
  v1::MembersReply reply;
  reply.set_change_after_ms(static_cast<uint32_t>(change_after / std::chrono::milliseconds(1)));
  if (parsed->known_view() == view.id && view.id != 0) return Pack(reply);
  v1::View* const record = reply.mutable_view();
  record->set_version(view.version);
  record->set_id(view.id);
  record->set_control_plane_incarnation(view.control_plane_incarnation);
  record->set_partition_count(view.partition_count);
  record->set_hash_seed(view.hash_seed);
  for (const Member& member : view.members) {
    internal::FillMember(ForClients(member), record->add_members());
  }
  return Pack(reply);
}

Duration ReadChangeAfter(const remoting::SystemBody& answer) {
  const StatusOr<v1::MembersReply> reply = Unpack<v1::MembersReply>(answer);
  return std::chrono::milliseconds(reply.ok() ? reply->change_after_ms() : 0);
}

StatusOr<ViewPtr> ReadMembers(const StatusOr<remoting::SystemBody>& answer) {
  const StatusOr<v1::MembersReply> reply = Unpack<v1::MembersReply>(answer);
  if (!reply.ok()) return reply.status();
  if (!reply->has_view()) return ViewPtr();
  if (Status valid = internal::CheckViewRecord(reply->view()); !valid.ok()) return valid;
  return std::make_shared<const View>(internal::ToView(reply->view()));
}

}  // namespace quern::cluster
