#include "timeline/timeline_record.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quern::admin::timeline_record_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr int64_t kSecond = 1'000'000;
constexpr uint64_t kWeb = 1;
constexpr uint64_t kWorker = 2;

// Each process is named NODE or NODE#LIFE, and has an address of its own.
Roster::Member Process(const std::string& name, uint64_t sort = kWeb) {
  return {name.substr(0, name.find('#')), "address of " + name, name, sort};
}

class TimelineRecordTest : public ::testing::Test {
 protected:
  static News Event(std::string_view type, const std::string& subject, int64_t second,
                    const std::string& reporter = "us/a") {
    News news{.of_members = true};
    news.event.set_id(std::string(type) + subject + reporter + std::to_string(second));
    news.event.set_type(std::string(type));
    news.event.set_subject(subject);
    news.event.set_time_unix_us(second * kSecond);
    news.event.set_node(reporter);
    news.event.set_datacenter(reporter.substr(0, 2));
    return news;
  }

  News Evict(const std::string& process, int64_t second = 1, int64_t found_at = 0) {
    std::erase_if(roster_.members, [&](const auto& one) { return one.process == process; });
    const Roster::Member member = Process(process);
    News news = Event("evicted", "eu/" + member.node, second, "eu/a");
    news.event.set_id(process);
    news.event.set_process(process);
    news.found_at_us = found_at * kSecond;
    v1::LostNode& lost = news.lost.emplace();
    lost.set_datacenter("eu");
    lost.set_node(member.node);
    lost.set_address(member.address);
    lost.set_process(process);
    lost.set_sort(kWeb);
    lost.set_sort_size(static_cast<uint32_t>(roster_.members.size()));
    Add(news);
    return news;
  }

  void Add(const News& news) { AddNews(news, roster_, record_); }
  void Join(const Roster::Member& member) {
    roster_.members.push_back(member);
    EndLosses(roster_, record_);
  }

  std::vector<std::string> Lost() const {
    std::vector<std::string> names;
    for (const v1::LostNode& lost : record_.lost()) names.push_back(lost.node());
    return names;
  }
  std::vector<std::string> Events() const {
    std::vector<std::string> events;
    for (const v1::StoredEvent& event : record_.of_members()) {
      events.push_back(std::to_string(event.time_unix_us() / kSecond) + " " + event.type() + " " +
                       event.subject());
    }
    return events;
  }

  Roster roster_{"eu", {Process("a"), Process("b"), Process("c"), Process("d")}};
  v1::StoredTimeline record_;
};

TEST_F(TimelineRecordTest, ALossOutlastsTimeAndItsEvent) {
  Evict("c");

  for (int day = 1; day <= kStoredEventsMax; ++day) Add(Event("drained", "eu/a", day * 86'400LL));
  EndLosses(roster_, record_);

  EXPECT_EQ(record_.of_members(0).type(), "drained");
  EXPECT_THAT(Lost(), ElementsAre("c"));
}

TEST_F(TimelineRecordTest, ANodeThatReturnsEndsOnlyItsOwnLoss) {
  Evict("c");
  Evict("d");

  Join(Process("d#2"));

  EXPECT_THAT(Lost(), ElementsAre("c"));
}

TEST_F(TimelineRecordTest, EachNewNodeOfTheSameSortReplacesOneLoss) {
  Evict("c");
  Evict("d");

  Join(Process("worker", kWorker));
  EXPECT_THAT(Lost(), ElementsAre("c", "d"));
  Join(Process("e"));
  EXPECT_THAT(Lost(), ElementsAre("d"));
  Join(Process("f"));
  EXPECT_THAT(Lost(), IsEmpty());
}

TEST_F(TimelineRecordTest, ADeployThatRenamesTheOtherNodesReplacesNothing) {
  Evict("c");

  roster_.members.pop_back();
  Join(Process("e"));

  EXPECT_THAT(Lost(), ElementsAre("c"));
}

TEST_F(TimelineRecordTest, ASuccessorAtTheSameAddressMayPrecedeTheEviction) {
  Join({"renamed", "address of c", "renamed", kWeb});

  Evict("c");

  EXPECT_THAT(Lost(), IsEmpty());
}

TEST_F(TimelineRecordTest, AnOldViewOrAnotherDatacenterEndsNoLoss) {
  Roster before = roster_;
  Evict("c");

  EndLosses(before, record_);
  EndLosses({"us", {Process("c#2"), Process("e"), Process("f"), Process("g")}}, record_);

  EXPECT_THAT(Lost(), ElementsAre("c"));
}

TEST_F(TimelineRecordTest, ALateReportDoesNotUndoADismissal) {
  const News eviction = Evict("c");
  Evict("d");

  EXPECT_TRUE(DismissLoss("eu/c", record_));
  Add(eviction);

  EXPECT_FALSE(DismissLoss("eu/c", record_));
  EXPECT_THAT(Lost(), ElementsAre("d"));
  Join(Process("e"));
  EXPECT_THAT(Lost(), IsEmpty());
}

TEST_F(TimelineRecordTest, AnOutageIsStoredOnceAndDatesTheEvictionsAfterIt) {
  for (const char* const reporter : {"us/a", "us/b"}) {
    Add(Event(kDatacenterLost, "eu", 100, reporter));
    Add(Event(kDatacenterLost, "eu", 500, reporter));  // after a restart of the reporter
    Add(Event(kDatacenterBack, "eu", 901, reporter));
  }
  Add(Event(kDatacenterBack, "eu", 900, "us/c"));  // it has seen the return first, and writes last

  Evict("c", /*second=*/920, /*found_at=*/900);
  Evict("d", /*second=*/960, /*found_at=*/950);

  EXPECT_THAT(Events(), ElementsAre("100 datacenter_lost eu", "100 evicted eu/c",
                                    "901 datacenter_back eu", "960 evicted eu/d"));
}

TEST_F(TimelineRecordTest, TheRecordIsBounded) {
  for (int i = 0; i < 2 * kLostNodesMax; ++i) Evict("gone-" + std::to_string(i));
  EXPECT_EQ(record_.lost_size(), kLostNodesMax);

  for (int i = 0; i < 2 * kStoredEventsMax; ++i) {
    News failure = Event("actor_failed", std::string(500, 'x'), i);
    failure.of_members = false;
    Add(failure);
  }

  EXPECT_LE(record_.ByteSizeLong(), kStoredTimelineBytesMax);
  EXPECT_EQ(record_.of_members_size(), 2 * kLostNodesMax);
  EXPECT_EQ(record_.lost_size(), kLostNodesMax);
}

}  // namespace
}  // namespace quern::admin::timeline_record_test
