// The lists of eager grains and their restoration, on a control plane in virtual time.

#include <map>
#include <memory>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/embedded_store.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/testing/virtual_time.h"
#include "relocation/eager_list.h"
#include "relocation/eager_restorer.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Keys = std::multiset<std::string>;

struct Plane : ScopedControlPlane {
  using ScopedControlPlane::ScopedControlPlane;
  bool store_recreated() const override { return lost_writes; }
  bool lost_writes = false;
};

class EagerGrainsTest : public ::testing::Test {
 protected:
  // The processes are numbered. Each may have a list, and the first of a view restores.
  struct Process {
    std::unique_ptr<ControlPlane> connection;
    std::unique_ptr<Plane> plane;
    std::unique_ptr<EagerList> list;
    std::unique_ptr<EagerRestorer> restorer;
  };

  static remoting::ProcessId IdOf(size_t number) { return {static_cast<uint8_t>(number)}; }

  Process& Start(size_t number, uint64_t incarnation = 1) {
    Process& process = processes_[number];
    process.connection = store_.Connect(std::to_string(number), *executor_);
    process.plane = std::make_unique<Plane>(*process.connection);
    const auto records = [&] { return EagerRecords(*process.plane, keys_, *executor_); };
    process.list = std::make_unique<EagerList>(records(), IdOf(number), incarnation,
                                               [this] { return leased_; });
    const auto activate = [this](const GrainId& id, auto done) {
      most_at_once_ = std::max(most_at_once_, ++at_once_);
      executor_->PostAfter(1ms, [this, id, done, alive = std::weak_ptr(coordinator_)] {
        --at_once_;
        if (!alive.expired()) done(Activate(id));
      });
    };
    const auto report = [this](const GrainId& id, const Status& result) {
      if (!result.ok()) failed_.insert(id.key);
    };
    process.restorer = std::make_unique<EagerRestorer>(records(), IdOf(number),
                                                       EagerRestorer::Port{activate, report});
    return process;
  }

  Status Activate(const GrainId& id) {
    if (const auto found = refusals_.find(id.key); found != refusals_.end()) return found->second;
    activated_.insert(id.key);
    if (spreads_) list(2 + activated_.size() % 2).Add(id);
    return absl::OkStatus();
  }

  // Ends a process, and shows the others a view without it.
  void Crash(size_t number) {
    if (processes_.begin()->first == number) coordinator_ = std::make_shared<int>();
    processes_.erase(number);
    const auto view = std::make_shared<View>(View{.version = ++version_, .members = {}});
    for (const auto& [other, process] : processes_) {
      Member& member = view->members.emplace_back();
      member.process_id = IdOf(other);
      member.state = drained_ ? MemberState::kLeaving : MemberState::kActive;
      member.drained = drained_;
      member.protocol_max = kProtocolLevelMax;
      member.placements = {{.kind = "job", .eager = true}};
    }
    for (const auto& [other, process] : processes_) process.restorer->OnView(view);
  }

  EagerList& list(size_t number) { return *processes_.at(number).list; }
  void Add(size_t number, const Keys& keys) {
    for (const std::string& key : keys) list(number).Add({"job", key});
  }
  size_t Records() const { return store_.size(Table::kControl); }

  // Returns the revision of a new record, which counts all writes so far.
  uint64_t Writes() {
    uint64_t revision = 0;
    observer_->Create(Table::kControl, "probe." + std::to_string(++probes_), "", 1s,
                      [&](const CasResult& result) { revision = result.revision; });
    time_.RunUntil([&] { return revision != 0; }, 1s);
    return revision - probes_;
  }

  testing::VirtualTime time_;
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  EmbeddedStore store_{*executor_, SeededRandom(1), {.latency_min = 1ms, .latency_max = 3ms}};
  const std::unique_ptr<ControlPlane> observer_ = store_.Connect("observer", *executor_);
  const KeySpace keys_{"test", 7};
  std::map<size_t, Process> processes_;
  std::shared_ptr<int> coordinator_ = std::make_shared<int>();
  std::map<std::string, Status> refusals_;
  Keys activated_;
  Keys failed_;
  bool leased_ = true;
  bool drained_ = false;
  bool spreads_ = false;  // the processes 2 and 3 host the restored grains
  uint64_t version_ = 1;
  uint64_t probes_ = 0;
  size_t at_once_ = 0;
  size_t most_at_once_ = 0;
};

