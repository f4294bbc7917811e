#include "member/view_publisher.h"

#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quern::cluster {
namespace {

using ::testing::ElementsAre;

class ViewPublisherTest : public ::testing::Test {
 protected:
  ViewPublisherTest() {
    view_.members.resize(2);
    view_.members[0].process_id = {1};
    view_.members[1].process_id = {2};
    view_.members[1].state = MemberState::kActive;
  }

  void Publish(uint64_t version) {
    view_.version = version;
    views_.Publish(view_);
  }

  View view_;
  ViewPublisher views_{remoting::ProcessId{2}};
};

TEST_F(ViewPublisherTest, AnObserverGetsTheLatestViewAndEveryLaterOne) {
  std::vector<uint64_t> early;
  std::vector<uint64_t> late;
  views_.Observe([&early](const ViewInfo& info) { early.push_back(info.version); });
  Publish(1);
  Publish(2);

  views_.Observe([&late](const ViewInfo& info) { late.push_back(info.version); });
  Publish(3);

  EXPECT_THAT(early, ElementsAre(1, 2, 3));
  EXPECT_THAT(late, ElementsAre(2, 3));
}

TEST_F(ViewPublisherTest, TheFirstActiveMemberIsTheCoordinator) {
  Publish(1);
  EXPECT_TRUE(views_.latest().is_coordinator);

  view_.members[0].state = MemberState::kActive;
  Publish(2);

  EXPECT_FALSE(views_.latest().is_coordinator);
}

}  // namespace
}  // namespace quern::cluster
