// The state store on a control plane with faults. state_store_conformance.h tests it on a healthy
// one.

#include "quern/cluster/control_plane_state_store.h"

#include <algorithm>
#include <optional>

#include <gtest/gtest.h>

#include "control_plane_state_store_fixture.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/internal/full_store.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

TEST_F(ControlPlaneStateStoreTest, ASaveWhoseAnswerWasLostIsAppliedOnce) {
  const StateClaim claim = Claim(a_, 1);
  store_.NextMutations("a", EmbeddedFate::kAppliedUnanswered);

  const auto saved = Save(a_, claim, "one");

  ASSERT_TRUE(saved.ok()) << saved.status();
  EXPECT_EQ(saved->revision, claim.revision + 1);
  EXPECT_TRUE(Save(a_, *saved, "two").ok());
  EXPECT_EQ(Stored().data(), "two");
}

TEST_F(ControlPlaneStateStoreTest, ALostSaveIsRetried) {
  const StateClaim claim = Claim(a_, 1);
  store_.NextMutations("a", EmbeddedFate::kLost, 2);

  const auto saved = Save(a_, claim, "one");

  ASSERT_TRUE(saved.ok()) << saved.status();
  EXPECT_EQ(Stored().data(), "one");
}

TEST_F(ControlPlaneStateStoreTest, ALateSaveDoesNotOverwriteTheNextOne) {
  const StateClaim claim = Claim(a_, 1);
  store_.NextMutations("a", EmbeddedFate::kAppliedLate);  // arrives 5 s later

  const auto one = Save(a_, claim, "one");
  ASSERT_TRUE(one.ok()) << one.status();
  ASSERT_TRUE(Save(a_, *one, "two").ok());
  time_.RunFor(10s);

  EXPECT_EQ(Stored().data(), "two");
}

TEST_F(ControlPlaneStateStoreTest, ASaveThatLandsAfterTheNextClaimIsRefused) {
  const StateClaim claim = Claim(a_, 1);
  store_.Stall("a", true);
  Saved saved;
  StartSave(a_, claim, "late", &saved);
  time_.RunFor(100ms);
  Claim(b_, 2);

  store_.Stall("a", false);
  time_.RunFor(10s);

  ASSERT_TRUE(saved.has_value());
  EXPECT_TRUE(absl::IsAborted(saved->status())) << saved->status();
  EXPECT_EQ(ReasonOf(saved->status()), Reason::kStaleEpoch);
  EXPECT_NE(saved->status().ToString().find("0.1.1.2"), std::string::npos) << saved->status();
  EXPECT_EQ(a_.store.refused_writes(), 1u);
  EXPECT_EQ(Stored().data(), "");
}

TEST_F(ControlPlaneStateStoreTest, AQueuedSaveOfAPausedOwnerIsRefused) {
  const StateClaim claim = Claim(a_, 1);
  Saved saved;
  a_.executor->Freeze();
  a_.executor->Post([&] { StartSave(a_, claim, "late", &saved); });
  Claim(b_, 2);
  time_.RunFor(60s);

  a_.executor->Thaw();
  time_.RunFor(10s);

  ASSERT_TRUE(saved.has_value());
  EXPECT_TRUE(absl::IsAborted(saved->status())) << saved->status();
  EXPECT_EQ(a_.store.refused_writes(), 1u);
}

TEST_F(ControlPlaneStateStoreTest, AnOwnerPausedAcrossItsTimeoutStillLearnsOfTheRefusal) {
  const StateClaim claim = Claim(a_, 1);
  store_.Stall("a", true);
  Saved saved;
  StartSave(a_, claim, "late", &saved);
  time_.RunFor(10ms);
  a_.executor->Freeze();
  Claim(b_, 2);
  store_.Stall("a", false);
  time_.RunFor(60s);

  a_.executor->Thaw();
  time_.RunFor(10s);

  ASSERT_TRUE(saved.has_value());
  EXPECT_TRUE(absl::IsAborted(saved->status())) << saved->status();
  EXPECT_EQ(a_.store.refused_writes(), 1u);
}

