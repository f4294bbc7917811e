#include "member/member_list.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "quern/cluster/protocol_message.h"
#include "view/view_record.h"

namespace quern::cluster {
namespace {

View TwoMembers() {
  View view;
  view.version = 7;
  view.id = 70;
  view.parent_id = 60;
  view.partition_count = 4;
  view.hash_seed = 9;
  for (uint8_t i = 1; i <= 2; ++i) {
    Member member;
    member.node_id = "node-" + std::to_string(i);
    member.process_id = {i};
    member.address = "10.0.0." + std::to_string(i) + ":7000";
    member.state = i == 1 ? MemberState::kActive : MemberState::kLeaving;
    member.roles = {"web"};
    member.kinds = {"cart"};
    member.pid = 4711;
    member.boot_id = "boot";
    view.members.push_back(member);
  }
  return view;
}

TEST(MemberListTest, AClientLearnsTheMembersButNotTheirProcesses) {
  const View view = TwoMembers();

  const StatusOr<ViewPtr> read = ReadMembers(AnswerMembersRequest(MembersRequestFor({}), view));

  ASSERT_TRUE(read.ok()) << read.status();
  View shown = view;
  shown.parent_id = 0;
  for (Member& member : shown.members) {
    member.pid = 0;
    member.boot_id.clear();
  }
  EXPECT_EQ(**read, shown);
}

TEST(MemberListTest, AKnownViewIsNotSentAgain) {
  const ViewPtr known = std::make_shared<const View>(TwoMembers());

  const StatusOr<remoting::SystemBody> answer =
      AnswerMembersRequest(MembersRequestFor(known), *known);

  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_TRUE(answer->bytes.empty());
  EXPECT_EQ(ReadMembers(answer).value(), nullptr);
}

TEST(MemberListTest, MalformedMessagesAreRefused) {
  remoting::SystemBody request = MembersRequestFor({});
  request.bytes = "\xff\xff";
  EXPECT_TRUE(absl::IsDataLoss(AnswerMembersRequest(request, TwoMembers()).status()));

  remoting::SystemBody answer = AnswerMembersRequest(MembersRequestFor({}), TwoMembers()).value();
  const std::string whole = answer.bytes;
  answer.bytes = whole.substr(0, whole.size() - 1);
  EXPECT_TRUE(absl::IsDataLoss(ReadMembers(answer).status()));
  answer = AnswerMembersRequest(MembersRequestFor({}), View()).value();
  EXPECT_TRUE(absl::IsDataLoss(ReadMembers(answer).status())) << "a view without a version";
}

// Returns a stored view whose member has a value in each field, also in those that are added later.
v1::View ViewWithEveryField() {
  using Field = google::protobuf::FieldDescriptor;
  v1::View view;
  v1::Member* const member = view.add_members();
  const auto& set = *v1::Member::GetReflection();
  for (int i = 0; i < v1::Member::descriptor()->field_count(); ++i) {
    const Field* const field = v1::Member::descriptor()->field(i);
    const Field::CppType type = field->cpp_type();
    if (type == Field::CPPTYPE_BOOL) set.SetBool(member, field, true);
    if (type == Field::CPPTYPE_ENUM) set.SetEnumValue(member, field, v1::MEMBER_STATE_LEAVING);
    if (type == Field::CPPTYPE_UINT32) set.SetUInt32(member, field, 7);
    if (type == Field::CPPTYPE_UINT64) set.SetUInt64(member, field, 7);
    if (type == Field::CPPTYPE_MESSAGE) set.AddMessage(member, field);
    if (type != Field::CPPTYPE_STRING) continue;
    const std::string text(sizeof(remoting::ProcessId), 'x');
    field->is_repeated() ? set.AddString(member, field, text) : set.SetString(member, field, text);
  }
  return view;
}

std::string FieldsMissingIn(const v1::Member& member) {
  std::vector<const google::protobuf::FieldDescriptor*> present;
  v1::Member::GetReflection()->ListFields(member, &present);
  std::string names;
  for (int i = 0; i < v1::Member::descriptor()->field_count(); ++i) {
    const auto* const field = v1::Member::descriptor()->field(i);
    if (std::ranges::count(present, field) == 0) names += std::string(field->name()) + " ";
  }
  return names;
}

TEST(MemberListTest, EveryFieldOfAMemberIsStoredAndEitherShownOrWithheld) {
  const View view = internal::ToView(ViewWithEveryField());

  v1::Member stored;
  internal::FillMember(view.members.at(0), &stored);
  const auto reply = Unpack<v1::MembersReply>(AnswerMembersRequest(MembersRequestFor({}), view));

  EXPECT_EQ(FieldsMissingIn(stored), "");
  EXPECT_EQ(FieldsMissingIn(reply.value().view().members(0)),
            "bound_address protocol_min exit_provable pid pid_start_time boot_id "
            "lease_length_us lease_id network_id secured gossips labels drained placements "
            "outage_max_us stored_lease_length_us host_name knows_homes gateway_weight ")
      << "decide in member_projections.h whether clients and programs see a new field";
}

}  // namespace
}  // namespace quern::cluster
