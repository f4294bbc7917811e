// The conformance suite for a ControlPlane: the promises of quern/cluster/control_plane.h as cases
// of GoogleTest. Quern's own providers pass it. Include it in exactly one source of a test program,
// and instantiate it there with a ControlPlaneHarness for your store:
//
//   using quern::testing::ControlPlaneConformance;
//   using quern::testing::ControlPlaneProvider;
//   INSTANTIATE_TEST_SUITE_P(Embedded, ControlPlaneConformance,
//                            ::testing::Values(ControlPlaneProvider{"Embedded", &MakeHarness}));
//
// tests/examples/control_plane_kit_test.cc has the rest. The cases run in real time. Link quern::control_plane_testing and GoogleTest.

#ifndef QUERN_TESTING_CONTROL_PLANE_CONFORMANCE_H_
#define QUERN_TESTING_CONTROL_PLANE_CONFORMANCE_H_

#include <atomic>
#include <map>
#include <set>
#include <thread>

#include "quern/testing/cas_workload.h"
#include "quern/testing/control_plane_calls.h"
#include "quern/testing/control_plane_harness.h"

namespace quern::testing::control_plane_cases {

using cluster::CasOutcome;
using cluster::CasResult;
using cluster::ControlPlane;
using cluster::EscapeKeyToken;
using cluster::Record;
using cluster::Table;
using cluster::WatchEvent;
using cluster::WatchHandle;

inline std::string AllBytes() {
  std::string bytes;
  for (int b = 0; b < 256; ++b) bytes.push_back(static_cast<char>(b));
  return bytes;
}

TEST_P(ControlPlaneConformance, GetReturnsACreatedRecord) {
  ControlPlaneCalls calls(*plane_);

  const CasResult created = calls.Create("c.1.view.main", "one");

  EXPECT_STREQ(OutcomeName(created.outcome), "applied") << created.detail;
  EXPECT_GT(created.revision, 0u);
  const auto read = calls.Get("c.1.view.main");
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->key, "c.1.view.main");
  EXPECT_EQ(read->value, "one");
  EXPECT_EQ(read->revision, created.revision);
}

TEST_P(ControlPlaneConformance, GetOfAMissingRecordIsNotFound) {
  EXPECT_TRUE(absl::IsNotFound(ControlPlaneCalls(*plane_).Get("c.1.view.main").status()));
}

TEST_P(ControlPlaneConformance, CreateNeverOverwritesARecord) {
  ControlPlaneCalls calls(*plane_);
  calls.Create("c.a", "first");

  EXPECT_STREQ(OutcomeName(calls.Create("c.a", "second").outcome), "refused");

  EXPECT_EQ(calls.Get("c.a")->value, "first");
}

TEST_P(ControlPlaneConformance, UpdateAtTheCurrentRevisionIsApplied) {
  ControlPlaneCalls calls(*plane_);
  const CasResult created = calls.Create("c.a", "first");

  const CasResult updated = calls.Update("c.a", "second", created.revision);

  EXPECT_STREQ(OutcomeName(updated.outcome), "applied") << updated.detail;
  EXPECT_GT(updated.revision, created.revision);
  EXPECT_EQ(calls.Get("c.a")->value, "second");
  EXPECT_EQ(calls.Get("c.a")->revision, updated.revision);
}

TEST_P(ControlPlaneConformance, UpdateAtAnotherRevisionIsRefused) {
  ControlPlaneCalls calls(*plane_);
  const CasResult created = calls.Create("c.a", "first");
  const CasResult updated = calls.Update("c.a", "second", created.revision);

  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", created.revision).outcome), "refused");
  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", updated.revision + 1).outcome), "refused");
  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", 0).outcome), "refused");

  EXPECT_EQ(calls.Get("c.a")->value, "second");
}

TEST_P(ControlPlaneConformance, UpdateOfAMissingRecordIsRefused) {
  ControlPlaneCalls calls(*plane_);

  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", 1).outcome), "refused");
  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", 0).outcome), "refused");

  EXPECT_TRUE(absl::IsNotFound(calls.Get("c.a").status()));
}

TEST_P(ControlPlaneConformance, DeleteAtTheCurrentRevisionRemovesTheRecord) {
  ControlPlaneCalls calls(*plane_);
  const CasResult created = calls.Create("c.a", "first");

  EXPECT_STREQ(OutcomeName(calls.Delete("c.a", created.revision + 1).outcome), "refused");
  EXPECT_EQ(calls.Get("c.a")->value, "first");
  const CasResult deleted = calls.Delete("c.a", created.revision);

  EXPECT_STREQ(OutcomeName(deleted.outcome), "applied") << deleted.detail;
  EXPECT_GT(deleted.revision, created.revision);
  EXPECT_TRUE(absl::IsNotFound(calls.Get("c.a").status()));
  EXPECT_STREQ(OutcomeName(calls.Delete("c.a", created.revision).outcome), "refused");
}