TEST_F(ControlPlaneStateStoreTest, ASaveAppliedBeforeTheNextClaimSucceeds) {
  const StateClaim claim = Claim(a_, 1);
  store_.NextMutations("a", EmbeddedFate::kAppliedUnanswered);
  Saved saved;
  StartSave(a_, claim, "mine", &saved);
  time_.RunFor(100ms);
  const StateClaim next = Claim(b_, 2);
  ASSERT_TRUE(Save(b_, next, "theirs").ok());
  time_.RunFor(10s);

  ASSERT_TRUE(saved.has_value());
  ASSERT_TRUE(saved->ok()) << saved->status();
  EXPECT_TRUE(absl::IsAborted(Save(a_, **saved, "again").status()));
  EXPECT_EQ(Stored().data(), "theirs");
}

TEST_F(ControlPlaneStateStoreTest, AClaimWhoseAnswerWasLostIsGranted) {
  store_.NextMutations("a", EmbeddedFate::kAppliedUnanswered);

  const StateClaim claim = Claim(a_, 1);

  EXPECT_TRUE(Save(a_, claim, "one").ok());
}

TEST_F(ControlPlaneStateStoreTest, AClaimWaitsUntilReadsAreNoLongerStale) {
  const StateClaim old_owner = Claim(a_, 1);
  store_.ServeStaleReads("b", true);
  ASSERT_TRUE(Save(a_, old_owner, "kept").ok());
  std::optional<StatusOr<ClaimedState>> claimed;
  b_.store.Claim(id_, Epoch{0, 1, 1, 2}, kTimeout,
                 [&](StatusOr<ClaimedState> c) { claimed = std::move(c); });
  time_.RunFor(1s);
  EXPECT_FALSE(claimed.has_value());

  store_.ServeStaleReads("b", false);
  time_.RunFor(5s);

  ASSERT_TRUE(claimed.has_value() && claimed->ok());
  EXPECT_EQ((*claimed)->snapshot.data, "kept");
}

TEST_F(ControlPlaneStateStoreTest, ASaveSurvivesAnOutageShorterThanItsTimeout) {
  const StateClaim claim = Claim(a_, 1);
  store_.CutOff("a", true);
  Saved saved;
  StartSave(a_, claim, "one", &saved);
  time_.RunFor(3s);
  EXPECT_FALSE(saved.has_value());

  store_.CutOff("a", false);
  time_.RunFor(1s);

  ASSERT_TRUE(saved.has_value());
  EXPECT_TRUE(saved->ok()) << saved->status();
}

TEST_F(ControlPlaneStateStoreTest, ASaveThatFailsInALongOutageIsNeverWritten) {
  const StateClaim claim = Claim(a_, 1);
  store_.CutOff("a", true);

  const auto saved = Save(a_, claim, "one");
  store_.CutOff("a", false);
  time_.RunFor(30s);

  EXPECT_TRUE(absl::IsUnavailable(saved.status())) << saved.status();
  EXPECT_EQ(ReasonOf(saved.status()), Reason::kStorageUnavailable);
  EXPECT_EQ(Stored().data(), "");
}

TEST_F(ControlPlaneStateStoreTest, ASilentStoreLeavesTheOutcomeUnknown) {
  const StateClaim claim = Claim(a_, 1);
  store_.Stall("a", true);

  const auto saved = Save(a_, claim, "one");

  EXPECT_TRUE(absl::IsDeadlineExceeded(saved.status())) << saved.status();
}

// A control plane that handles one request at a time, including those that have timed out.
class SlowPlane : public ScopedControlPlane {
 public:
  SlowPlane(ControlPlane& plane, Executor& executor, Clock& clock)
      : ScopedControlPlane(plane), executor_(executor), clock_(clock) {}

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override {
    const Duration wait = Enqueue();
    if (wait > timeout) {
      return After(timeout, [done] { done(absl::DeadlineExceededError("no answer in time")); });
    }
    After(wait, [this, table, key = std::string(key), done] {
      ScopedControlPlane::Get(table, key, 1s, done);
    });
  }
  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    const Duration wait = Enqueue();
    if (wait > timeout) {
      return After(timeout, [done] { done({CasOutcome::kUnknown, 0, "no answer in time"}); });
    }
    After(wait, [this, table, key = std::string(key), value = std::move(value), done] {
      ScopedControlPlane::Create(table, key, value, 1s, done);
    });
  }

 private:
  static constexpr Duration kRequest = 2ms;

  // Adds a request and returns how long it waits.
  Duration Enqueue() {
    free_at_ = std::max(free_at_, clock_.Now()) + kRequest;
    return free_at_ - clock_.Now();
  }
  void After(Duration delay, std::function<void()> closure) {
    executor_.PostAfter(delay, std::move(closure));
  }

  Executor& executor_;
  Clock& clock_;
  Time free_at_{};
};

