#include "quern/testing/linearizability.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/testing/cas_workload.h"
#include "thread_executor.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;
using cluster::CasOutcome;
using Kind = CasOperation::Kind;
using History = std::vector<CasOperation>;

struct Span {
  uint64_t began;
  uint64_t ended;
};
struct Answer {
  CasOutcome outcome;
  uint64_t revision = 0;
};

constexpr Answer kRefused{CasOutcome::kRefused};
constexpr Answer kUnknown{CasOutcome::kUnknown};
constexpr Answer kUnsent{CasOutcome::kUnsent};
Answer As(uint64_t revision) { return {CasOutcome::kApplied, revision}; }

CasOperation Create(Span span, const char* value, Answer answer, const char* key = "k") {
  return {Kind::kCreate, key, value, 0, answer.outcome, answer.revision, span.began, span.ended};
}
CasOperation Update(Span span, uint64_t at, const char* value, Answer answer) {
  return {Kind::kUpdate, "k", value, at, answer.outcome, answer.revision, span.began, span.ended};
}
CasOperation Delete(Span span, uint64_t at, Answer answer) {
  return {Kind::kDelete, "k", "", at, answer.outcome, answer.revision, span.began, span.ended};
}
CasOperation Get(Span span, const char* value = "", uint64_t revision = 0) {
  return {Kind::kGet, "k", value, 0, CasOutcome::kApplied, revision, span.began, span.ended};
}

// Returns "yes", "no", or "stale" if only stale reads explain the history.
std::string Linearizable(const History& history) {
  const Status strict = CheckLinearizable(history, {.stale_reads = false});
  const Status lenient = CheckLinearizable(history);
  EXPECT_TRUE(strict.ok() || absl::IsFailedPrecondition(strict)) << strict;
  EXPECT_TRUE(lenient.ok() || !strict.ok()) << lenient;
  return strict.ok() ? "yes" : lenient.ok() ? "stale" : "no";
}

const CasOperation kFirst = Create({1, 2}, "a", As(1));

TEST(LinearizabilityTest, ASequentialHistoryIsLinearizable) {
  EXPECT_EQ(Linearizable({}), "yes");
  EXPECT_EQ(Linearizable({kFirst, Create({3, 4}, "x", kRefused), Update({5, 6}, 1, "b", As(4)),
                          Get({7, 8}, "b", 4), Delete({9, 10}, 1, kRefused),
                          Delete({11, 12}, 4, As(5)), Get({13, 14}), Create({15, 16}, "c", As(6))}),
            "yes");
}

TEST(LinearizabilityTest, OverlappingCallsMayTakeEitherOrder) {
  EXPECT_EQ(Linearizable({Create({1, 3}, "a", kRefused), Create({2, 4}, "b", As(1))}), "yes");
  EXPECT_EQ(Linearizable({Create({1, 2}, "a", kRefused), Create({3, 4}, "b", As(1))}), "no");
}

TEST(LinearizabilityTest, TwoWinnersAtOneRevisionAreFound) {
  EXPECT_EQ(Linearizable({Create({1, 3}, "a", As(1)), Create({2, 4}, "b", As(2))}), "no");
  EXPECT_EQ(Linearizable({kFirst, Update({3, 5}, 1, "b", As(2)), Update({4, 6}, 1, "c", As(3))}),
            "no");
  EXPECT_EQ(Linearizable({kFirst, Delete({3, 4}, 1, As(2)), Update({5, 6}, 1, "c", As(3))}), "no");
}

TEST(LinearizabilityTest, ALostWriteIsFound) {
  EXPECT_EQ(Linearizable({kFirst, Update({3, 4}, 1, "b", kRefused)}), "no");
  EXPECT_EQ(Linearizable({kFirst, Create({3, 4}, "b", As(2))}), "no");
}

TEST(LinearizabilityTest, ARefusedOrUnsentWriteThatTookEffectIsFound) {
  EXPECT_EQ(Linearizable({kFirst, Update({3, 4}, 1, "b", kUnsent), Get({5, 6}, "b", 2)}), "no");
  EXPECT_EQ(Linearizable({kFirst, Update({3, 4}, 7, "b", kRefused), Get({5, 6}, "b", 2)}), "no");
}

TEST(LinearizabilityTest, AReadMayBeStaleButNotInventedOrEarly) {
  const CasOperation second = Update({5, 6}, 1, "b", As(2));

  EXPECT_EQ(Linearizable({kFirst, second, Get({7, 8}, "a", 1)}), "stale");
  EXPECT_EQ(Linearizable({kFirst, second, Get({7, 8})}), "stale");
  EXPECT_EQ(Linearizable({kFirst, second, Get({7, 8}, "a", 2)}), "no");
  EXPECT_EQ(Linearizable({kFirst, Get({3, 4}, "b", 2), second}), "no");
}

