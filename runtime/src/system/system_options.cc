#include "quern/runtime/system_options.h"

#include <sched.h>

#include <algorithm>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

namespace quern {
namespace {

constexpr size_t kNameBytesMax = 255;
constexpr char kNameRule[] = "a name must have 1 to 255 bytes and no control characters";

Status Wrong(const char* option, const std::string& what) {
  return absl::InvalidArgumentError(absl::StrCat("SystemOptions::", option, ": ", what));
}

Status InRange(const char* option, int64_t value, int64_t least, int64_t most) {
  if (least <= value && value <= most) return absl::OkStatus();
  return Wrong(option, absl::StrCat("it is ", value, ", but must be ", least, " to ", most));
}

Status Positive(const char* option, Duration value) {
  if (value > Duration::zero()) return absl::OkStatus();
  return Wrong(option, "must be positive");
}

Status NotNegative(const char* option, Duration value) {
  if (value >= Duration::zero()) return absl::OkStatus();
  return Wrong(option, "must not be negative");
}

Status ValidSupervisor(const Supervisor& supervisor) {
  const Status status = supervisor.Validate();
  return status.ok() ? status : Wrong("supervisor", std::string(status.message()));
}

Status ValidMemory(const EvictionOptions& eviction) {
  constexpr size_t kMemoryMin = size_t{32} << 20;
  if (eviction.memory_used != nullptr) {
    if (eviction.memory_max != 0) return absl::OkStatus();
    return Wrong("eviction.memory_used", "it needs eviction.memory_max");
  }
  if (eviction.memory_max == 0 || eviction.memory_max >= kMemoryMin) return absl::OkStatus();
  return Wrong("eviction.memory_max", absl::StrCat("it is ", eviction.memory_max,
                                                   " bytes, but must be 0 or at least 32 MiB"));
}

bool IsPrintable(const std::string& name) {
  return !name.empty() && name.size() <= kNameBytesMax &&
         std::none_of(name.begin(), name.end(), absl::ascii_iscntrl);
}

Status ValidDispatchers(const std::vector<Dispatcher>& dispatchers) {
  const auto wrong = [](const Dispatcher& one, std::string_view what) {
    return Wrong("dispatchers", absl::StrCat("\"", one.name, "\": ", std::string(what)));
  };
  if (dispatchers.size() > kDispatchersMax) {
    return Wrong("dispatchers", absl::StrCat("there are more than ", kDispatchersMax));
  }
  for (auto one = dispatchers.begin(); one != dispatchers.end(); ++one) {
    if (!IsPrintable(one->name)) return wrong(*one, kNameRule);
    if (one->workers < 1 || one->workers > static_cast<int>(kWorkersMax)) {
      return wrong(*one, absl::StrCat("it must have 1 to ", kWorkersMax, " workers"));
    }
    const bool twice =
        std::any_of(dispatchers.begin(), one, [&](const auto& o) { return o.name == one->name; });
    if (twice) return wrong(*one, "that name is used twice");
  }
  return absl::OkStatus();
}

Status ValidStack(size_t bytes) {
  if (bytes == 0 || (kRunnerStackBytesMin <= bytes && bytes <= kRunnerStackBytesMax)) {
    return absl::OkStatus();
  }
  return Wrong("handler_stack_bytes",
               absl::StrCat(bytes, " is neither 0 (the default) nor in ", kRunnerStackBytesMin,
                            " (64 KiB) to ", kRunnerStackBytesMax, " (1 GiB)"));
}

Status AllowedCpus(const std::vector<int>& cpus) {
  if (cpus.empty()) return absl::OkStatus();
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) return absl::OkStatus();
  for (int cpu : cpus) {
    if (cpu < 0 || cpu >= CPU_SETSIZE || !CPU_ISSET(cpu, &allowed)) {
      return Wrong("worker_cpus", absl::StrCat("this process may not run on CPU ", cpu));
    }
  }
  return absl::OkStatus();
}

}  // namespace

Status SystemOptions::Validate() const {
  for (const Status& status : {
           IsPrintable(name) ? absl::OkStatus() : Wrong("name", kNameRule),
           InRange("workers", workers, 0, kWorkersMax),
           Positive("default_ask_timeout", default_ask_timeout),
           InRange("turn_messages", turn_messages, 1, kTurnMessagesLimit),
           Positive("turn_time", turn_time),
           Positive("stop_timeout", stop_timeout),
           NotNegative("watchdog_after", watchdog_after),
           ValidStack(handler_stack_bytes),
           AllowedCpus(worker_cpus),
           ValidDispatchers(dispatchers),
           InRange("offload_threads", offload_threads, 1, kOffloadThreadsMax),
           InRange("offload_queue", static_cast<int64_t>(offload_queue), 1, kOffloadQueueMax),
           InRange("dead_letters_kept", static_cast<int64_t>(dead_letters_kept), 0,
                   kDeadLettersKeptMax),
           ValidSupervisor(supervisor),
           NotNegative("start_timeout", start_timeout),
           NotNegative("eviction.every", eviction.every),
           ValidMemory(eviction),
       }) {
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quern
