// The metadata that peers keep of a member that has left.

#include <chrono>
#include <string>

#include "members_fixture.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using testing::IsOk;

using DepartureTest = MembersFixture;

TEST_F(DepartureTest, ALeaveCarriesTheLastMetadataAlsoToAMemberThatMissesTheNotice) {
  Grow(5);
  SimMember& leaver = cluster_[4];
  HostOf(0).side = 1;
  ASSERT_THAT(leaver->SetMetadata("state", "done"), IsOk());
  const Metadata last = leaver->self().metadata;

  leaver->Leave([](const Status&) {});
  RunFor(200ms);
  cluster_.KillHost(leaver);
  cluster_.fabric().Heal();
  RunFor(30s);

  EXPECT_EQ(StoriesAbout(leaver.id), Stories{"updated left"});
  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(cluster_[i]->Find(leaver.id)->metadata, last);
}

TEST_F(DepartureTest, ALeaveCarriesTheLastChangesOfLargeMetadata) {
  Grow(2);
  SimMember& leaver = cluster_[1];
  ASSERT_THAT(leaver->SetMetadata("large", std::string(60'000, 'x')), IsOk());
  ASSERT_THAT(leaver->SetMetadata("erased", true), IsOk());
  ASSERT_TRUE(leaver->EraseMetadata("erased"));
  ASSERT_TRUE(cluster_.AwaitConvergence(3s));
  ASSERT_THAT(leaver->SetMetadata("load", 0), IsOk());
  leaver->FlushMetadata();
  ASSERT_THAT(leaver->SetMetadata("state", "done"), IsOk());
  const Metadata last = leaver->self().metadata;

  leaver->Leave([](const Status& result) { EXPECT_THAT(result, IsOk()); });
  RunFor(10ms);

  EXPECT_EQ(cluster_[0]->Find(leaver.id)->metadata, last);
}

}  // namespace
}  // namespace quern::gossip
