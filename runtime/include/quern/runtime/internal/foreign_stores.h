// The facts that a node has about the stores of other datacenters, which its queries do not read.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_FOREIGN_STORES_H_
#define QUERN_RUNTIME_INTERNAL_FOREIGN_STORES_H_

#include <atomic>
#include <map>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/placement.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

class ForeignStores final : public SystemService {
 public:
  struct Facts {
    std::string datacenter = {};       // another one; empty if there is none
    bool shares_global_store = false;  // all datacenters keep their global grains in one store
    bool claims_homes = false;         // as HomeOptions::claims
    std::map<std::string, GrainScope> scopes = {};  // as announced, for kinds that are not hosted
  };

  explicit ForeignStores(System& /*system*/) {}
  void Stop() override {}

  // Says that the program has a home rule, which may tie any grain to a datacenter.
  void NoteHomeRule() { has_home_rule_ = true; }
  bool has_home_rule() const { return has_home_rule_; }

  void Set(Facts facts) {
    const absl::MutexLock lock(&mutex_);
    facts_ = std::move(facts);
  }
  Facts Get() const {
    const absl::MutexLock lock(&mutex_);
    return facts_;
  }

 private:
  std::atomic<bool> has_home_rule_{false};
  mutable absl::Mutex mutex_;
  Facts facts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_FOREIGN_STORES_H_
