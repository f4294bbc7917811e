// The part of WorkPool<Job, Result> that does not depend on its types. Its methods have the contracts
// of that class. Thread-safe.

#ifndef QUERN_DELIVERY_INTERNAL_WORK_POOL_CORE_H_
#define QUERN_DELIVERY_INTERNAL_WORK_POOL_CORE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/delivery/work_pool_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

namespace delivery {

// These two structs are formats on the wire: add fields only at their end.
struct JoinRequest {
  static constexpr std::string_view kQuernName = "quern.WorkPool.Join";
  std::string worker;                 // an encoded Ref
  std::vector<std::string> messages;  // the names of those in its Api
  int32_t slots = 1;
  std::string keeper = {};  // an encoded Ref to the actor that would repeat this request
};
struct LeaveRequest {
  static constexpr std::string_view kQuernName = "quern.WorkPool.Leave";
  std::string worker;
};

}  // namespace delivery

// The Api of every WorkPool, for JoinWorkPool() and LeaveWorkPool().
struct WorkPoolApi : Protocol<void(delivery::JoinRequest), void(delivery::LeaveRequest)> {
  static constexpr std::string_view kKind = "quern.work-pool";
};

namespace delivery {

using AnyWorker = Ref<Protocol<>>;

// Implement JoinWorkPool() and LeaveWorkPool(). `api` is that of the worker, and is static.
Status JoinPool(const Ref<WorkPoolApi>& pool, const AnyWorker& worker,
                const quern::internal::WireTable& api, int slots);
Status LeavePool(const Ref<WorkPoolApi>& pool, const AnyWorker& worker,
                 const quern::internal::WireTable& api);

// A job, and the result of its last try.
class AnyJob {
 public:
  virtual ~AnyJob() = default;

  // Asks the worker, keeps the result, and calls `done` with its status. `done` keeps this object
  // alive.
  virtual PendingAsk Start(const AnyWorker& worker, Duration timeout,
                           std::function<void(Status)> done) = 0;
  // Passes the job to the program: with its result if `status` is OK, else with that error.
  virtual void Finish(const Status& status) = 0;
  // Appends the bytes for JobType::decode_job.
  virtual Status Encode(std::string* bytes) const = 0;
};

struct JobType {
  std::string name;  // empty if jobs cannot travel
  Status (*decode_worker)(std::string_view bytes, AnyWorker* worker) = nullptr;
  // Null if jobs cannot be parked.
  StatusOr<std::shared_ptr<AnyJob>> (*decode_job)(std::string_view bytes) = nullptr;
  ::quern::internal::Sign sign = {};
};

class WorkPoolCore {
 public:
  static StatusOr<std::unique_ptr<WorkPoolCore>> Open(System& system, WorkPoolOptions options,
                                                      JobType type);
  virtual ~WorkPoolCore() = default;

  virtual Status Submit(std::shared_ptr<AnyJob> job, Duration timeout) = 0;
  virtual Status Flush(Duration timeout) = 0;
  virtual Status AddWorker(AnyWorker worker, int slots) = 0;
  virtual Status RemoveWorker(AnyWorker worker) = 0;
  virtual Ref<WorkPoolApi> ref() const = 0;
  virtual WorkPoolStats stats() const = 0;
};

}  // namespace delivery
}  // namespace quern

#endif  // QUERN_DELIVERY_INTERNAL_WORK_POOL_CORE_H_
