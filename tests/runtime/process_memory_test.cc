// The limits of memory that a process finds, and scans in a real process.

#include "quern/runtime/internal/process_memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "quern/quern.h"

namespace quern::internal::process_memory_test {

using namespace std::chrono_literals;

constexpr size_t kMiB = size_t{1} << 20;

// Creates a folder that replaces the root of the file system. The process uses 300 MiB of 8 GiB.
class ProcessMemoryTest : public ::testing::Test {
 protected:
  ProcessMemoryTest() {
    const size_t pages = kMiB / static_cast<size_t>(sysconf(_SC_PAGESIZE));
    Write("/proc/self/statm",
          "0 " + std::to_string(350 * pages) + " " + std::to_string(50 * pages) + " 0 0 0 0");
    Write("/proc/meminfo", "MemTotal: 8388608 kB\nMemFree: 1 kB\nMemAvailable: 8081408 kB");
  }
  ~ProcessMemoryTest() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text << "\n";
  }
  static std::string Bytes(size_t mib) { return std::to_string(mib * kMiB); }
  void MountVersion2() {
    Write("/proc/self/mountinfo", "30 23 0:26 / /cg rw - cgroup2 cgroup2 rw");
    Write("/proc/self/cgroup", "0::/slice/shop");
    Write("/cg/slice/shop/memory.max", "max");
    Write("/cg/slice/memory.max", Bytes(1024));
  }
  std::string Read(size_t memory_max = 0) {
    const MemoryReading reading = ProcessMemory(memory_max, root_).Read();
    return std::to_string(reading.used / kMiB) + " of " + std::to_string(reading.limit / kMiB) +
           ", " + std::string(reading.source);
  }

  const std::string root_ = ::testing::TempDir() + "memory-" + std::to_string(getpid());
};

TEST_F(ProcessMemoryTest, WithoutACgroupTheMachineIsTheLimit) {
  EXPECT_EQ(Read(), "300 of 8192, the memory of the machine");
}

TEST_F(ProcessMemoryTest, TheLowestOfNestedCgroupsCounts) {
  MountVersion2();
  EXPECT_EQ(Read(), "300 of 1024, its cgroup");

  Write("/cg/slice/shop/memory.high", Bytes(800));
  EXPECT_EQ(Read(), "300 of 800, its cgroup");
}

TEST_F(ProcessMemoryTest, Version1IsRead) {
  Write("/proc/self/mountinfo", "33 32 0:30 /docker/1a /cg rw - cgroup cgroup rw,memory");
  Write("/proc/self/cgroup", "4:memory:/docker/1a/shop\n0::/");
  Write("/cg/shop/memory.limit_in_bytes", "9223372036854771712");
  Write("/cg/memory.limit_in_bytes", Bytes(512));
  Write("/cg/memory.stat", "rss 0\ntotal_cache " + Bytes(100) + "\ntotal_rss " + Bytes(312));

  EXPECT_EQ(Read(), "300 of 500, its cgroup");
}

TEST_F(ProcessMemoryTest, OtherProcessesReduceALimitAtMostToAQuarter) {
  MountVersion2();

  Write("/cg/slice/memory.stat", "anon " + Bytes(500) + "\nfile " + Bytes(400));
  EXPECT_EQ(Read(), "300 of 824, its cgroup");
  Write("/cg/slice/memory.stat", "anon " + Bytes(1300));
  EXPECT_EQ(Read(), "300 of 256, its cgroup");
}

TEST_F(ProcessMemoryTest, TheSettingReplacesAllLimits) {
  MountVersion2();

  EXPECT_EQ(Read(2048 * kMiB), "300 of 2048, memory_max");
}

struct Touch {
  uint64_t bytes = 0;
};
struct ItemApi : Protocol<void(Touch)> {
  static constexpr std::string_view kKind = "item";
};
struct Item : Grain<ItemApi> {
  explicit Item(std::atomic<int>* its_touches) : touches(its_touches) {}
  void On(const Touch& touch) {
    content.assign(touch.bytes, 'x');
    ++*touches;
  }

  std::atomic<int>* const touches;
  std::string content;
};

struct Scan {
  size_t memory_max = 0;
  int keys = 0;
  uint64_t bytes = 0;  // per grain
  size_t peak_max = 0;
};

[[noreturn]] void Exit(bool ok, const std::string& what) {
  std::cerr << what << "\n";
  std::_Exit(ok ? 0 : 1);
}

// Exits with 0 if each key was served, the peak was low enough, and the memory has come back.
[[noreturn]] void RunScan(const Scan& scan) {
  constexpr size_t kLeftMax = 24 * kMiB;
  std::atomic<int> touches = 0;
  System system({.workers = 2, .eviction = {.memory_max = scan.memory_max}});
  const size_t before = ResidentBytes();
  if (!system.Host<Item>({.idle_timeout = 1h}, &touches).ok()) Exit(false, "not hosted");
  size_t peak = 0;
  for (int key = 0; key < scan.keys; ++key) {
    const auto item = system.Grain<ItemApi>(std::to_string(key));
    if (key % 256 != 0) {
      if (item.Tell(Touch{scan.bytes}) != TellResult::kAccepted) Exit(false, "a tell was refused");
      continue;
    }
    if (const Status asked = item.Ask(Touch{scan.bytes}, 30s); !asked.ok())
      Exit(false, asked.ToString());
    peak = std::max(peak, ResidentBytes());
  }
  if (peak > scan.peak_max) Exit(false, "peak: " + std::to_string(peak / kMiB));
  if (system.Metrics().Value("quern_memory_shed_grains_total") == 0) Exit(false, "none was shed");
  // A tell that still waits would activate its grain again.
  const Time served = system.clock().Now() + 30s;
  while (touches < scan.keys && system.clock().Now() < served) std::this_thread::yield();
  if (touches != scan.keys) Exit(false, "served: " + std::to_string(touches));
  for (int key = 0; key < scan.keys; ++key)
    system.Deactivate(system.Grain<ItemApi>(std::to_string(key))).IgnoreError();
  const Time deadline = system.clock().Now() + 30s;
  while (ResidentBytes() > before + kLeftMax && system.clock().Now() < deadline)
    system.Grain<ItemApi>("0").Ask(Touch{}).IgnoreError();
  Exit(ResidentBytes() <= before + kLeftMax, "left: " + std::to_string(ResidentBytes() / kMiB));
}

// Each scan runs in a new process.
class ScanDeathTest : public ::testing::Test {
 protected:
  void SetUp() override {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    GTEST_SKIP() << "a sanitizer has its own heap";
#endif
    GTEST_FLAG_SET(death_test_style, "threadsafe");
  }
};

TEST_F(ScanDeathTest, EmptyGrainsStayWithinTheSettingAndTheMemoryComesBack) {
  EXPECT_EXIT(RunScan({.memory_max = 96 * kMiB, .keys = 300'000, .peak_max = 112 * kMiB}),
              ::testing::ExitedWithCode(0), "");
}

TEST_F(ScanDeathTest, LargeGrainsStayWithinALimitOfAddressesByDefault) {
  const auto run = [] {
    const rlimit limit{768 * kMiB, 768 * kMiB};
    if (setrlimit(RLIMIT_AS, &limit) != 0) Exit(false, "no limit");
    RunScan({.keys = 20'000, .bytes = 64 << 10, .peak_max = 768 * kMiB});
  };

  EXPECT_EXIT(run(), ::testing::ExitedWithCode(0), "");
}

}  // namespace quern::internal::process_memory_test
