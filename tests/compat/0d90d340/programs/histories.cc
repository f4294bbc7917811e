// Held saves, journals, projections, queries and JSON on a plain System.

#include <quern/json.h>
#include <quern/projection.h>
#include <quern/quern.h>
#include <quern/query.h>
#include <quern/runtime/journal.h>
#include <quern/testing/step_system.h>

#include <string>

#include <gtest/gtest.h>

#include "own_store.h"

namespace histories {

using namespace std::chrono_literals;

struct Scored {
  int64_t points = 0;
};
struct Recount {};
struct Score {
  void Apply(const Scored& scored) { points += scored.points; }
  int64_t points = 0;
};

struct PlayerApi : quern::Protocol<int64_t(Scored), std::string(Recount)> {
  static constexpr std::string_view kKind = "player";
};
struct Player : quern::Grain<PlayerApi> {
  quern::StatusOr<int64_t> On(const Scored& scored) {
    score.Record(scored);
    return score.ReplyWhenSaved(score->points);
  }
  quern::StatusOr<std::string> On(const Recount&) {
    if (quern::Status saved = score.AwaitSaved(); !saved.ok()) return saved;
    if (quern::Status rebuilt = score.Rebuild(); !rebuilt.ok()) return rebuilt;
    const quern::Recorded<Scored> second = score.Read({2, 9, 1}).value().at(0);
    return score.SaveThen(second.key + " has " + std::to_string((*score).points) + " after " +
                          std::to_string(score.last()) + ", second " +
                          std::to_string(second.event.points));
  }
  quern::Journal<Score, Scored> score{this};
};

struct Table {
  std::string lines;
  quern::Marks marks;
};
struct BoardApi : quern::Protocol<quern::Confirmation(quern::Batch<quern::Recorded<Scored>>),
                                  std::string(Recount)> {
  static constexpr std::string_view kKind = "board";
};
struct Board : quern::Grain<BoardApi> {
  quern::StatusOr<quern::Confirmation> On(const quern::Batch<quern::Recorded<Scored>>& batch) {
    return table.UpdateSoon([&](Table& changed) {
      return changed.marks.Apply(batch, [&](const quern::Recorded<Scored>& each) {
        changed.lines += each.key + std::to_string(each.number) + " ";
      });
    });
  }
  quern::StatusOr<std::string> On(const Recount&) {
    return table.ReplyWhenSaved(std::exchange(table->lines, {}));
  }
  quern::State<Table> table{this};
};

class HistoryCompatTest : public ::testing::Test {
 protected:
  void Play(const quern::GrainOptions& options) {
    ASSERT_EQ(system_.Host<Player>(options), absl::OkStatus());
    EXPECT_EQ(system_.Grain<PlayerApi>("ann").Ask(Scored{3}).value(), 3);
    EXPECT_EQ(system_.Grain<PlayerApi>("bob").Ask(Scored{5}).value(), 5);
    EXPECT_EQ(system_.Grain<PlayerApi>("ann").Ask(Scored{4}).value(), 7);
  }
  std::string Delivered(const quern::Projection& projection) {
    EXPECT_EQ(projection.AwaitCaughtUp(system_, 1min), absl::OkStatus());
    return system_.Grain<BoardApi>("all").Ask(Recount{}).value();
  }

  pinned::OwnStore own_;
  quern::testing::StepSystem system_;
};

TEST_F(HistoryCompatTest, AJournalReplaysFromAStoreOfTheProgram) {
  Play({.state_store = &own_, .keep_events = true});
  const auto ann = system_.Grain<PlayerApi>("ann");

  ASSERT_EQ(system_.Deactivate(ann), absl::OkStatus());

  EXPECT_EQ(ann.Ask(Scored{1}).value(), 8);
  EXPECT_EQ(ann.Ask(Recount{}).value(), "ann has 8 after 3, second 4");
}

TEST_F(HistoryCompatTest, AProjectionPausesSkipsAndBeginsAgain) {
  Play({.keep_events = true});
  ASSERT_EQ(system_.Host<Board>(), absl::OkStatus());
  const quern::Projection board =
      quern::ProjectToGrain<BoardApi, Scored>({"board", "player"}, "all");

  ASSERT_EQ(board.Start(system_), absl::OkStatus());
  EXPECT_EQ(Delivered(board), "ann1 bob1 ann2 ");

  EXPECT_EQ(board.Pause(system_), absl::OkStatus());
  EXPECT_EQ(board.SetOffset(system_, 1), absl::OkStatus());
  EXPECT_EQ(board.Skip(system_, 2), absl::OkStatus());
  EXPECT_EQ(board.Progress(system_).value().at(0).lag, 1U);
  EXPECT_EQ(board.Resume(system_), absl::OkStatus());
  EXPECT_EQ(Delivered(board), "ann2 ");
}

TEST_F(HistoryCompatTest, AQueryReturnsPages) {
  Play({.keep_events = true, .keep_json = true});
  quern::QueryOptions options{{{"points", quern::Is::kAtLeast, 5}}, "points", true, 1};

  const quern::QueryPage<Score> first = quern::Query<PlayerApi, Score>(system_, options).value();
  options.page = first.next;
  const auto second = quern::Query<PlayerApi, Score>(system_, options, 1, nullptr).value();

  EXPECT_EQ(first.rows.at(0).key, "ann");
  EXPECT_EQ(second.rows.at(0).value.points, 5);
  EXPECT_EQ(second.next, "");
}

TEST(JsonCompatTest, AStructBecomesJsonAndReturns) {
  EXPECT_EQ(quern::ToJson(Scored{4}).value(), R"({"points":4})");
  EXPECT_EQ(quern::FromJson<Scored>(R"({"points": "5"})").value().points, 5);
}

}  // namespace histories
