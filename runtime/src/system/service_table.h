// The services of higher modules that live in one System (system_service.h). Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_SERVICE_TABLE_H_
#define QUERN_RUNTIME_SRC_SYSTEM_SERVICE_TABLE_H_

#include <memory>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/system_service.h"

namespace quern::internal {

class ServiceTable {
 public:
  // Returns the service of this type. If there is none, it calls `make`, without a lock.
  SystemService& Get(const void* type, absl::FunctionRef<SystemService*()> make);

  // Returns the services in the order of their creation. They are valid until Destroy().
  std::vector<SystemService*> All() const;

  // These go through the services from the latest to the first, which the others may depend on.
  void Stop();
  void Destroy();

 private:
  SystemService* Find(const void* type) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  mutable absl::Mutex mutex_;
  // A program has one entry per class of service.
  std::vector<std::pair<const void*, std::unique_ptr<SystemService>>> services_
      ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_SERVICE_TABLE_H_
