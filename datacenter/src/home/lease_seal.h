// Replaces the leases of former eras by the first ones of the present era, so that a keeper which has
// noticed nothing cannot renew. Each home stays with its last known holder. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_LEASE_SEAL_H_
#define QUERN_DATACENTER_SRC_HOME_LEASE_SEAL_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "home/home_context.h"
#include "home/home_memory.h"
#include "quern/cluster/internal/typed_records.h"

namespace quern::datacenter {

class LeaseSeal {
 public:
  enum class Outcome : uint8_t {
    kComplete,  // each home that is listed or remembered already had a record of the era
    kAgain,     // it has tried to write, or the control plane has not answered
  };
  using Done = std::function<void(Outcome)>;

  LeaseSeal(HomeContext& context, HomeMemory& memory) : context_(context), memory_(memory) {}

  // Makes one pass over the records, and notes them in the memory. In an open era it only creates missing
  // ones, for homes that the keeper which opened the era did not know.
  void Run(const Era& era, Done done);

 private:
  using Records = cluster::internal::TypedRecords<v1::HomeLease>;

  void OnListed(const Era& era, const std::vector<cluster::Record>& listed, const Done& done);
  v1::HomeLease FirstRecord(const Era& era, v1::HomeLease known) const;

  HomeContext& context_;
  HomeMemory& memory_;
  Records records_{context_.global, context_.executor, context_.lease.renew_every};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_LEASE_SEAL_H_
