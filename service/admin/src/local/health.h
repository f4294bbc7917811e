// The health checks of a node: whether it has started, is ready for work, and is alive. Thread-safe. Never
// waits.

#ifndef QUERN_ADMIN_SRC_LOCAL_HEALTH_H_
#define QUERN_ADMIN_SRC_LOCAL_HEALTH_H_

#include <atomic>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/admin/server.h"

namespace quern::admin {

inline constexpr std::string_view kDatacenterNotDrained = "datacenter_not_drained";
inline constexpr std::string_view kFewEvictionsWait = "few_evictions_wait";
inline constexpr std::string_view kReachesPeers = "reaches_peers";

struct HealthCheck {
  std::string_view name;
  bool ok = true;
  std::string detail{};       // why it fails
  std::string_view advice{};  // for the operator, if it fails
  Duration failing_for{};     // if the beginning is unknown, since it was first seen to fail
};

bool AllPass(const std::vector<HealthCheck>& checks);

class Health {
 public:
  Health(System& system, Host& host, const NodeFacts& facts)
      : system_(system), host_(host), datacenter_(facts.datacenter), node_(facts.node) {}

  std::vector<HealthCheck> Startup();
  std::vector<HealthCheck> Ready();
  std::vector<HealthCheck> Alive();

  // Returns "joining", "active", "drained", "evicted" or "stopping".
  std::string_view StateIn(const Membership& membership) const;

  void SetStopping() { stopping_ = true; }
  bool stopping() const { return stopping_; }

 private:
  // Notes when checks have begun to fail, and clears the texts of those that pass.
  std::vector<HealthCheck> Complete(std::vector<HealthCheck> checks);

  System& system_;
  Host& host_;
  const std::string datacenter_;
  const std::string node_;
  std::atomic<bool> stopping_{false};
  absl::Mutex mutex_;
  std::map<std::string_view, Time> failing_since_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_HEALTH_H_
