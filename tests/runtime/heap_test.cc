// The allocator of a program that links the runtime, and how its free memory returns to the kernel.

#include "memory/heap.h"

#include <dlfcn.h>

#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "grain/activation.h"
#include "quern/quern.h"
#include "quern/runtime/internal/process_memory.h"
#include "record/record.h"

namespace quern::internal::heap_test {

using namespace std::chrono_literals;

constexpr size_t kMiB = size_t{1} << 20;
constexpr size_t kBurst = 64 * kMiB;

// Frees the blocks again, and returns the resident memory that the process had with them.
size_t Burst(size_t bytes, size_t block_bytes) {
  const std::vector<std::string> blocks(bytes / block_bytes, std::string(block_bytes - 1, 'x'));
  return ResidentBytes();
}

class HeapTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (dlsym(RTLD_DEFAULT, "__sanitizer_get_heap_size") != nullptr)
      GTEST_SKIP() << "a sanitizer has its own heap";
  }
};

class JemallocTest : public HeapTest {
 protected:
  void SetUp() override {
    HeapTest::SetUp();
    if (!QUERN_HAS_JEMALLOC) GTEST_SKIP() << "the build has no jemalloc";
  }
};

TEST_F(HeapTest, ATrimReturnsFreedBlocksToTheKernel) {
  const size_t peak = Burst(kBurst, 96);

  TrimHeap();

  EXPECT_LT(ResidentBytes(), peak - kBurst * 3 / 4);
}

TEST_F(JemallocTest, ItServesMallocByDefault) {
  Dl_info found{};

  ASSERT_NE(dladdr(dlsym(RTLD_DEFAULT, "malloc"), &found), 0);

  EXPECT_TRUE(std::string(found.dli_fname).contains("libjemalloc")) << found.dli_fname;
  EXPECT_TRUE(PurgeHeap());
}

TEST_F(JemallocTest, AnIdleSystemReturnsFreedBlocksToTheKernel) {
  System system({.workers = 1});
  const size_t goal = Burst(kBurst, 96) - kBurst * 3 / 4;

  // jemalloc reads the real clock. This loop does not allocate, which would make it look at that.
  const Time deadline = system.clock().Now() + 30s;
  while (ResidentBytes() > goal && system.clock().Now() < deadline) std::this_thread::yield();

  EXPECT_LE(ResidentBytes(), goal);
}

struct Touch {};
struct ItemApi : Protocol<void(Touch)> {
  static constexpr std::string_view kKind = "item";
};
struct Item : Grain<ItemApi> {
  void On(const Touch&) {}
};

TEST_F(JemallocTest, FreedBlocksAreNoPressureOnGrains) {
  const size_t limit = 2 * ResidentBytes() + kBurst;
  System system({.workers = 1, .eviction = {.memory_max = limit}});
  ASSERT_TRUE(system.Host<Item>().ok());
  Burst(limit, kMiB);

  EXPECT_TRUE(system.Grain<ItemApi>("one").Ask(Touch{}).ok());

  EXPECT_EQ(system.Metrics().Value("quern_memory_pressure"), 0);
}

// The next classes have 640 and 896 bytes, which each grain would pay for.
TEST_F(JemallocTest, ThePartsOfAGrainStayInTheirSizeClasses) {
  EXPECT_LE(sizeof(Activation), 512u);
  EXPECT_LE(sizeof(Record), 768u);
}

}  // namespace quern::internal::heap_test
