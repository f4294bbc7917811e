// Reads one record of the global control plane twice per lease, and more often after a failure, to keep a
// GlobalPlaneHealth up to date. No lease and no verdict depends on the result. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_GLOBAL_PLANE_CHECK_H_
#define QUERN_DATACENTER_SRC_HOME_GLOBAL_PLANE_CHECK_H_

#include <memory>
#include <optional>

#include "home/home_context.h"
#include "quern/datacenter/global_plane_health.h"

namespace quern::datacenter {

class GlobalPlaneCheck {
 public:
  // Begins to read. Stop the context's executor before this object is destroyed.
  GlobalPlaneCheck(HomeContext& context, std::shared_ptr<GlobalPlaneHealth> health);

 private:
  using State = GlobalPlaneHealth::State;

  void ReadAfter(Duration pause);
  void OnRead(const Status& read);
  State Judge() const;

  HomeContext& context_;
  const std::shared_ptr<GlobalPlaneHealth> health_;
  std::optional<Time> failing_since_;  // the end of the first failed read since the last answer
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_GLOBAL_PLANE_CHECK_H_
