#include "quern/runtime/internal/process_memory.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <optional>

#include "memory/heap.h"
#include "memory/page_size.h"
#include "quern/runtime/internal/classic_stream.h"
#include "threading/cgroups.h"

namespace quern::internal {
namespace {

constexpr size_t kOwnShareMin = 4;       // others reduce a limit at most to this part of it
constexpr size_t kFarBelowShare = 8;     // below this part of a limit, their use cannot matter
constexpr size_t kReadsPerRefresh = 64;  // limits can change while the process runs
constexpr int kRestPerTrim = 7;
// glibc maps twice the 64 MiB of a thread's heap to align it (malloc/arena.c, new_heap).
constexpr size_t kAddressReserve = size_t{128} << 20;

// In bytes: proc_pid_statm(5).
struct Statm {
  size_t mapped = 0;
  size_t resident = 0;
  size_t of_files = 0;
  size_t data = 0;
};

Statm ReadStatm(const char* path) {
  char text[160];
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  const char* const end = text + std::max<ssize_t>(read(file, text, sizeof(text)), 0);
  close(file);
  size_t bytes[6] = {};
  const char* next = text;
  for (size_t& field : bytes) {
    next = std::from_chars(next, end, field).ptr;
    if (next != end) ++next;
    field *= PageSize::OfKernel().bytes;
  }
  return {.mapped = bytes[0], .resident = bytes[1], .of_files = bytes[2], .data = bytes[5]};
}

size_t Minus(size_t a, size_t b) { return a - std::min(a, b); }

// Returns SIZE_MAX for "max" and for a missing file.
size_t LimitIn(const std::string& path) {
  size_t bytes = 0;
  return ClassicFile(path) >> bytes ? bytes : SIZE_MAX;
}

// Adds the numbers behind these words. Returns nothing if the file has none of them.
std::optional<size_t> SumIn(const std::string& path, std::initializer_list<std::string_view> keys) {
  std::optional<size_t> sum;
  ClassicFile file(path);
  for (std::string word; file >> word;) {
    size_t number = 0;
    if (std::ranges::find(keys, word) != keys.end() && file >> number)
      sum = sum.value_or(0) + number;
  }
  return sum;
}

// Keeps the lowest of the limits that it is given.
struct Limits {
  // `taken` is what this process and all others use of `total`.
  void Add(std::string_view source, size_t total, size_t taken) {
    if (total < whole.limit) whole = {whole.used, total, source};
    const size_t own = std::max(Minus(total, Minus(taken, left.used)), total / kOwnShareMin);
    if (own < left.limit) left = {left.used, own, source};
  }

  MemoryReading whole;
  MemoryReading left;
};

void AddMachine(const std::string& root, Limits& limits) {
  const std::string path = root + "/proc/meminfo";  // proc_meminfo(5)
  const std::optional<size_t> total = SumIn(path, {"MemTotal:"});
  if (!total.has_value()) return;
  const size_t available = SumIn(path, {"MemAvailable:"}).value_or(*total);
  limits.Add("the memory of the machine", *total * 1024, Minus(*total, available) * 1024);
}

// The page cache does not count, because the kernel drops it first. The files are those of Linux's
// Documentation/admin-guide: cgroup-v2.rst and cgroup-v1/memory.rst.
void AddCgroup(const std::string& folder, bool unified, size_t machine, Limits& limits) {
  const size_t total =
      unified ? std::min(LimitIn(folder + "/memory.max"), LimitIn(folder + "/memory.high"))
              : LimitIn(folder + "/memory.limit_in_bytes");
  if (total >= machine) return;
  const std::string stat = folder + "/memory.stat";
  const std::optional<size_t> taken =
      unified ? SumIn(stat, {"anon", "shmem"}) : SumIn(stat, {"total_rss", "total_shmem"});
  limits.Add("its cgroup", total, taken.value_or(0));
}

// These limits count addresses. Free blocks of the heap keep theirs, and so reduce the limit until they are
// used again.
void AddResourceLimits(const Statm& statm, size_t reserved, Limits& limits) {
  const auto add = [&](auto resource, std::string_view source, size_t mapped) {
    rlimit limit{};
    if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return;
    limits.Add(source, limit.rlim_cur, mapped);
  };
  add(RLIMIT_AS, "RLIMIT_AS", statm.data + reserved + kAddressReserve);
  add(RLIMIT_DATA, "RLIMIT_DATA", statm.data);
}

}  // namespace

size_t ResidentBytes() { return ReadStatm("/proc/self/statm").resident; }

bool ReturnFreedMemory() {
  using Steady = std::chrono::steady_clock;
  static constinit std::atomic<Steady::time_point> rests_until{};  // the process has one heap
  const Steady::time_point began = Steady::now();
  if (began < rests_until.load()) return false;
  TrimHeap();
  const Steady::time_point ended = Steady::now();
  rests_until = ended + kRestPerTrim * (ended - began);
  return true;
}

MemoryReading ProcessMemory::Read() {
  const Statm statm = ReadStatm(statm_.c_str());
  const size_t used = Minus(statm.resident, statm.of_files);
  if (memory_max_ != 0) return {used, memory_max_, "memory_max"};
  // Each thread may reserve its next heap at any moment, so the limit allows for the worst case seen.
  reserved_max_ = std::max(reserved_max_, Minus(statm.mapped, statm.data));
  if (reads_ == 0) {
    for (Cgroup& cgroup : OwnCgroups(root_, "memory"))
      cgroups_.emplace_back(std::move(cgroup.folder), cgroup.unified);
  }
  if (reads_++ % kReadsPerRefresh != 0 && used < lowest_.limit / kFarBelowShare)
    return {used, lowest_.limit, lowest_.source};
  Limits limits{.whole = {used, SIZE_MAX}, .left = {used, SIZE_MAX}};
  AddMachine(root_, limits);
  const size_t machine = limits.whole.limit;
  for (const auto& [folder, unified] : cgroups_) AddCgroup(folder, unified, machine, limits);
  AddResourceLimits(statm, reserved_max_, limits);
  lowest_ = limits.whole;
  return used < lowest_.limit / kFarBelowShare ? lowest_ : limits.left;
}

}  // namespace quern::internal
