// A StartBarrier keeps an owner from placing grains until DirectoryOptions::min_members have joined,
// so that the first member of a new cluster does not get them all. It never closes again.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_START_BARRIER_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_START_BARRIER_H_

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "directory/directory_core.h"

namespace quern::cluster::internal {

class StartBarrier {
 public:
  // `on_timeout` is called if the barrier opens because its time has passed.
  StartBarrier(DirectoryCore& core, std::function<void()> on_timeout)
      : core_(core), on_timeout_(std::move(on_timeout)) {}

  bool open() const { return open_; }

  // Opens it, because the cluster has served grains before this member joined. Returns true if it was
  // closed.
  bool Open() { return !std::exchange(open_, true); }

  void OnView() {
    open_ = open_ || Active() >= core_.options.min_members;
    const Duration timeout = core_.options.min_members_timeout;
    if (open_ || timeout == Duration::max() || std::exchange(armed_, true)) return;
    core_.After(timeout, [this] {
      if (!Open()) return;
      core_.logger.Log(LogLevel::kWarn,
                       "grains are placed although fewer than min_members have joined",
                       {{"members", Active()}, {"min_members", core_.options.min_members}});
      on_timeout_();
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
  const std::function<void()> on_timeout_;
  bool open_ = core_.options.min_members <= 1;
  bool armed_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_START_BARRIER_H_
