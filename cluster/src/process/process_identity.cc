#include "process/process_identity.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <limits>
#include <set>

#include <signal.h>
#include <unistd.h>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/classic_stream.h"

namespace quern::cluster {
namespace {

struct ProcStat {
  char state = '?';
  uint64_t threads = 0;
  uint64_t start_time = 0;
};

// The command name (field 2) may contain spaces and brackets, so fields are counted from the last
// ')': proc(5).
ProcStat ReadProcStat(uint64_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string line;
  if (!std::getline(file, line)) return {};
  quern::internal::ClassicText fields(line.substr(std::min(line.size(), line.rfind(')') + 1)));
  ProcStat stat;
  fields >> stat.state;
  std::string skipped;
  for (int field = 4; field < 20; ++field) fields >> skipped;
  fields >> stat.threads >> skipped >> stat.start_time;
  return fields ? stat : ProcStat{};
}

// The state is that of the main thread, which may end before others. A process has exited only if
// it is a zombie and has no other threads.
bool HasExited(const ProcStat& stat) {
  return (stat.state == 'Z' || stat.state == 'X') && stat.threads <= 1;
}

// Tells whether a node of this process still exists, as /proc does for other processes.
struct LivingNodes {
  absl::Mutex mutex;
  std::set<remoting::ProcessId> ids ABSL_GUARDED_BY(mutex);
};
LivingNodes& NodesOfThisProcess() {
  static auto* const nodes = new LivingNodes;  // never destroyed: used until the last thread ends
  return *nodes;
}

// Returns an empty string if there is no such link.
std::string ReadLink(const std::string& path) {
  std::array<char, 64> target{};
  const ssize_t length = readlink(path.c_str(), target.data(), target.size() - 1);
  return length > 0 ? std::string(target.data(), static_cast<size_t>(length)) : std::string();
}

// A container may see the /proc of its host, where its pids belong to other processes. NSpid then
// lists one pid per namespace, which may be equal by chance: proc_pid_status(5).
bool SeesOwnProc() {
  if (ReadLink("/proc/self") != std::to_string(getpid())) return false;
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("NSpid:")) return std::ranges::count(line, '\t') == 1;
  }
  return true;
}

// The kernel shifts a start time by the offset of the reader's time namespace (fs/proc/array.c,
// do_task_stat). False if the namespace of that process cannot be read, as for another user.
bool SharesTimeNamespace(uint64_t pid) {
  return ReadLink("/proc/" + std::to_string(pid) + "/ns/time") == ReadLink("/proc/self/ns/time");
}

}  // namespace

LivingNode::LivingNode(const remoting::ProcessId& id) : id_(id) {
  LivingNodes& nodes = NodesOfThisProcess();
  absl::MutexLock lock(&nodes.mutex);
  nodes.ids.insert(id);
}

LivingNode::~LivingNode() {
  LivingNodes& nodes = NodesOfThisProcess();
  absl::MutexLock lock(&nodes.mutex);
  nodes.ids.erase(id_);
}

ProcessIdentity OwnProcessIdentity() {
  ProcessIdentity own;
  own.pid = static_cast<uint64_t>(getpid());
  if (SeesOwnProc()) own.start_time = ReadProcStat(own.pid).start_time;
  std::array<char, 256> host{};
  if (gethostname(host.data(), host.size() - 1) == 0) own.host_name = host.data();
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string boot;
  if (!std::getline(file, boot)) return own;
  const std::string pids = ReadLink("/proc/self/ns/pid");
  const std::string network = ReadLink("/proc/self/ns/net");
  if (!pids.empty()) own.boot_id = boot + "/" + pids;
  if (!network.empty()) own.network_id = boot + "/" + network;
  return own;
}

bool ProcessIsGone(const Member& member, const ProcessIdentity& own) {
  if (own.boot_id.empty() || member.boot_id != own.boot_id) return false;
  if (own.start_time == 0) return false;  // /proc cannot be used
  if (member.pid == 0 || member.pid_start_time == 0) return false;
  if (member.pid > std::numeric_limits<pid_t>::max()) return false;
  if (member.pid == own.pid && member.pid_start_time == own.start_time) {
    LivingNodes& nodes = NodesOfThisProcess();
    absl::MutexLock lock(&nodes.mutex);
    return !nodes.ids.contains(member.process_id);
  }
  if (kill(static_cast<pid_t>(member.pid), 0) != 0) return errno == ESRCH;
  const ProcStat stat = ReadProcStat(member.pid);
  if (stat.start_time == 0 || !SeesOwnProc()) return false;  // hidepid, or another mount
  if (HasExited(stat)) return true;
  return stat.start_time != member.pid_start_time && SharesTimeNamespace(member.pid);
}

}  // namespace quern::cluster
