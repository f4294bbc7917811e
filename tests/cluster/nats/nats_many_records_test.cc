// Lists and watches of more records than can be read within a short fixed timeout.

#include <atomic>
#include <map>

#include <nats/nats.h>

#include "../nats_test_server.h"
#include "../plane_calls.h"
#include "configured_nats_server.h"
#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

constexpr int kFew = 10'000;
constexpr int kMany = 66'000;  // more than the limit of queued requests

// Creates `count` records, <prefix>.0 and so on. Returns how many were applied.
int CreateRecords(ControlPlane& plane, const std::string& prefix, int count) {
  constexpr int kAtOnce = 5'000;
  std::atomic<int> applied{0};
  for (int first = 0; first < count; first += kAtOnce) {
    const int end = std::min(first + kAtOnce, count);
    std::atomic<int> left{end - first};
    std::promise<void> all;
    for (int i = first; i < end; ++i) {
      plane.Create(Table::kControl, prefix + "." + std::to_string(i), "1", 30s, [&](CasResult r) {
        if (r.outcome == CasOutcome::kApplied) ++applied;
        if (--left == 0) all.set_value();
      });
    }
    all.get_future().wait();
  }
  return applied;
}

// A watch that counts the records reported since its last gap.
class Watcher {
 public:
  Watcher(NatsTestServer& server, const std::string& prefix, Duration audit = 5s)
      : plane_(server.Connect({.url = {}, .cluster = "c", .watch_audit = audit})),
        watch_(plane_->Watch(Table::kControl, prefix,
                             [this](const WatchEvent& event) { Took(event); })) {}

  // Returns the number of records at the end of listing number `listing`, or -1 on a timeout.
  int AwaitListing(size_t listing) {
    std::unique_lock lock(mutex_);
    const bool ended = changed_.wait_for(lock, 60s, [&] { return listings_.size() > listing; });
    return ended ? listings_[listing] : -1;
  }

 private:
  void Took(const WatchEvent& event) {
    std::lock_guard lock(mutex_);
    if (event.kind == WatchEvent::Kind::kGap) told_.clear();
    if (event.kind == WatchEvent::Kind::kPut) told_[event.record.key] = event.record.revision;
    if (event.kind != WatchEvent::Kind::kInitialDone) return;
    listings_.push_back(static_cast<int>(told_.size()));
    changed_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, uint64_t> told_;
  std::vector<int> listings_;
  const std::unique_ptr<ControlPlane> plane_;
  const std::unique_ptr<WatchHandle> watch_;
};

TEST(NatsManyRecordsTest, ManyWatchesAreCompleteAgainAfterAReconnect) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  ASSERT_EQ(CreateRecords(*plane, "w", kFew), kFew);
  std::vector<std::unique_ptr<Watcher>> watchers;
  for (int i = 0; i < 10; ++i) watchers.push_back(std::make_unique<Watcher>(server, "w"));
  for (const auto& watcher : watchers) EXPECT_EQ(watcher->AwaitListing(0), kFew);

  server.KillAndAwaitRestart();

  for (const auto& watcher : watchers) EXPECT_EQ(watcher->AwaitListing(1), kFew);
}

// Counts the requests to read one message, until `checks` more checks of watches have begun.
int CountReads(natsSubscription* requests, int checks) {
  int reads = 0;
  int queued = 0;
  EXPECT_EQ(natsSubscription_GetPending(requests, &queued, nullptr), NATS_OK);
  natsMsg* request = nullptr;
  while (checks > 0 && natsSubscription_NextMsg(&request, requests, 60'000) == NATS_OK) {
    const std::string_view subject = natsMsg_GetSubject(request);
    if (subject.starts_with("$JS.API.STREAM.MSG.GET.")) ++reads;
    if (--queued < 0 && subject.starts_with("$JS.API.STREAM.INFO.")) --checks;
    natsMsg_Destroy(request);
  }
  EXPECT_EQ(checks, 0);
  return reads;
}

TEST(NatsManyRecordsTest, TheCheckOfAWatchSkipsChangesThatHaveArrived) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  Watcher watcher(server, "w", 100ms);
  ASSERT_EQ(watcher.AwaitListing(0), 0);
  natsConnection* spy = nullptr;
  natsSubscription* requests = nullptr;
  ASSERT_EQ(natsConnection_ConnectTo(&spy, server.url().c_str()), NATS_OK);
  ASSERT_EQ(natsConnection_SubscribeSync(&requests, spy, "$JS.API.STREAM.>"), NATS_OK);
  ASSERT_EQ(natsConnection_Flush(spy), NATS_OK);

  for (int i = 0; i < 200; ++i) ASSERT_EQ(CreateRecords(*plane, "w." + std::to_string(i), 1), 1);

  EXPECT_LT(CountReads(requests, 3), 100);
  natsSubscription_Destroy(requests);
  natsConnection_Destroy(spy);
}

TEST(NatsManyRecordsTest, AListAndAWatchMayBeLongerThanTheQueueOfRequests) {
  NatsTestServer server;
  const auto plane = server.Connect({.url = {}, .cluster = "c"});
  ASSERT_EQ(CreateRecords(*plane, "w", kMany), kMany);

  const auto listed = AwaitResult<StatusOr<std::vector<Record>>>(
      [&](auto done) { plane->List(Table::kControl, "w", 60s, done); });
  Watcher watcher(server, "w");

  ASSERT_TRUE(listed.ok()) << listed.status();
  EXPECT_EQ(listed->size(), static_cast<size_t>(kMany));
  EXPECT_EQ(watcher.AwaitListing(0), kMany);
}

TEST(NatsManyRecordsTest, AListOfLargeRecordsStaysBelowMaxPending) {
  const ConfiguredNatsServer server("max_pending: 12MB");
  const auto plane =
      NatsControlPlane::Connect(
          {.url = "nats://127.0.0.1:" + std::to_string(server.port()), .cluster = "c"})
          .value();
  for (int i = 0; i < 64; ++i) {
    const auto created = AwaitResult<CasResult>([&](auto done) {
      plane->Create(Table::kState, "w." + std::to_string(i), std::string(1'000'000, 'x'), 30s,
                    done);
    });
    ASSERT_EQ(created.outcome, CasOutcome::kApplied);
  }

  const auto listed = AwaitResult<StatusOr<std::vector<Record>>>(
      [&](auto done) { plane->List(Table::kState, "w", 60s, done); });

  ASSERT_TRUE(listed.ok()) << listed.status();
  EXPECT_EQ(listed->size(), 64);
}

}  // namespace
}  // namespace quern::cluster