TEST_P(ControlPlaneConformance, OldRevisionsCannotChangeARecreatedRecord) {
  ControlPlaneCalls calls(*plane_);
  const CasResult created = calls.Create("c.a", "first");
  const CasResult deleted = calls.Delete("c.a", created.revision);

  const CasResult again = calls.Create("c.a", "second");

  EXPECT_STREQ(OutcomeName(again.outcome), "applied") << again.detail;
  EXPECT_GT(again.revision, deleted.revision);
  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", created.revision).outcome), "refused");
  EXPECT_STREQ(OutcomeName(calls.Update("c.a", "x", deleted.revision).outcome), "refused");
  EXPECT_STREQ(OutcomeName(calls.Create("c.a", "x").outcome), "refused");
  EXPECT_EQ(calls.Get("c.a")->value, "second");
}

TEST_P(ControlPlaneConformance, AValueMayHoldAnyBytes) {
  ControlPlaneCalls calls(*plane_);

  const CasResult all = calls.Create("c.all", AllBytes());
  const CasResult none = calls.Create("c.none", "");
  const CasResult large = calls.Create("c.large", std::string(200'000, 'x'));

  EXPECT_STREQ(OutcomeName(all.outcome), "applied") << all.detail;
  EXPECT_STREQ(OutcomeName(none.outcome), "applied") << none.detail;
  EXPECT_STREQ(OutcomeName(large.outcome), "applied") << large.detail;
  EXPECT_EQ(calls.Get("c.all")->value, AllBytes());
  EXPECT_EQ(calls.Get("c.none")->value, "");
  EXPECT_EQ(calls.Get("c.large")->value, std::string(200'000, 'x'));
}

TEST_P(ControlPlaneConformance, AKeyMayHoldAnyEscapedBytes) {
  ControlPlaneCalls calls(*plane_);
  const std::string key = "c." + EscapeKeyToken(AllBytes()) + "." + EscapeKeyToken("");

  const CasResult created = calls.Create(key, "here");

  EXPECT_STREQ(OutcomeName(created.outcome), "applied") << created.detail;
  EXPECT_EQ(calls.Get(key)->value, "here");
  EXPECT_EQ(calls.List("c"), key + "=here");
}

TEST_P(ControlPlaneConformance, RequestsWithAnInvalidKeyAreNotSent) {
  ControlPlaneCalls calls(*plane_);

  for (const char* key : {"", ".", "c.", ".c", "c..d", "c.*", "c.>", "c d", "c/\r\n"}) {
    EXPECT_STREQ(OutcomeName(calls.Create(key, "x").outcome), "unsent") << key;
    EXPECT_STREQ(OutcomeName(calls.Update(key, "x", 1).outcome), "unsent") << key;
    EXPECT_STREQ(OutcomeName(calls.Delete(key, 1).outcome), "unsent") << key;
    EXPECT_TRUE(absl::IsInvalidArgument(calls.Get(key).status())) << key;
  }
}

TEST_P(ControlPlaneConformance, EachTableHasItsOwnRecords) {
  ControlPlaneCalls calls(*plane_);
  const CasResult control = calls.Create("c.a", "control", Table::kControl);
  const CasResult lease = calls.Create("c.a", "lease", Table::kLease);
  const CasResult state = calls.Create("c.a", "state", Table::kState);

  calls.Delete("c.a", lease.revision, Table::kLease);

  EXPECT_STREQ(OutcomeName(control.outcome), "applied");
  EXPECT_STREQ(OutcomeName(state.outcome), "applied");
  EXPECT_EQ(calls.Get("c.a", Table::kControl)->value, "control");
  EXPECT_TRUE(absl::IsNotFound(calls.Get("c.a", Table::kLease).status()));
  EXPECT_EQ(calls.Get("c.a", Table::kState)->value, "state");
}

TEST_P(ControlPlaneConformance, ListMatchesWholeTokensAndSkipsDeletedRecords) {
  ControlPlaneCalls calls(*plane_);
  for (const char* key : {"c.1.lease.a", "c.1.lease.b", "c.1.lease", "c.1.leases.c", "c.2.lease.d"})
    calls.Create(key, "v");
  calls.Delete("c.1.lease.b", calls.Get("c.1.lease.b")->revision);

  EXPECT_EQ(calls.List("c.1.lease"), "c.1.lease=v c.1.lease.a=v");
  EXPECT_EQ(calls.List("c.1.lease."), "c.1.lease=v c.1.lease.a=v");
  EXPECT_EQ(calls.List("c.2"), "c.2.lease.d=v");
  EXPECT_EQ(calls.List("nothing"), "");
  EXPECT_EQ(calls.List(""), "c.1.lease=v c.1.lease.a=v c.1.leases.c=v c.2.lease.d=v");
}

TEST_P(ControlPlaneConformance, NoValueOfADeletedRecordReturnsAfterAnInterruption) {
  ControlPlaneCalls calls(*plane_);
  calls.Create("c.kept", "v");
  const CasResult created = calls.Create("c.a", "first");
  calls.Delete("c.a", calls.Update("c.a", "second", created.revision).revision);

  harness_->Interrupt();

  const auto reconnected = harness_->Connect();
  EXPECT_EQ(ControlPlaneCalls(*reconnected).List("c"), "c.kept=v");
}

TEST_P(ControlPlaneConformance, AScanReadsEachRecordOfItsTableOnce) {
  ControlPlaneCalls calls(*plane_);
  calls.Create("c.other", "v");
  std::map<std::string, uint64_t> stored;
  for (int i = 0; i < 300; ++i) {
    const std::string key = "c.state." + std::to_string(i);
    const uint64_t revision = calls.Create(key, "v", Table::kState).revision;
    if (i % 100 == 0) {
      calls.Delete(key, revision, Table::kState);
    } else {
      stored[key] = revision;
    }
  }

  std::map<std::string, uint64_t> found;
  std::string cursor;
  do {
    const auto page = AwaitResult<StatusOr<cluster::RecordPage>>(
        [&](auto done) { plane_->Scan(Table::kState, cursor, kTimeout, done); });
    ASSERT_TRUE(page.ok()) << page.status();
    for (const cluster::Record& record : page->records) {
      EXPECT_TRUE(found.emplace(record.key, record.revision).second) << record.key;
    }
    cursor = page->cursor;
  } while (!cursor.empty());

  EXPECT_EQ(found, stored);
}

TEST_P(ControlPlaneConformance, ExactlyOneConcurrentCreateWins) {
  const auto other = harness_->Connect();
  constexpr int kTries = 40;
  std::vector<std::future<CasResult>> results;
  for (int i = 0; i < kTries; ++i) {
    auto promise = std::make_shared<std::promise<CasResult>>();
    results.push_back(promise->get_future());
    ControlPlane& plane = i % 2 == 0 ? *plane_ : *other;
    plane.Create(Table::kControl, "c.a", std::to_string(i), kTimeout,
                 [promise](CasResult r) { promise->set_value(std::move(r)); });
  }

  std::string winner;
  int applied = 0;
  for (int i = 0; i < kTries; ++i) {
    const CasResult result = results[static_cast<size_t>(i)].get();
    if (result.outcome == CasOutcome::kApplied) {
      ++applied;
      winner = std::to_string(i);
    } else {
      EXPECT_STREQ(OutcomeName(result.outcome), "refused") << result.detail;
    }
  }

  EXPECT_EQ(applied, 1);
  EXPECT_EQ(ControlPlaneCalls(*plane_).Get("c.a")->value, winner);
}

// A client that reads a number and updates it to the next one until `rounds` updates were applied.
class Incrementer {
 public:
  Incrementer(ControlPlane& plane, int rounds) : plane_(plane), left_(rounds) { Read(); }
  void Wait() { finished_.get_future().wait(); }

 private:
  void Read() {
    plane_.Get(Table::kControl, "c.sum", std::chrono::seconds(10), [this](StatusOr<Record> read) {
      if (!read.ok()) return Read();
      plane_.Update(Table::kControl, "c.sum", std::to_string(std::stoi(read->value) + 1),
                    read->revision, std::chrono::seconds(10), [this](CasResult result) {
                      if (result.outcome == CasOutcome::kApplied && --left_ == 0) {
                        return finished_.set_value();
                      }
                      Read();
                    });
    });
  }

  ControlPlane& plane_;
  int left_;
  std::promise<void> finished_;
};

TEST_P(ControlPlaneConformance, ConcurrentUpdatesLoseNoIncrement) {
  const auto other = harness_->Connect();
  ControlPlaneCalls(*plane_).Create("c.sum", "0");

  std::vector<std::unique_ptr<Incrementer>> clients;
  for (int i = 0; i < 6; ++i) {
    clients.push_back(std::make_unique<Incrementer>(i % 2 == 0 ? *plane_ : *other, 25));
  }
  for (const auto& client : clients) client->Wait();

  EXPECT_EQ(ControlPlaneCalls(*plane_).Get("c.sum")->value, "150");
}

TEST_P(ControlPlaneConformance, ManyWritesInFlightGetDistinctRevisions) {
  constexpr int kRecords = 2000;
  std::vector<std::future<CasResult>> results;
  for (int i = 0; i < kRecords; ++i) {
    auto promise = std::make_shared<std::promise<CasResult>>();
    results.push_back(promise->get_future());
    plane_->Create(Table::kState, "c.state.k." + std::to_string(i), "v" + std::to_string(i),
                   kTimeout, [promise](CasResult r) { promise->set_value(std::move(r)); });
  }

  std::set<uint64_t> revisions;
  for (auto& result : results) {
    const CasResult r = result.get();
    ASSERT_STREQ(OutcomeName(r.outcome), "applied") << r.detail;
    revisions.insert(r.revision);
  }

  EXPECT_EQ(revisions.size(), static_cast<size_t>(kRecords));
  const auto listed = AwaitResult<StatusOr<std::vector<Record>>>(
      [&](auto done) { plane_->List(Table::kState, "c.state", kTimeout, done); });
  ASSERT_TRUE(listed.ok()) << listed.status();
  EXPECT_EQ(listed->size(), static_cast<size_t>(kRecords));
}

TEST_P(ControlPlaneConformance, AWatchReportsExistingRecordsThenChanges) {
  ControlPlaneCalls calls(*plane_);
  calls.Create("c.1.lease.a", "1");
  calls.Create("c.1.other.a", "1");
  const auto observer = harness_->Connect();
  WatchLog log;
  const auto watch = observer->Watch(Table::kControl, "c.1.lease", log.callback());
  ASSERT_TRUE(log.Await("done"));

  calls.Create("c.1.lease.b", "1");
  calls.Create("c.1.leases.c", "1");
  const CasResult updated = calls.Update("c.1.lease.a", "2", calls.Get("c.1.lease.a")->revision);
  calls.Delete("c.1.lease.a", updated.revision);
  ASSERT_TRUE(log.Await("deleted c.1.lease.a"));

  EXPECT_EQ(log.Text(),
            "put c.1.lease.a=1; done; put c.1.lease.b=1; put c.1.lease.a=2; deleted c.1.lease.a");
  EXPECT_TRUE(log.revisions_never_fell());
}

TEST_P(ControlPlaneConformance, AWatchWithoutRecordsIsDoneAtOnce) {
  WatchLog log;

  const auto watch = plane_->Watch(Table::kLease, "c.1.lease", log.callback());

  ASSERT_TRUE(log.Await("done"));
  EXPECT_EQ(log.Text(), "done");
}

TEST_P(ControlPlaneConformance, ARefusedWriteIsNotSeenByAWatch) {
  ControlPlaneCalls calls(*plane_);
  calls.Create("c.a", "1");
  WatchLog log;
  const auto watch = plane_->Watch(Table::kControl, "c", log.callback());
  ASSERT_TRUE(log.Await("done"));

  calls.Create("c.a", "refused");
  calls.Create("c.b", "1");

  ASSERT_TRUE(log.Await("put c.b=1"));
  EXPECT_EQ(log.Text(), "put c.a=1; done; put c.b=1");
}

TEST_P(ControlPlaneConformance, AWatchReportsTheLastValueOfEachKeyAfterABurst) {
  ControlPlaneCalls calls(*plane_);
  const auto observer = harness_->Connect();
  WatchLog log;
  const auto watch = observer->Watch(Table::kControl, "c", log.callback());
  std::map<std::string, std::string> expected;

  for (int i = 0; i < 20; ++i) {
    const std::string key = "c.k" + std::to_string(i);
    uint64_t revision = calls.Create(key, "0").revision;
    for (int n = 1; n <= 5; ++n) {
      revision = calls.Update(key, std::to_string(n), revision).revision;
    }
    expected[key] = "5";
  }

  for (const auto& [key, value] : expected) ASSERT_TRUE(log.AwaitValue(key, value)) << log.Text();
  EXPECT_EQ(log.values(), expected);
  EXPECT_TRUE(log.revisions_never_fell());
}

TEST_P(ControlPlaneConformance, AnEndedWatchReportsNothing) {
  ControlPlaneCalls calls(*plane_);
  WatchLog ended;
  WatchLog other;
  auto watch = plane_->Watch(Table::kControl, "c", ended.callback());
  const auto witness = plane_->Watch(Table::kControl, "c", other.callback());
  ASSERT_TRUE(ended.Await("done") && other.Await("done"));

  watch.reset();
  calls.Create("c.a", "1");

  ASSERT_TRUE(other.Await("put c.a=1"));
  EXPECT_EQ(ended.Text(), "done");
}

TEST_P(ControlPlaneConformance, AWatchMayEndItselfFromItsCallback) {
  ControlPlaneCalls calls(*plane_);
  std::promise<void> ended;
  std::promise<std::unique_ptr<WatchHandle>> handed;
  std::future<std::unique_ptr<WatchHandle>> handle = handed.get_future();
  bool once = false;
  auto watch = plane_->Watch(Table::kControl, "c", [&](const WatchEvent& event) {
    if (event.kind != WatchEvent::Kind::kPut || std::exchange(once, true)) return;
    handle.get().reset();
    ended.set_value();
  });
  handed.set_value(std::move(watch));

  calls.Create("c.a", "1");

  EXPECT_EQ(ended.get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready);
}

TEST_P(ControlPlaneConformance, AfterAnInterruptionAWatchResumesOrReportsAGap) {
  ControlPlaneCalls calls(*plane_);
  calls.Create("c.a", "1");
  WatchLog log;
  const auto watch = plane_->Watch(Table::kControl, "c", log.callback());
  ASSERT_TRUE(log.Await("done"));
  const bool resumes = GetParam().resumes_watches;

  harness_->Interrupt();
  ASSERT_TRUE(log.Await("done", resumes ? 1 : 2)) << log.Text();

  // A read shows that the plane has reconnected. While a replicated store elects its leaders, the
  // plane may move to another server, which fails the read and causes a further gap.
  for (size_t listings = 3; !calls.Get("c.a").ok(); ++listings) {
    ASSERT_TRUE(log.Await("done", listings)) << log.Text();
  }
  const auto writer = harness_->Connect();
  const CasResult created = ControlPlaneCalls(*writer).Create("c.b", "1");
  EXPECT_STREQ(OutcomeName(created.outcome), "applied") << created.detail;
  EXPECT_TRUE(log.Await("put c.b=1"));
  const std::string text = log.Text();
  const std::string before =
      resumes ? "put c.a=1; done; " : "put c.a=1; done; gap; put c.a=1; done; ";
  const bool has_moved = !resumes && text.starts_with(before + "gap");
  EXPECT_TRUE(has_moved || text == before + "put c.b=1") << text;
}

TEST_P(ControlPlaneConformance, WritesAreLinearizableAcrossInterruptions) {
  const auto other = harness_->Connect();
  CasWorkload workload({plane_.get(), other.get()});

  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(workload.AwaitApplied(50));
    harness_->Interrupt();
  }
  ASSERT_TRUE(workload.AwaitApplied(50));

  EXPECT_EQ(CheckLinearizable(workload.Stop()), absl::OkStatus());
}

TEST_P(ControlPlaneConformance, DestroyingThePlaneAnswersEachPendingCallOnce) {
  constexpr int kCalls = 300;
  std::atomic<int> answers{0};
  std::atomic<int> cancelled{0};
  const auto counted = [&](const Status& status) {
    ++answers;
    if (absl::IsCancelled(status)) ++cancelled;
  };
  for (int i = 0; i < kCalls; ++i) {
    const std::string key = "c.k" + std::to_string(i);
    plane_->Create(Table::kControl, key, "v", kTimeout, [&](const CasResult&) { ++answers; });
    plane_->Get(Table::kControl, key, kTimeout, [&](StatusOr<Record> r) { counted(r.status()); });
    plane_->List(Table::kControl, key, kTimeout,
                 [&](StatusOr<std::vector<Record>> r) { counted(r.status()); });
  }

  plane_.reset();

  EXPECT_EQ(answers, 3 * kCalls);
}

TEST_P(ControlPlaneConformance, DestroyingThePlaneWaitsForARunningCallback) {
  std::promise<void> entered;
  std::atomic<bool> leaving{false};
  std::atomic<bool> returned{false};
  plane_->Get(Table::kControl, "c.a", kTimeout, [&](StatusOr<Record>) {
    entered.set_value();
    while (!leaving) std::this_thread::yield();
    returned = true;
  });
  entered.get_future().wait();

  std::thread let_it_go([&] { leaving = true; });
  plane_.reset();

  EXPECT_TRUE(returned);
  let_it_go.join();
}

}  // namespace quern::testing::control_plane_cases

#endif  // QUERN_TESTING_CONTROL_PLANE_CONFORMANCE_H_
