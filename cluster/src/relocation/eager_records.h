// The records in which each process lists its active grains with Relocation::kEager, and the means to
// read and write them from the executor (docs/internals/cluster.md).

#ifndef QUERN_CLUSTER_SRC_RELOCATION_EAGER_RECORDS_H_
#define QUERN_CLUSTER_SRC_RELOCATION_EAGER_RECORDS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "control_plane/posted.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/executor.h"
#include "quern/support/lifetime.h"

namespace quern::cluster {

class EagerRecords {
 public:
  static constexpr Duration kTimeout = std::chrono::seconds(5);

  // The lists of a home that can fail over.
  struct Home {
    std::string cluster;
    std::string name;
    uint64_t term = 0;
    uint64_t store_id = 0;     // of the holder's own control plane, in which its views are counted
    bool is_regional = false;  // its lists are in that control plane
  };

  // `plane` must stop calling back before `executor` ends. The first is for the lists in the cluster's
  // own control plane, and the second for those of a home.
  EagerRecords(ControlPlane& plane, const KeySpace& keys, Executor& executor)
      : plane_(plane),
        hosts_(keys.Prefix("eager_host")),
        parts_(keys.Prefix("eager")),
        executor_(executor) {}
  EagerRecords(ControlPlane& plane, const Home& home, Executor& executor)
      : plane_(plane),
        hosts_(EscapeKeyToken(home.cluster) + ".eager_host." + EscapeKeyToken(home.name)),
        parts_(EscapeKeyToken(home.cluster) + ".eager." + EscapeKeyToken(home.name)),
        tenure_("-" + std::to_string(home.term) + "-" + std::to_string(home.store_id)),
        is_regional_(home.is_regional),
        executor_(executor) {}

  ControlPlane& plane() const { return plane_; }

  // Each process has one record that says that it has a list, and the parts of that list.
  const std::string& HostsPrefix() const { return hosts_; }
  std::string HostKey(const remoting::ProcessId& process) const {
    return hosts_ + "." + ToHex(process) + tenure_;
  }
  std::string PartsPrefix(const std::string& host_key) const {
    return parts_ + host_key.substr(host_key.rfind('.'));
  }

  // Returns false for a list that an earlier holder of the home has left behind.
  bool IsOfThisTenure(const std::string& host_key) const { return host_key.ends_with(tenure_); }

  // Returns true for a list that lacks the changes of the holders since then.
  bool IsOutOfDate(const std::string& host_key) const {
    return is_regional_ && !IsOfThisTenure(host_key);
  }

  // Returns a callback for any thread that runs `handler` on the executor, while this object lives.
  template <typename Handler>
  auto Posted(Handler handler) const {
    return internal::Posted(executor_, *lifetime_, std::move(handler));
  }

  void After(Duration delay, std::function<void()> closure) const {
    executor_.PostAfter(delay, lifetime_->Guard(std::move(closure)));
  }

 private:
  ControlPlane& plane_;
  const std::string hosts_;
  const std::string parts_;
  const std::string tenure_;  // the end of each HostKey()
  const bool is_regional_ = false;
  Executor& executor_;
  // The copies of this object share it.
  const std::shared_ptr<support::Lifetime> lifetime_ = std::make_shared<support::Lifetime>();
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_EAGER_RECORDS_H_
