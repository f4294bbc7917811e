// A StartBarrier keeps an owner from placing grains until DirectoryOptions::min_members have joined,
// so that the first member of a new cluster does not get them all. It never closes again.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_START_BARRIER_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_START_BARRIER_H_

#include <algorithm>
#include <string>
#include <utility>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

class StartBarrier {
 public:
  explicit StartBarrier(DirectoryCore& core) : core_(core) {}

  bool open() const { return open_; }

  // Opens it, because the cluster has served grains before this member joined.
  void Open() { open_ = true; }

  void OnView() {
    open_ = open_ || Active() >= core_.options.min_members;
    const Duration timeout = core_.options.min_members_timeout;
    if (open_ || timeout == Duration::max() || std::exchange(armed_, true)) return;
    core_.After(timeout, [this] {
      if (std::exchange(open_, true)) return;
      core_.logger.Log(LogLevel::kWarn,
                       "grains are placed although fewer than min_members have joined",
                       {{"members", Active()}, {"min_members", core_.options.min_members}});
    });
  }

  void Reset() { armed_ = false; }

  std::string WhyClosed() const {
    return "no grain is placed until " + std::to_string(core_.options.min_members) +
           " members have joined (min_members), and there are " + std::to_string(Active());
  }

 private:
  size_t Active() const {
    return std::ranges::count(core_.view->members, MemberState::kActive, &Member::state);
  }

  DirectoryCore& core_;
  bool open_ = core_.options.min_members <= 1;
  bool armed_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_START_BARRIER_H_