TEST_F(ControlPlaneStateStoreTest, ASlowStoreGrantsAllQueuedClaims) {
  SlowPlane plane(*a_.plane, *a_.executor, time_);
  ControlPlaneStateStore store(plane, *a_.executor,
                               {.cluster = "c", .clock = &time_, .random = random_.get()});
  constexpr int kClaims = 800;  // 3.2 seconds of work for the store

  int granted = 0;
  int failed = 0;
  Status why;
  for (int i = 0; i < kClaims; ++i) {
    store.Claim(GrainId("airport", std::to_string(i)), Epoch{0, 1, 1, 1}, kTimeout,
                [&](const StatusOr<ClaimedState>& claimed) {
                  ++(claimed.ok() ? granted : failed);
                  if (!claimed.ok()) why = claimed.status();
                });
  }
  time_.RunFor(30s);

  EXPECT_EQ(granted, kClaims) << why;
  EXPECT_EQ(failed, 0);
}

TEST_F(ControlPlaneStateStoreTest, QueuedClaimsFailAtTheirTimeoutDuringAnOutage) {
  store_.CutOff("a", true);
  int unavailable = 0;
  int late = 0;
  const Time start = time_.Now();
  for (int i = 0; i < 200; ++i) {
    a_.store.Claim(GrainId("airport", std::to_string(i)), Epoch{0, 1, 1, 1}, kTimeout,
                   [&](const StatusOr<ClaimedState>& claimed) {
                     unavailable += absl::IsUnavailable(claimed.status()) ? 1 : 0;
                     late += time_.Now() > start + kTimeout + 1s ? 1 : 0;
                   });
  }
  time_.RunFor(30s);
  store_.CutOff("a", false);

  EXPECT_EQ(unavailable, 200);
  EXPECT_EQ(late, 0);
  EXPECT_EQ(Claim(a_, 1).epoch.counter, 1u);  // the failed claims do not block new ones
}

// A control plane whose store is full, has lost writes, or both.
class PoorPlane : public ScopedControlPlane {
 public:
  using ScopedControlPlane::ScopedControlPlane;

  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    if (full) return done(refusal);
    ScopedControlPlane::Create(table, key, std::move(value), timeout, std::move(done));
  }
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    if (value.size() > bytes_max) return done({CasOutcome::kUnsent, 0, "too large", true});
    ScopedControlPlane::Update(table, key, std::move(value), expected, timeout, std::move(done));
  }
  size_t value_bytes_max() const override { return bytes_max; }
  bool store_recreated() const override { return lost_writes; }

  bool full = false;
  CasResult refusal{CasOutcome::kUnsent, 0, "no space"};
  bool lost_writes = false;
  size_t bytes_max = 10'000;
};

class LossyStoreTest : public ControlPlaneStateStoreTest {
 protected:
  // Deletes the record, as some servers drop the old record before they refuse the new one.
  void DropRecord() {
    uint64_t revision = 0;
    reader_->Get(Table::kState, StateKey("c", id_), 1s,
                 [&](StatusOr<Record> record) { revision = record->revision; });
    time_.RunFor(1s);
    reader_->Delete(Table::kState, StateKey("c", id_), revision, 1s, [](const CasResult&) {});
    time_.RunFor(1s);
  }
  StatusOr<StateClaim> SavePoorly(const StateClaim& claim, std::string data) {
    Saved saved;
    StateSnapshot snapshot;
    snapshot.data = std::move(data);
    poor_store_.Save(claim, std::move(snapshot), kTimeout,
                     [&](StatusOr<StateClaim> s) { saved = std::move(s); });
    EXPECT_TRUE(time_.RunUntil([&] { return saved.has_value(); }, 30s));
    return *saved;
  }

  PoorPlane poor_{*a_.plane};
  ControlPlaneStateStore poor_store_{
      poor_,
      *a_.executor,
      {.cluster = "c", .writer = "a", .clock = &time_, .random = random_.get()}};
};

TEST_F(LossyStoreTest, ARecordThatTheStoreDroppedIsWrittenAgain) {
  const StateClaim claim = *Save(a_, Claim(a_, 1), "one");
  DropRecord();

  const auto saved = Save(a_, claim, "two");

  ASSERT_TRUE(saved.ok()) << saved.status();
  EXPECT_EQ(Stored().data(), "two");
  EXPECT_TRUE(Save(a_, *saved, "three").ok());
}

