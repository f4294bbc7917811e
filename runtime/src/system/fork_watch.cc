#include "system/fork_watch.h"

#include <pthread.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "scheduler/own_thread.h"
#include "system/signals.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

struct Systems {
  absl::Mutex mutex;
  std::vector<SystemCore*> all ABSL_GUARDED_BY(mutex);
  std::vector<std::pair<std::string, int>> numbers ABSL_GUARDED_BY(mutex);  // in use, by name
};
Systems* systems = nullptr;  // never freed: static destructors may stop a system

// Locks the list, so that no other thread is changing it when the memory is copied.
void BeforeFork() ABSL_NO_THREAD_SAFETY_ANALYSIS { systems->mutex.Lock(); }
void InParent() ABSL_NO_THREAD_SAFETY_ANALYSIS { systems->mutex.Unlock(); }

// The child needs a new list: the lock of the old one may refer to threads that do not exist here.
void InChild() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  const std::vector<SystemCore*> former = systems->all;
  systems = new Systems;
  OwnThread::OnForked();
  ForgetSignalsOfParent();
  for (SystemCore* core : former) core->OnForked();
}

Systems& Watched() {
  static const int registered = [] {
    systems = new Systems;
    return pthread_atfork(&BeforeFork, &InParent, &InChild);
  }();
  (void)registered;
  return *systems;
}

}  // namespace

void ForkWatch::Add(SystemCore* core) {
  Systems& watched = Watched();
  absl::MutexLock lock(&watched.mutex);
  watched.all.push_back(core);
}

int ForkWatch::TakeNumber(std::string_view name) {
  Systems& watched = Watched();
  absl::MutexLock lock(&watched.mutex);
  int highest = 0;
  for (const auto& [other, number] : watched.numbers) {
    if (other == name) highest = std::max(highest, number);
  }
  watched.numbers.emplace_back(name, highest + 1);
  return highest + 1;
}

void ForkWatch::Remove(SystemCore* core) {
  Systems& watched = Watched();
  absl::MutexLock lock(&watched.mutex);
  if (std::erase(watched.all, core) == 0) return;  // a forked child has numbers of its own
  std::erase(watched.numbers, std::pair(core->options().name, core->number()));
}

}  // namespace quern::internal
