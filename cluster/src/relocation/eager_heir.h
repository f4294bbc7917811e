// An EagerHeir prepares its node for the eager grains of a member that is gone. It copies that member's
// list into the node's own, as reservations. So the grains that arrive are listed already, and the
// restoration costs a few writes instead of one per group of grains.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_RELOCATION_EAGER_HEIR_H_
#define QUERN_CLUSTER_SRC_RELOCATION_EAGER_HEIR_H_

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "quern/cluster/view.h"
#include "relocation/eager_lists.h"

namespace quern::cluster {

class EagerHeir {
 public:
  // `records` are those of term 0.
  EagerHeir(EagerRecords records, const remoting::ProcessId& self, EagerLists& lists)
      : records_(std::move(records)), self_(self), lists_(lists) {}

  void OnView(const View& before, const View& view);

  // Calls `then` now, or when the lists that are being read have been copied.
  void WhenReady(std::function<void()> then);

 private:
  void Reserve(const std::vector<Record>& parts, const std::vector<std::string>& kinds);

  const EagerRecords records_;
  const remoting::ProcessId self_;
  EagerLists& lists_;
  size_t reading_ = 0;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_EAGER_HEIR_H_
