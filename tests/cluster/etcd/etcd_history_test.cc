// A plane reconnects to an etcd whose history has advanced, or was compacted, restored or replaced.

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include <gmock/gmock.h>

#include "../plane_calls.h"
#include "etcd_test_cluster.h"
#include "quern/cluster/etcd_control_plane.h"
#include "quern/support/http_client.h"
#include "quern/support/url.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

// A plane whose thread can be held, so that it misses what happens to etcd meanwhile.
class EtcdAbsenceTest : public ::testing::Test {
 protected:
  void SetUp() override {
    calls_.Create("c.a", "1");
    watch_ = plane_->Watch(Table::kControl, "c", events_.callback());
    ASSERT_TRUE(events_.Await("done"));
  }

  void WhileAbsent(const std::function<void()>& happen) {
    std::promise<void> held;
    std::promise<void> released;
    plane_->Get(Table::kControl, "c.none", 10s,
                [&held, end = released.get_future().share()](const StatusOr<Record>&) {
                  held.set_value();
                  end.wait();
                });
    held.get_future().wait();
    happen();
    released.set_value();
  }

  void Restart() {
    etcd_.Kill();
    etcd_.Start();
  }

  std::string Backup() {
    std::string file = etcd_.folder() + "/backup.db";
    etcd_.Ctl({"snapshot", "save", file});
    return file;
  }

  void WriteElsewhere(int count) {
    const auto other = etcd_.Connect({.url = {}, .cluster = "other"});
    for (int i = 0; i < count; ++i) Calls(*other).Create("o." + std::to_string(i), "1");
  }

  // Returns what etcd has allocated since its start.
  double AllocatedMegabytes() {
    constexpr std::string_view kMetric = "\ngo_memstats_alloc_bytes_total ";
    const auto client =
        support::HttpClient::Make({.host = "127.0.0.1",
                                   .port = support::Url::Split(etcd_.address()).PortOr(0).value(),
                                   .headers = {{"Host", etcd_.address()}},
                                   .body_bytes_max = 8 << 20});
    const std::string page = client.value()->Send("/metrics", {}, SystemClock().Now() + 30s).body;
    const size_t at = page.find(kMetric);
    EXPECT_NE(at, std::string::npos) << page;
    return std::stod(page.substr(at + kMetric.size())) / 1e6;
  }

  void ExpectLoss(const std::string& why) {
    ASSERT_TRUE(events_.Await("done", 2)) << events_.Text();
    EXPECT_TRUE(plane_->store_recreated());
    EXPECT_THAT(etcd_.log().Text(), HasSubstr("lost writes that it had acknowledged"));
    EXPECT_THAT(etcd_.log().Text(), HasSubstr(why));
    EXPECT_STREQ(Name(calls_.Create("c.after", "1").outcome), "applied");
    EXPECT_TRUE(events_.Await("put c.after=1"));
    EXPECT_THAT(events_.Text(), ::testing::EndsWith("gap; put c.a=1; done; put c.after=1"));
  }

  EtcdTestCluster etcd_;
  WatchLog events_;
  std::unique_ptr<WatchHandle> watch_;  // it outlives the plane
  const std::unique_ptr<ControlPlane> plane_ = etcd_.Connect();
  Calls calls_{*plane_};
};

TEST_F(EtcdAbsenceTest, AWatchResumesWithTheEventsThatItMissed) {
  WhileAbsent([&] {
    Restart();
    const auto other = etcd_.Connect();
    Calls(*other).Create("c.b", "1");
    Calls(*other).Delete("c.a", Calls(*other).Get("c.a")->revision);
  });

  ASSERT_TRUE(events_.Await("deleted c.a"));
  EXPECT_EQ(events_.Text(), "put c.a=1; done; put c.b=1; deleted c.a");
}

TEST_F(EtcdAbsenceTest, AReconnectOfAQuietWatchDoesNotMakeEtcdReadItsHistory) {
  constexpr int kMegabytes = 40;
  const auto busy = etcd_.Connect({.url = {}, .cluster = "other"});
  for (int i = 0; i < kMegabytes; ++i) {
    Calls(*busy).Create("o." + std::to_string(i), std::string(1'000'000, 'x'));
  }
  double before = 0;

  WhileAbsent([&] {
    Restart();
    Calls(*etcd_.Connect()).Create("c.b", "1");
    Backup();  // makes etcd commit the writes that it has replayed, which it otherwise does later
    before = AllocatedMegabytes();
  });

  ASSERT_TRUE(events_.Await("put c.b=1"));
  calls_.Create("c.c", "1");
  ASSERT_TRUE(events_.Await("put c.c=1"));
  EXPECT_LT(AllocatedMegabytes() - before, kMegabytes / 2);
  EXPECT_EQ(events_.Text(), "put c.a=1; done; gap; put c.a=1; put c.b=1; done; put c.c=1");
}