TEST(LinearizabilityTest, AnUnknownWriteMayTakeEffectLateOrNever) {
  const CasOperation unknown = Update({3, 4}, 1, "b", kUnknown);

  EXPECT_EQ(Linearizable({kFirst, unknown, Update({5, 6}, 1, "c", As(2))}), "yes");
  EXPECT_EQ(Linearizable({kFirst, unknown, Update({5, 6}, 1, "c", kRefused)}), "yes");
  EXPECT_EQ(Linearizable({kFirst, unknown, Get({5, 6}, "a", 1), Get({7, 8}, "b", 9)}), "yes");
  EXPECT_EQ(Linearizable({kFirst, unknown, Update({5, 6}, 9, "c", As(10))}), "yes");
  EXPECT_EQ(Linearizable({kFirst, Delete({3, 4}, 1, kUnknown), Create({5, 6}, "c", As(3))}), "yes");
}

TEST(LinearizabilityTest, AnUnknownWriteExplainsOneEffectAfterItsCall) {
  const CasOperation unknown = Update({5, 6}, 1, "b", kUnknown);

  EXPECT_EQ(Linearizable({kFirst, Update({3, 4}, 1, "c", kRefused), unknown}), "no");
  EXPECT_EQ(Linearizable({kFirst, unknown, Get({7, 8}, "b", 2), Get({9, 10}, "b", 3)}), "no");
  EXPECT_EQ(Linearizable({kFirst, unknown, Update({7, 8}, 1, "c", As(2)), Get({9, 10}, "b", 3)}),
            "no");
  EXPECT_EQ(Linearizable({kFirst, unknown, Get({7, 8}, "b", 2), Update({9, 10}, 2, "c", kRefused)}),
            "no");
}

TEST(LinearizabilityTest, RevisionsMustBeUniqueAndGrowAcrossRecords) {
  EXPECT_EQ(Linearizable({Create({1, 2}, "a", As(5)), Update({3, 4}, 5, "b", As(4))}), "no");
  EXPECT_EQ(Linearizable({Create({1, 2}, "a", As(5)), Create({3, 4}, "a", As(4), "l")}), "no");
  EXPECT_EQ(Linearizable({Create({1, 3}, "a", As(5)), Create({2, 4}, "a", As(5), "l")}), "no");
  EXPECT_EQ(Linearizable({Create({1, 3}, "a", As(5)), Create({2, 4}, "a", As(4), "l")}), "yes");
}

TEST(LinearizabilityTest, TheErrorShowsWhereTheOrderEnds) {
  const History history = {kFirst, Update({3, 4}, 1, "b", As(2)), Update({5, 6}, 1, "c", As(3))};

  EXPECT_EQ(
      CheckLinearizable(history).message(),
      "the history of k is not linearizable: the longest valid order ends with [3, 4] update k "
      "at 1 to b: applied as 2, and cannot continue with\n"
      "  [5, 6] update k at 1 to c: applied as 3");
  EXPECT_TRUE(absl::IsResourceExhausted(CheckLinearizable(history, {.states_max = 1})));
  EXPECT_TRUE(absl::IsInvalidArgument(CheckLinearizable(History{Get({2, 1})})));
}

class EmbeddedLinearizabilityTest : public ::testing::Test {
 protected:
  ThreadExecutor executor_;
  cluster::EmbeddedStore store_{
      executor_, SeededRandom(1), {.latency_max = 200us, .late_by = 30ms}};
  const std::unique_ptr<cluster::ControlPlane> first_ = store_.Connect("first", executor_);
  const std::unique_ptr<cluster::ControlPlane> second_ = store_.Connect("second", executor_);
  CasWorkload workload_{{first_.get(), second_.get()}, {.timeout = 20ms}};
};

TEST_F(EmbeddedLinearizabilityTest, WritesAreLinearizableUnderLostAndLateAnswers) {
  store_.SetFaultShares(
      "first", {.unsent = 0.05, .applied_unanswered = 0.05, .lost = 0.05, .applied_late = 0.05});
  ASSERT_TRUE(workload_.AwaitUnknown(30));
  store_.Stall("second", true);
  ASSERT_TRUE(workload_.AwaitUnknown(10));
  store_.Stall("second", false);
  store_.ServeStaleReads("second", true);
  ASSERT_TRUE(workload_.AwaitApplied(50));

  const History history = workload_.Stop();

  EXPECT_EQ(Linearizable(history), "stale");
}

TEST_F(EmbeddedLinearizabilityTest, AStoreThatLosesAcknowledgedWritesIsFound) {
  ASSERT_TRUE(workload_.AwaitApplied(20));
  store_.Flush(cluster::Table::kControl);
  ASSERT_TRUE(workload_.AwaitApplied(20));
  store_.LoseUnflushed(cluster::Table::kControl);
  ASSERT_TRUE(workload_.AwaitApplied(20));

  EXPECT_EQ(Linearizable(workload_.Stop()), "no");
}

}  // namespace
}  // namespace quern::testing