TEST_F(LossyStoreTest, ADroppedRecordThatCannotBeRewrittenIsDataLoss) {
  const StateClaim claim = *Save(a_, Claim(a_, 1), "one");
  DropRecord();
  poor_.full = true;

  const auto saved = SavePoorly(claim, "two");

  EXPECT_TRUE(absl::IsDataLoss(saved.status())) << saved.status();
  EXPECT_NE(saved.status().message().find("no space"), std::string::npos) << saved.status();
}

TEST_F(LossyStoreTest, ASaveIsDataLossIfItsDroppedRecordWasClaimedAgain) {
  const StateClaim claim = *Save(a_, Claim(a_, 1), "one");
  DropRecord();
  Claim(b_, 2);

  const auto saved = Save(a_, claim, "two");

  EXPECT_TRUE(absl::IsDataLoss(saved.status())) << saved.status();
  EXPECT_EQ(Stored().data(), "");
}

TEST_F(LossyStoreTest, AClaimIsRetriedUntilTheStoreIsMarkedAsFull) {
  poor_.full = true;
  poor_.refusal.detail = "the store is full: only the text says so";
  std::optional<Status> claimed;
  poor_store_.Claim(id_, Epoch{0, 1, 1, 1}, 60s,
                    [&](const StatusOr<ClaimedState>& state) { claimed = state.status(); });
  time_.RunFor(200ms);
  ASSERT_FALSE(claimed.has_value()) << *claimed;

  MarkStoreFull(poor_.refusal);

  ASSERT_TRUE(time_.RunUntil([&] { return claimed.has_value(); }, 5s));
  EXPECT_EQ(ReasonOf(*claimed), Reason::kStorageUnavailable);
}

