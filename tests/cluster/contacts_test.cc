#include "client/contacts.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "member/member_list.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

const remoting::SystemBody kRequest{.type = "test.Where", .bytes = ""};

// Nodes answer at once, unless they are in `errors_` or `silent_`.
class ContactsTest : public ::testing::Test {
 protected:
  ContactsTest() {
    options_.cluster_id = "shop";
    options_.nodes = {"a:1", "b:1", "c:1"};
    options_.clock = &time_;
    options_.random = random_.get();
  }

  // Makes the nodes a datacenter, or the next view of one.
  void SetView(uint64_t seed, const std::vector<std::string>& addresses) {
    View view;
    view.version = view.id = ++views_made_;
    view.partition_count = 1;
    view.hash_seed = seed;
    for (const std::string& address : addresses) {
      Member& member = view.members.emplace_back();
      member.address = address;
      member.process_id = {static_cast<uint8_t>(address[0])};
      member.state = address == "old:1" ? MemberState::kLeaving : MemberState::kActive;
    }
    for (const std::string& address : addresses) views_[address] = view;
  }

  // Returns contacts that have asked for a view as often as it takes to meet each node.
  Contacts& Make() {
    if (views_.empty()) SetView(1, options_.nodes);
    contacts_.emplace(options_, [this](const remoting::PeerAddress& to, remoting::SystemBody body,
                                       Duration timeout, const Contacts::Done& done) {
      if (!IsMembersRequest(body.type)) asked_.push_back(to.address);
      if (silent_.contains(to.address)) {
        executor_->PostAfter(timeout, [done] { done(absl::DeadlineExceededError("silent")); });
      } else if (const auto error = errors_.find(to.address); error != errors_.end()) {
        done(error->second);
      } else if (IsMembersRequest(body.type)) {
        done(AnswerMembersRequest(body, views_.at(to.address),
                                  lacking_.contains(to.address) ? 12s : 0s));
      } else {
        done(remoting::SystemBody{.type = "test.There", .bytes = to.address});
      }
    });
    for (size_t i = 0; i < options_.nodes.size(); ++i) EXPECT_EQ(Poll(), Status());
    return *contacts_;
  }

  Status Poll() {
    Status result = absl::UnknownError("no answer yet");
    contacts_->FetchView(10s, [&](const Status& status) { result = status; });
    time_.RunFor(21s);
    return result;
  }

  // Returns the nodes that answer the next requests.
  std::set<std::string> NodesInUse() {
    std::set<std::string> nodes;
    for (int i = 0; i < 8; ++i) nodes.insert(Ask(*contacts_).value_or(kRequest).bytes);
    return nodes;
  }

  StatusOr<remoting::SystemBody> Ask(Contacts& contacts, Duration timeout = 10s) {
    StatusOr<remoting::SystemBody> result = absl::UnknownError("no answer yet");
    contacts.Call(kRequest, time_.Now() + timeout,
                  [&](StatusOr<remoting::SystemBody> answer) { result = std::move(answer); });
    time_.RunFor(timeout + 1ms);
    return result;
  }

  testing::VirtualTime time_;
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  const std::unique_ptr<Random> random_ = SeededRandom(1);
  ClientOptions options_;
  std::map<std::string, Status> errors_;
  std::set<std::string> silent_;
  std::set<std::string> lacking_;      // the global control plane
  std::map<std::string, View> views_;  // by the address that is dialled
  uint64_t views_made_ = 0;
  std::vector<std::string> asked_;  // without requests for the view
  std::optional<Contacts> contacts_;
};

TEST_F(ContactsTest, ADatacenterIsLeftOnlyWhileItAloneLacksTheGlobalControlPlane) {
  SetView(1, {"a:1"});
  SetView(2, {"b:1", "c:1"});
  Make();
  const auto used_after_poll = [&](std::set<std::string> lacking) {
    lacking_ = std::move(lacking);
    EXPECT_EQ(Poll(), Status());
    return *NodesInUse().begin();
  };

  EXPECT_EQ(used_after_poll({"a:1"}), "a:1") << "the other may not have noticed an outage yet";
  EXPECT_EQ(used_after_poll({"a:1", "b:1", "c:1"}), "a:1");
  EXPECT_EQ(used_after_poll({"a:1"}), "a:1");
  EXPECT_EQ(used_after_poll({"a:1"}), "b:1");
  EXPECT_EQ(used_after_poll({"a:1"}), "b:1");
  EXPECT_EQ(used_after_poll({}), "a:1");
}

