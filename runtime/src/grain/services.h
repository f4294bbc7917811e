// The part of a system that grains and their proxies use besides its NetworkServices: the hosted
// kinds and the grain host.

#ifndef QUERN_RUNTIME_SRC_GRAIN_SERVICES_H_
#define QUERN_RUNTIME_SRC_GRAIN_SERVICES_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "grain/grain_kinds.h"
#include "metrics/store_counts.h"
#include "network/services.h"

namespace quern::internal {

class GrainHost;
class StoreUpgrade;

class GrainServices : public NetworkServices {
 public:
  GrainKinds& grain_kinds() { return grain_kinds_; }
  const GrainKinds& grain_kinds() const { return grain_kinds_; }
  StoreCounts& store_counts() const { return store_counts_; }
  GrainHost& grain_host() const { return *grain_host_; }
  StoreUpgrade& store_upgrade() const { return *store_upgrade_; }

  // The nodes that are certain to know derived idempotency keys.
  enum class KeyReach : uint8_t { kProcess, kCluster, kEverywhere };
  std::atomic<KeyReach>& key_reach() { return key_reach_; }

 protected:
  using NetworkServices::NetworkServices;
  ~GrainServices();

  // Called once, after StartSchedulers().
  void StartGrainHost();

 private:
  GrainKinds grain_kinds_;
  std::atomic<KeyReach> key_reach_ = KeyReach::kProcess;
  mutable StoreCounts store_counts_;
  std::unique_ptr<GrainHost> grain_host_;
  std::shared_ptr<StoreUpgrade> store_upgrade_;  // shared with its callbacks
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_SERVICES_H_
