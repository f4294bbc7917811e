#include "base/process_usage.h"

#include <time.h>

#include <chrono>
#include <filesystem>
#include <system_error>

namespace quern::admin {
namespace {

Duration CpuTime(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

Duration ThreadCpuTime() { return CpuTime(CLOCK_THREAD_CPUTIME_ID); }
Duration ProcessCpuTime() { return CpuTime(CLOCK_PROCESS_CPUTIME_ID); }

std::optional<size_t> OpenDescriptors() {
  std::error_code error;
  std::filesystem::directory_iterator entry("/proc/self/fd", error);  // proc_pid_fd(5)
  if (error == std::errc::too_many_files_open) return std::nullopt;
  size_t count = 0;
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) ++count;
  return count;
}

}  // namespace quern::admin