// The deletion is the very revision at which etcd compacts.
TEST_F(EtcdAbsenceTest, AWatchReportsAGapAfterACompaction) {
  WhileAbsent([&] {
    Restart();
    const auto other = etcd_.Connect();
    Calls(*other).Delete("c.a", Calls(*other).Get("c.a")->revision);
    etcd_.Compact();
  });

  ASSERT_TRUE(events_.Await("done", 2)) << events_.Text();
  calls_.Create("c.b", "1");

  ASSERT_TRUE(events_.Await("put c.b=1"));
  EXPECT_EQ(events_.Text(), "put c.a=1; done; gap; done; put c.b=1");
  EXPECT_FALSE(plane_->store_recreated());
}

TEST_F(EtcdAbsenceTest, ARestoredBackupIsNoticed) {
  const std::string backup = Backup();
  calls_.Create("c.b", "1");

  etcd_.Restore(backup);

  ExpectLoss("it no longer has revision 3");
}

TEST_F(EtcdAbsenceTest, ARestoredBackupIsNoticedAfterItsRevisionHasCaughtUp) {
  const std::string backup = Backup();
  calls_.Create("c.b", "1");

  WhileAbsent([&] {
    etcd_.Restore(backup);
    WriteElsewhere(5);
  });

  ExpectLoss("the write of /quern/test/control/c.b at revision 3 is gone");
}

TEST_F(EtcdAbsenceTest, ARestoredBackupIsNoticedAfterACompaction) {
  const std::string backup = Backup();
  calls_.Update("c.a", "2", calls_.Get("c.a")->revision);

  WhileAbsent([&] {
    etcd_.Restore(backup);
    WriteElsewhere(5);
    etcd_.Compact();
  });

  ExpectLoss("the write of /quern/test/control/c.a at revision 3 is gone");
}

TEST_F(EtcdAbsenceTest, ALostRevisionOfAnotherClientIsNoticed) {
  const std::string backup = Backup();
  WriteElsewhere(2);

  WhileAbsent([&] { etcd_.Restore(backup); });

  ExpectLoss("it went back from revision 4 to 2");
}

TEST_F(EtcdAbsenceTest, AnotherClusterOfEtcdIsNoticed) {
  etcd_.Restore(Backup(), "another");

  ExpectLoss("another cluster of etcd");
}

TEST(EtcdStrayMemberTest, AStartOnItIsRefused) {
  EtcdTestCluster real;
  EtcdTestCluster stray;
  real.Connect();  // waits for its start
  stray.Connect();

  const Status opened = stray.TryToConnect({.url = stray.url() + "," + real.address()}).status();

  EXPECT_TRUE(absl::IsFailedPrecondition(opened)) << opened;
  EXPECT_THAT(opened.ToString(), ::testing::HasSubstr("belong to different clusters of etcd"));
}

TEST(EtcdStrayMemberTest, OnlyAMajorityOfEndpointsProvesALoss) {
  EtcdTestCluster real;
  EtcdTestCluster stray;
  stray.Connect();
  stray.Kill();
  const auto plane = real.Connect({.url = real.url() + "," + stray.address()});
  stray.Start();
  Calls calls(*plane);
  calls.Create("c.a", "1");

  real.Kill();
  ASSERT_TRUE(real.log().Await("If this member was wiped")) << real.log().Text();
  real.Start();

  EXPECT_EQ(calls.Get("c.a").value().value, "1");
  EXPECT_FALSE(plane->store_recreated());

  real.Restore([&] {
    const std::string empty = stray.folder() + "/empty.db";
    stray.Ctl({"snapshot", "save", empty});
    return empty;
  }());

  EXPECT_TRUE(real.log().Await("has lost writes")) << real.log().Text();
}

}  // namespace
}  // namespace quern::cluster
