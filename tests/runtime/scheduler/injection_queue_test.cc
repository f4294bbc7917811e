#include "scheduler/injection_queue.h"

#include <gtest/gtest.h>

#include <array>

#include "fake_cell.h"

namespace quern::internal {
namespace {

TEST(InjectionQueueTest, AWorkerGetsItsFairShareOldestFirst) {
  std::array<testing::FakeCell, 10> cells;
  InjectionQueue injected;
  EXPECT_TRUE(injected.empty());
  for (testing::FakeCell& cell : cells) injected.Push(&cell);
  RunQueue queue;

  EXPECT_EQ(injected.MoveShare(&queue, /*workers=*/5), 3u) << "a fifth, and one more";

  EXPECT_EQ(queue.Pop(), &cells[0]);
  EXPECT_EQ(queue.Pop(), &cells[1]);
  EXPECT_FALSE(injected.empty());
}

TEST(InjectionQueueTest, AShareIsLimitedAndTheLastCellLeavesItEmpty) {
  std::array<testing::FakeCell, InjectionQueue::kBatchMax + 1> cells;
  InjectionQueue injected;
  for (testing::FakeCell& cell : cells) injected.Push(&cell);
  RunQueue queue;

  EXPECT_EQ(injected.MoveShare(&queue, /*workers=*/1), InjectionQueue::kBatchMax);
  EXPECT_EQ(injected.MoveShare(&queue, /*workers=*/1), 1u);
  EXPECT_TRUE(injected.empty());
  EXPECT_EQ(injected.MoveShare(&queue, /*workers=*/1), 0u);
}

TEST(InjectionQueueTest, CellsKeepTheirOrderInBatchesOfAnySize) {
  std::array<testing::FakeCell, 2000> cells;
  InjectionQueue injected;
  RunQueue queue;
  size_t pushed = 0;
  size_t popped = 0;

  for (size_t round = 0; popped < cells.size(); ++round) {
    CellList some;
    while (some.size() < round * 7 % 50 && pushed < cells.size()) some.PushBack(&cells[pushed++]);
    injected.Push(&some);
    const size_t moved = injected.MoveShare(&queue, /*workers=*/1 + round % 5);

    ASSERT_LE(moved, InjectionQueue::kBatchMax);
    ASSERT_EQ(moved == 0, pushed == popped);
    while (Runnable* const cell = queue.Pop()) ASSERT_EQ(cell, &cells[popped++]);
    ASSERT_EQ(injected.size(), pushed - popped);
  }
}

}  // namespace
}  // namespace quern::internal