TEST_F(EagerGrainsTest, TenThousandGrainsOfACrashedProcessReturnWithFewWrites) {
  for (const size_t number : {1U, 2U, 3U}) Start(number);
  Keys all;
  for (int i = 0; i < 10'000; ++i) all.insert("a key of the usual length/" + std::to_string(i));
  Add(1, all);
  time_.RunFor(2s);
  const uint64_t before = Writes();
  spreads_ = true;

  Crash(1);
  time_.RunFor(60s);

  EXPECT_EQ(activated_, all);
  EXPECT_LE(Writes() - before, 25);
  EXPECT_EQ(most_at_once_, kEagerRestoresMax);
}

TEST_F(EagerGrainsTest, OnlyGrainsThatWereStillActiveReturnAndNoRecordIsLeft) {
  for (const size_t number : {1U, 2U}) Start(number);
  Add(2, {"stays", "Zürich.*/ >", "idle"});
  time_.RunFor(2s);
  list(2).Remove({"job", "idle"});
  time_.RunFor(2s);

  Crash(2);
  time_.RunFor(60s);

  EXPECT_EQ(activated_, (Keys{"stays", "Zürich.*/ >"}));
  EXPECT_EQ(Records(), 0);
}

TEST_F(EagerGrainsTest, AnOldListStaysInAStoreThatHasLostWrites) {
  for (const size_t number : {1U, 2U}) Start(number);
  Add(2, {"singleton"});
  time_.RunFor(2s);
  const size_t records = Records();
  processes_.at(1).plane->lost_writes = true;

  Crash(2);
  time_.RunFor(60s);

  EXPECT_EQ(activated_, Keys{"singleton"});
  EXPECT_EQ(Records(), records);
}

TEST_F(EagerGrainsTest, TheListIsCompleteAfterWritesThatFailedOrHadNoAnswer) {
  for (const size_t number : {1U, 2U}) Start(number);
  store_.SetFaultShares(
      "2", {.unsent = 0.2, .applied_unanswered = 0.2, .lost = 0.2, .applied_late = 0.2});
  Keys kept;
  for (int i = 0; i < 100; ++i, time_.RunFor(700ms)) {
    Add(2, {*kept.insert(std::to_string(i))});
    if (i % 3 == 2) list(2).Remove({"job", kept.extract(std::to_string(i - 1)).value()});
  }
  ASSERT_TRUE(time_.RunUntil([&] { return list(2).Flush(); }, 10min));

  Crash(2);
  time_.RunFor(60s);

  EXPECT_EQ(activated_, kept);
}

TEST_F(EagerGrainsTest, AProcessWithoutALeaseWritesOnlyOnceItHasOneAgain) {
  Start(1);
  leased_ = false;
  Add(1, {"a"});
  time_.RunFor(10s);
  EXPECT_EQ(Records(), 0);

  leased_ = true;
  time_.RunFor(2s);
  EXPECT_EQ(Records(), 2);
}

TEST_F(EagerGrainsTest, AGrainWithoutAHostWaitsForOneAndAGrainThatFailsIsTriedAgain) {
  for (const size_t number : {1U, 2U}) Start(number);
  Add(2, {"fine", "homeless", "broken"});
  time_.RunFor(2s);
  refusals_ = {{"homeless", absl::UnavailableError("")}, {"broken", absl::InternalError("")}};

  Crash(2);
  time_.RunFor(5s);
  EXPECT_EQ(failed_, (Keys{"broken", "homeless"}));
  refusals_.clear();
  time_.RunFor(60s);

  EXPECT_THAT(activated_, ElementsAre("broken", "fine", "homeless"));
  EXPECT_EQ(Records(), 0);
}

TEST_F(EagerGrainsTest, AGrainThatNeedsAnUnavailableServiceIsTriedAgain) {
  for (const size_t number : {1U, 2U}) Start(number);
  Add(2, {"room"});
  time_.RunFor(2s);
  refusals_ = {{"room", AsActivationOutcome(absl::UnavailableError("the deck is away"))}};

  Crash(2);
  time_.RunFor(5s);
  refusals_.clear();
  time_.RunFor(60s);

  EXPECT_THAT(activated_, ElementsAre("room"));
}

TEST_F(EagerGrainsTest, TheNextCoordinatorFinishesTheWorkOfOneThatCrashes) {
  for (const Duration lives : {0ms, 5ms, 12ms, 1000ms, 3012ms}) {
    for (const size_t number : {1U, 2U, 3U}) Start(number);
    Add(3, {"a", "b"});
    time_.RunFor(2s);
    activated_.clear();

    Crash(3);
    time_.RunFor(lives);
    Crash(1);
    time_.RunFor(60s);

    EXPECT_TRUE(activated_.contains("a") && activated_.contains("b"));
    EXPECT_EQ(Records(), 0);
    Crash(2);
  }
}

TEST_F(EagerGrainsTest, ADrainedMemberRestoresThemIfNoActiveOneIsLeft) {
  for (const size_t number : {1U, 2U, 3U}) Start(number);
  Add(1, {"a"});
  time_.RunFor(2s);
  drained_ = true;

  Crash(1);
  time_.RunFor(60s);

  EXPECT_THAT(activated_, ElementsAre("a"));
}

TEST_F(EagerGrainsTest, TheListOfAProcessThatHasJoinedAfterTheViewIsLeftAlone) {
  Start(1);
  Start(2, /*incarnation=*/9);
  Add(2, {"a"});
  time_.RunFor(2s);

  Crash(2);
  time_.RunFor(60s);

  EXPECT_THAT(activated_, IsEmpty());
  EXPECT_EQ(Records(), 2);
}

TEST_F(EagerGrainsTest, ARecordThatIsGarbageIsReportedAndDeleted) {
  for (const size_t number : {1U, 2U}) Start(number);
  Add(2, {"a"});
  const EagerRecords records(*observer_, keys_, *executor_);
  observer_->Create(Table::kControl, records.PartsPrefix(records.HostKey(IdOf(2))) + ".9",
                    "\xff\xff", 1s, [](const CasResult&) {});
  time_.RunFor(2s);

  Crash(2);
  time_.RunFor(60s);

  EXPECT_THAT(activated_, ElementsAre("a"));
  EXPECT_EQ(failed_.size(), 1);
  EXPECT_EQ(Records(), 0);
}

}  // namespace
}  // namespace quern::cluster