TEST_F(ContactsTest, NodesAreAskedByTurns) {
  Contacts& contacts = Make();

  for (int i = 0; i < 4; ++i) ASSERT_TRUE(Ask(contacts).ok());

  EXPECT_THAT(asked_, ElementsAre("a:1", "b:1", "c:1", "a:1"));
}

TEST_F(ContactsTest, AtRandomEachNodeGetsItsShare) {
  options_.balance = Balance::kAtRandom;
  Contacts& contacts = Make();

  for (int i = 0; i < 300; ++i) ASSERT_TRUE(Ask(contacts, 1ms).ok());

  for (const std::string& node : options_.nodes) {
    EXPECT_GT(std::ranges::count(asked_, node), 50) << node;
  }
}

TEST_F(ContactsTest, ByLoadANodeThatOwesAnswersIsAskedLast) {
  options_.balance = Balance::kByLoad;
  options_.node_timeout = 1min;
  Contacts& contacts = Make();
  silent_.insert("a:1");
  contacts.Call(kRequest, kNever, [](const StatusOr<remoting::SystemBody>&) {});

  for (int i = 0; i < 4; ++i) ASSERT_TRUE(Ask(contacts, 1ms).ok());

  EXPECT_THAT(asked_, ElementsAre("a:1", "b:1", "c:1", "b:1", "c:1"));
  contacts.Stop();
}

TEST_F(ContactsTest, ANodeThatDoesNotAnswerIsLeftOutForAWhile) {
  Contacts& contacts = Make();
  errors_["a:1"] = absl::UnavailableError("refused");

  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Ask(contacts, 1ms).ok());
  EXPECT_THAT(asked_, ElementsAre("a:1", "b:1", "c:1", "b:1"));
  time_.RunFor(10s);
  errors_.clear();
  ASSERT_TRUE(Ask(contacts).ok());

  EXPECT_EQ(asked_.back(), "a:1");
}

TEST_F(ContactsTest, TheErrorNamesEachNodeWithItsReason) {
  Contacts& contacts = Make();
  for (const std::string& node : options_.nodes) {
    errors_[node] = absl::UnavailableError("no way to " + node);
  }

  const Status status = Ask(contacts).status();

  EXPECT_EQ(status,
            absl::UnavailableError("no node of the cluster \"shop\" has answered: a:1 (no "
                                   "way to a:1); b:1 (no way to b:1); c:1 (no way to c:1)"));
}

TEST_F(ContactsTest, ASilentNodeIsAskedAgainUntilTheDeadline) {
  options_.nodes = {"a:1", "b:1"};
  options_.node_timeout = 2s;
  Contacts& contacts = Make();
  silent_.insert("a:1");
  errors_["b:1"] = absl::UnavailableError("refused");

  const Status status = Ask(contacts, 5s).status();

  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_GT(std::ranges::count(asked_, "a:1"), 1);
}

TEST_F(ContactsTest, OtherErrorsAreAnswers) {
  Contacts& contacts = Make();
  errors_["a:1"] = absl::PermissionDeniedError("no rule");

  EXPECT_TRUE(absl::IsPermissionDenied(Ask(contacts).status()));
  EXPECT_THAT(asked_, ElementsAre("a:1"));
}

TEST_F(ContactsTest, MembersHelpOutWhileNoGivenNodeAnswers) {
  options_.nodes = {"a:1"};
  SetView(1, {"a:1", "new:1", "old:1"});
  Contacts& contacts = Make();
  ASSERT_TRUE(Ask(contacts, 1ms).ok());
  errors_["a:1"] = absl::UnavailableError("refused");

  ASSERT_TRUE(Ask(contacts, 1ms).ok());
  EXPECT_THAT(asked_, ElementsAre("a:1", "a:1", "new:1"));
  SetView(1, {"a:1"});
  views_["new:1"] = views_["a:1"];
  ASSERT_EQ(Poll(), Status());

  EXPECT_THAT(std::string(Ask(contacts).status().message()), HasSubstr("answered: a:1 (refused)"));
  EXPECT_EQ(asked_.back(), "a:1");
}

