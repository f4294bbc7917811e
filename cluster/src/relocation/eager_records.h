// The records in which each process lists its active grains with Relocation::kEager, and the means to
// read and write them from the executor (docs/internals/directory.md).

#ifndef QUERN_CLUSTER_SRC_RELOCATION_EAGER_RECORDS_H_
#define QUERN_CLUSTER_SRC_RELOCATION_EAGER_RECORDS_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/executor.h"

namespace quern::cluster {

class EagerRecords {
 public:
  static constexpr Duration kTimeout = std::chrono::seconds(5);

  // `plane` must stop calling back before `executor` ends.
  EagerRecords(ControlPlane& plane, const KeySpace& keys, Executor& executor)
      : plane_(plane), keys_(keys), executor_(executor) {}

  ControlPlane& plane() const { return plane_; }

  // Each process has one record that says that it has a list, and the parts of that list.
  std::string HostsPrefix() const { return keys_.Prefix("eager_host"); }
  std::string HostKey(const remoting::ProcessId& process) const {
    return keys_.Key("eager_host", ToHex(process));
  }
  std::string PartsPrefix(const std::string& host_key) const {
    return keys_.Key("eager", host_key.substr(host_key.rfind('.') + 1));
  }

  // Returns a callback for any thread that runs `handler` on the executor, while this object lives.
  template <typename Handler>
  auto Posted(Handler handler) const {
    return [&executor = executor_, alive = std::weak_ptr<const int>(alive_),
            handler = std::move(handler)](auto result) {
      executor.Post([alive, handler, result = std::move(result)]() mutable {
        if (!alive.expired()) handler(std::move(result));
      });
    };
  }

  void After(Duration delay, std::function<void()> closure) const {
    executor_.PostAfter(delay,
                        [alive = std::weak_ptr<const int>(alive_), run = std::move(closure)] {
                          if (!alive.expired()) run();
                        });
  }

 private:
  ControlPlane& plane_;
  const KeySpace keys_;
  Executor& executor_;
  const std::shared_ptr<const int> alive_ = std::make_shared<const int>(0);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_EAGER_RECORDS_H_