TEST_F(LossyStoreTest, AStateAboveTheSizeLimitIsRefusedAtOnce) {
  const StateClaim claim = Claim(a_, 1);
  const Time before = time_.Now();

  const auto saved = SavePoorly(claim, std::string(9'000, 'x'));

  EXPECT_TRUE(absl::IsInvalidArgument(saved.status())) << saved.status();
  EXPECT_NE(saved.status().message().find("9000 bytes, the store takes 8976"), std::string::npos)
      << saved.status();
  EXPECT_NE(saved.status().message().find("max_payload"), std::string::npos) << saved.status();
  EXPECT_EQ(time_.Now(), before);
  EXPECT_TRUE(SavePoorly(claim, std::string(8'976, 'x')).ok());
}

TEST_F(LossyStoreTest, AClaimOfAStateAboveALoweredLimitNamesTheWayOut) {
  ASSERT_TRUE(SavePoorly(Claim(a_, 1), std::string(8'000, 'x')).ok());
  poor_.bytes_max = 4'000;
  Status claimed;

  poor_store_.Claim(id_, Epoch{0, 1, 1, 2}, kTimeout,
                    [&](const StatusOr<ClaimedState>& c) { claimed = c.status(); });
  time_.RunFor(1s);

  EXPECT_TRUE(absl::IsInvalidArgument(claimed)) << claimed;
  EXPECT_NE(claimed.message().find("restore the limit"), std::string::npos) << claimed;
  EXPECT_EQ(Stored().data().size(), 8'000u);
}

TEST_F(LossyStoreTest, AStoreThatLostWritesRefusesClaimsButAcceptsSaves) {
  StateClaim claim = *Save(a_, Claim(a_, 1), "one");
  claim.revision += 1'000;  // as of a later write that the store has lost
  poor_.lost_writes = true;
  std::optional<StatusOr<ClaimedState>> claimed;
  poor_store_.Claim(id_, Epoch{0, 1, 1, 2}, kTimeout,
                    [&](StatusOr<ClaimedState> c) { claimed = std::move(c); });

  const auto saved = SavePoorly(claim, "two");

  ASSERT_TRUE(claimed.has_value());
  EXPECT_TRUE(absl::IsFailedPrecondition(claimed->status())) << claimed->status();
  ASSERT_TRUE(saved.ok()) << saved.status();
  EXPECT_EQ(Stored().data(), "two");
}

TEST_F(LossyStoreTest, AnActivationOfTheLostStoreDoesNotOverwriteOneOfTheNew) {
  StateClaim old = *Save(a_, Claim(a_, 1), "new");
  old.epoch.view_version += 20;  // epochs and revisions have begun again
  old.revision += 1'000;
  poor_.lost_writes = true;

  EXPECT_FALSE(SavePoorly(old, "old").ok());

  EXPECT_EQ(Stored().data(), "new");
}

TEST_F(LossyStoreTest, AClaimThatBeganBeforeTheLossWritesNothing) {
  Status claimed;
  poor_store_.Claim(id_, Epoch{0, 1, 9, 1}, kTimeout,
                    [&](const StatusOr<ClaimedState>& c) { claimed = c.status(); });

  poor_.lost_writes = true;
  time_.RunFor(1s);

  EXPECT_TRUE(absl::IsFailedPrecondition(claimed)) << claimed;
  EXPECT_EQ(store_.size(Table::kState), 0u);
}

TEST_F(ControlPlaneStateStoreTest, FieldsOfANewerWriterSurvive) {
  Claim(a_, 1);
  v1::GrainState newer = Stored();
  newer.GetReflection()->MutableUnknownFields(&newer)->AddLengthDelimited(1000, "from the future");
  uint64_t revision = 0;
  reader_->Get(Table::kState, StateKey("c", id_), 1s,
               [&](StatusOr<Record> record) { revision = record->revision; });
  time_.RunFor(1s);
  reader_->Update(Table::kState, StateKey("c", id_), newer.SerializeAsString(), revision, 1s,
                  [](const CasResult&) {});
  time_.RunFor(1s);

  const StateClaim claim = Claim(b_, 2);
  const auto saved = Save(b_, claim, "one");
  ASSERT_TRUE(saved.ok() && Save(b_, *saved, "two").ok());

  const v1::GrainState stored = Stored();
  EXPECT_EQ(stored.data(), "two");
  ASSERT_EQ(stored.GetReflection()->GetUnknownFields(stored).field_count(), 1);
}

TEST_F(ControlPlaneStateStoreTest, AClaimOfAMalformedRecordIsDataLoss) {
  reader_->Create(Table::kState, StateKey("c", id_), "\xFF\xFF", 1s, [](const CasResult&) {});
  time_.RunFor(1s);
  std::optional<StatusOr<ClaimedState>> claimed;

  a_.store.Claim(id_, Epoch{0, 1, 1, 1}, kTimeout,
                 [&](StatusOr<ClaimedState> c) { claimed = std::move(c); });
  time_.RunFor(10s);

  ASSERT_TRUE(claimed.has_value());
  EXPECT_TRUE(absl::IsDataLoss(claimed->status())) << claimed->status();
}

TEST_F(ControlPlaneStateStoreTest, DestroyingTheStoreCancelsItsRetries) {
  Process c(*this, "c");
  const StateClaim claim = Claim(c, 1);
  store_.CutOff("c", true);
  Saved saved;
  auto store = std::make_unique<ControlPlaneStateStore>(
      *c.plane, *c.executor,
      ControlPlaneStateStoreOptions{.cluster = "c", .clock = &time_, .random = random_.get()});
  store->Save(claim, {}, kTimeout, [&](StatusOr<StateClaim> s) { saved = std::move(s); });
  time_.RunFor(100ms);

  store.reset();
  time_.RunFor(1s);

  ASSERT_TRUE(saved.has_value());
  EXPECT_TRUE(absl::IsCancelled(saved->status())) << saved->status();
}

TEST_F(ControlPlaneStateStoreTest, ALargeStateIsSavedAndClaimedOverASlowLink) {
  const StateClaim claim = Claim(a_, 1);
  const std::string large(900'000, 'x');
  store_.SetLatency(std::chrono::milliseconds(800), std::chrono::milliseconds(800));
  std::optional<StatusOr<ClaimedState>> claimed;

  EXPECT_EQ(Save(a_, claim, large).status(), absl::OkStatus());
  b_.store.Claim(id_, Epoch{0, 1, 1, 2}, 2 * kTimeout,
                 [&](StatusOr<ClaimedState> state) { claimed = std::move(state); });
  time_.RunFor(3 * kTimeout);

  ASSERT_EQ(claimed.value().status(), absl::OkStatus());
  EXPECT_EQ(claimed.value()->snapshot.data.size(), large.size());
}

}  // namespace
}  // namespace quern::cluster