TEST_F(ContactsTest, OnlyTheDatacenterThatAnsweredFirstIsUsed) {
  SetView(1, {"a:1", "c:1"});
  SetView(2, {"b:1"});

  const Contacts& contacts = Make();

  EXPECT_EQ(contacts.view()->hash_seed, 1u);
  EXPECT_THAT(NodesInUse(), ElementsAre("a:1", "c:1"));
}

TEST_F(ContactsTest, NodesAreUsedUnderOtherNamesThanTheyAdvertise) {
  SetView(1, {"10.0.0.1:1", "10.0.0.3:1"});
  SetView(2, {"b:1"});
  views_["a:1"] = views_["c:1"] = views_["10.0.0.1:1"];

  Make();

  EXPECT_THAT(NodesInUse(), ElementsAre("a:1", "c:1"));
}

TEST_F(ContactsTest, AnotherDatacenterIsUsedWhileTheFirstIsAway) {
  const std::vector<std::string> first = {"a:1", "d:1", "e:1", "f:1", "g:1", "h:1", "i:1"};
  SetView(1, first);
  SetView(2, {"b:1", "c:1"});
  Make();

  silent_.insert(first.begin(), first.end());
  EXPECT_EQ(Poll(), Status());
  EXPECT_EQ(Poll(), Status());
  EXPECT_THAT(NodesInUse(), ElementsAre("b:1", "c:1"));

  silent_.clear();
  EXPECT_EQ(Poll(), Status());
  EXPECT_THAT(NodesInUse(), ElementsAre("a:1"));
}

TEST_F(ContactsTest, AClusterThatBeganAgainIsFollowed) {
  const Contacts& contacts = Make();
  views_made_ = 0;
  SetView(2, options_.nodes);
  for (auto& [address, view] : views_) view.id = 77;

  EXPECT_EQ(Poll(), Status());

  EXPECT_EQ(contacts.view()->hash_seed, 2u);
  EXPECT_THAT(NodesInUse(), ElementsAre("a:1", "b:1", "c:1"));
}

TEST_F(ContactsTest, TheFirstDatacenterIsPreferredAlsoAfterItBeganAgain) {
  SetView(1, {"a:1"});
  SetView(2, {"b:1", "c:1"});
  Make();
  SetView(3, {"a:1"});  // so quickly that the client has used no other
  for (int i = 0; i < 4 && contacts_->view()->hash_seed != 3; ++i) ASSERT_EQ(Poll(), Status());
  ASSERT_THAT(NodesInUse(), ElementsAre("a:1"));

  errors_["a:1"] = absl::UnavailableError("down");
  ASSERT_EQ(Poll(), Status());
  ASSERT_THAT(NodesInUse(), ElementsAre("b:1", "c:1"));
  errors_.clear();
  SetView(4, {"a:1"});
  ASSERT_EQ(Poll(), Status());

  EXPECT_THAT(NodesInUse(), ElementsAre("a:1"));
}

TEST_F(ContactsTest, AnAddressThatLeadsToAnotherDatacenterNowDoesNotMoveTheClient) {
  SetView(1, {"a:1", "b:1"});
  SetView(2, {"c:1"});
  Make();

  SetView(1, {"a:1"});
  SetView(2, {"b:1", "c:1"});
  for (int i = 0; i < 4; ++i) ASSERT_EQ(Poll(), Status());

  EXPECT_THAT(NodesInUse(), ElementsAre("a:1"));
}

TEST_F(ContactsTest, AnOlderViewCountsOnlyIfNoKnownMemberIsConnected) {
  views_made_ = 30;
  Make().SetConnected({'a'}, true);
  views_made_ = 10;  // as after the restore of a backup
  SetView(1, {"x:1"});
  for (const std::string& node : options_.nodes) views_[node] = views_["x:1"];
  contacts_->SetConnected({'x'}, true);
  ASSERT_EQ(Poll(), Status());
  ASSERT_EQ(contacts_->view()->version, 31u);

  contacts_->SetConnected({'a'}, false);
  ASSERT_EQ(Poll(), Status());

  EXPECT_EQ(contacts_->view()->version, 11u);
}

TEST_F(ContactsTest, HealthyNodesAreNotBlamedForALostDatacenter) {
  Contacts& contacts = Make();
  const Status lost = WithReason(absl::UnavailableError("eu is lost"), Reason::kDcUnreachable);
  for (const std::string& node : options_.nodes) errors_[node] = lost;

  EXPECT_EQ(Ask(contacts).status(), lost);
}

}  // namespace
}  // namespace quern::cluster
