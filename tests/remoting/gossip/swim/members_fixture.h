// A simulated cluster that records each member's events and broadcasts.

#ifndef QUERN_TESTS_GOSSIP_SWIM_MEMBERS_FIXTURE_H_
#define QUERN_TESTS_GOSSIP_SWIM_MEMBERS_FIXTURE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quern/gossip/limits.h"
#include "quern/testing/sim_members.h"
#include "quern/testing/status_matchers.h"

namespace quern::gossip {

class MembersFixture : public ::testing::Test {
 protected:
  using SimMember = testing::SimMember;
  using Stories = std::set<std::string>;

  MembersFixture() {
    cluster_.OnStart([this](SimMember& observer) {
      observer.on_change = [this, index = observer.index](MemberChange change, const Member& of) {
        std::string& story = stories_[{index, of.id}];
        story.append(story.empty() ? "" : " ").append(MemberChangeName(change));
      };
      observer.on_broadcast = [this, index = observer.index](const Member& origin,
                                                             std::string_view payload) {
        received_[{index, origin.id}].emplace_back(payload);
      };
    });
  }

  // Starts members, and forgets the events of their joins.
  void Grow(size_t count) {
    ASSERT_TRUE(cluster_.Grow(count));
    RunFor(std::chrono::seconds(3));
    stories_.clear();
  }

  void RunFor(Duration duration) { cluster_.time().RunFor(duration); }
  testing::SimHost& HostOf(size_t index) { return cluster_.fabric().Host(cluster_[index].address); }

  // Returns the different sequences of events that the other running members have had about one.
  Stories StoriesAbout(const MemberId& id) {
    Stories stories;
    for (const SimMember* observer : cluster_.running()) {
      if (observer->id != id) stories.insert(stories_[{observer->index, id}]);
    }
    return stories;
  }

  // Returns how many events of one kind the members have had about those with this index or more.
  size_t Count(const std::string& change, size_t first = 0) {
    size_t count = 0;
    for (const SimMember* subject : cluster_.running()) {
      if (subject->index < first) continue;
      for (const std::string& story : StoriesAbout(subject->id)) {
        count += story.find(change) == std::string::npos ? 0 : 1;
      }
    }
    return count;
  }

  // By the index of the observer and the id of the subject.
  std::map<std::pair<size_t, MemberId>, std::string> stories_;
  std::map<std::pair<size_t, MemberId>, std::vector<std::string>> received_;
  testing::SimMembers cluster_{/*seed=*/1};
};

// Matches a Status by its code and a part of its message.
MATCHER_P2(FailsWith, code, text, "") {
  *result_listener << arg.ToString();
  return arg.code() == code && arg.ToString().find(text) != std::string::npos;
}

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_SWIM_MEMBERS_FIXTURE_H_
