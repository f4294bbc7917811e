// The EagerRestorer of the coordinator activates the eager grains of processes that are gone, and then
// deletes their lists. Activating a grain twice does no harm, so the next coordinator simply starts
// again. A grain whose activation fails stays in its list, and is tried again.
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_RELOCATION_EAGER_RESTORER_H_
#define QUERN_CLUSTER_SRC_RELOCATION_EAGER_RESTORER_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/view.h"
#include "relocation/eager_records.h"

namespace quern::cluster {

class EagerRestorer {
 public:
  struct Port {
    // Activates a grain on any member. `done` runs on the executor, never within the call.
    std::function<void(const GrainId& id, std::function<void(const Status&)> done)> activate;
    std::function<void(const GrainId& id, const Status& result)> report;
    // Returns false while the lists may be the business of another datacenter. Empty: they never are.
    std::function<bool()> may_restore{};
  };

  EagerRestorer(EagerRecords records, const remoting::ProcessId& self, Port port)
      : records_(std::move(records)), self_(self), port_(std::move(port)) {}

  void OnView(ViewPtr view);

  // Look for lists to restore: now, and in ten seconds. Only after the first view.
  void Search();
  void SearchLater();

  // Returns true if the failure of an activation means that the grain has no host at present.
  static bool MayPass(const Status& failure);

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;

  bool IsResponsible() const;
  void OnHosts(const std::vector<Record>& hosts);
  void OnParts(const JobPtr& job, std::vector<Record> parts);
  void Continue(const JobPtr& job);
  void CleanUp(const JobPtr& job);
  void End(const JobPtr& job);

  const EagerRecords records_;
  const remoting::ProcessId self_;
  const Port port_;
  ViewPtr view_;
  std::map<std::string, JobPtr> jobs_;  // by the key of the host
  bool search_is_due_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_EAGER_RESTORER_H_
