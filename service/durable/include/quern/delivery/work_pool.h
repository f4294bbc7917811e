// A router pushes messages, also to a routee that is busy or about to die. A WorkPool keeps each job
// until a worker is free, and gives it to another one if that worker fails. A worker is any actor or
// grain whose Api lists Result(Job), here or on another node.
//
//   const auto report = [&](const Count& job, const quern::StatusOr<int>& primes) {
//     results[job.below] = primes;
//   };
//   auto pool = quern::WorkPool<Count, int>::Open(system, {.name = "primes"}, report).value();
//   quern::Status added = pool.AddWorker(system.Spawn<Sieve>("first").value());
//
// Each job runs at least once or is given up, and is reported once. A job whose result was lost runs
// again. Jobs begin in the order of their submission. They are in memory, and end with the pool, unless
// they keep failing and are parked (work_pool_options.h).
//
// Thread-safe, for handlers and plain threads. Calls that wait suspend a handler and block a plain
// thread. The handle is movable, and may outlive its System. Its destructor drops the jobs that
// have not ended, and logs their number.

#ifndef QUERN_DELIVERY_WORK_POOL_H_
#define QUERN_DELIVERY_WORK_POOL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/channel/internal/value_type.h"
#include "quern/delivery/internal/work_pool_core.h"
#include "quern/delivery/work_pool_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/result_of.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"

namespace quern {

template <typename Job, typename Result = void>
class WorkPool {
  static_assert(std::is_copy_constructible_v<Job>, "each try gets a copy of the job");

  struct TakesJobs : Protocol<Result(Job)> {
    static constexpr std::string_view kKind = "quern.worker";
  };
  static constexpr bool kCanPark =
      internal::kCanBeRemote<TakesJobs> && std::is_default_constructible_v<Job>;

 public:
  // A Ref to any actor or grain whose Api lists Result(Job).
  using Worker = Ref<TakesJobs>;
  // StatusOr<Result>, or Status if Result is void.
  using Outcome = internal::ReplySlot<Result>;
  // Gets each job once: with its result, with the error of its last try, or with CANCELLED if the
  // system stops. Calls run one at a time on a worker thread, and not after the destructor of the
  // pool. They must neither wait nor destroy the pool. An actor keeps Self() there, and tells it.
  // To submit a further job from this function, use a timeout of zero.
  using OnDone = std::function<void(Job job, Outcome outcome)>;

  // Opens a pool without workers. Never suspends.
  //   INVALID_ARGUMENT  An option is wrong.
  //   ALREADY_EXISTS    An actor has the name.
  //   UNAVAILABLE       The system is stopping.
  static StatusOr<WorkPool> Open(System& system, WorkPoolOptions options = {},
                                 OnDone on_done = nullptr) {
    if (options.tries == kTriesAutomatic && on_done != nullptr) options.tries = kJobTriesDefault;
    delivery::JobType type;
    if constexpr (internal::kCanBeRemote<TakesJobs>) {
      type.name = Codec<Job>::kName;
      type.decode_worker = [](std::string_view bytes, delivery::AnyWorker* any) {
        Worker worker;
        Status read = Codec<Worker>::Decode(bytes, &worker);
        *any = std::move(worker);
        return read;
      };
    }
    if constexpr (kCanPark) {
      type.sign = internal::SignOf<Job>();
      type.decode_job = [](std::string_view bytes) -> StatusOr<std::shared_ptr<delivery::AnyJob>> {
        Job job{};
        if (Status read = channel::DecodeStored(bytes, &job); !read.ok()) return read;
        return std::make_shared<TypedJob>(std::move(job), nullptr);
      };
    }
    auto core = delivery::WorkPoolCore::Open(system, std::move(options), std::move(type));
    if (!core.ok()) return core.status();
    return WorkPool(*std::move(core), std::move(on_done));
  }

  // Accepts a job, also while there is no worker. Waits while the pool is full; with a timeout of
  // zero it never waits. After an error the job is not accepted.
  //   RESOURCE_EXHAUSTED   The pool was full until the timeout.
  //   FAILED_PRECONDITION  The pool has ended.
  //   CANCELLED            The calling actor is being stopped.
  Status Submit(Job job, Duration timeout = kAskTimeoutDefault) const {
    return core_->Submit(std::make_shared<TypedJob>(std::move(job), on_done_), timeout);
  }

  // Waits until all jobs that were accepted before the call have been reported.
  //   DEADLINE_EXCEEDED    Some have not ended. The pool continues.
  //   FAILED_PRECONDITION  A job was given up or parked since the last Flush(), or the pool has ended.
  //   CANCELLED            The calling actor is being stopped.
  Status Flush(Duration timeout) const { return core_->Flush(timeout); }

  // Adds a worker that holds up to `slots` jobs at a time, or changes its slots. An actor is removed
  // when it stops, and while its node is lost; a grain stays. Suspends for a moment.
  // Give several slots only to a worker that is reentrant or defers its replies. Otherwise its jobs
  // wait in its mailbox while their job_timeout runs.
  //   INVALID_ARGUMENT     The Ref is empty, or `slots` is not 1 to kWorkerSlotsMax.
  //   RESOURCE_EXHAUSTED   There are kPoolWorkersMax workers already.
  //   FAILED_PRECONDITION  The pool has ended.
  Status AddWorker(Worker worker, int slots = 1) const {
    return core_->AddWorker(std::move(worker), slots);
  }

  // Gives a worker no further jobs; it may finish those that it holds. OK as well if it is no worker
  // of this pool. Suspends for a moment.
  Status RemoveWorker(Worker worker) const { return core_->RemoveWorker(std::move(worker)); }

  // Returns the Ref with which workers join. It may be a field of a message.
  Ref<WorkPoolApi> ref() const { return core_->ref(); }

  WorkPoolStats stats() const { return core_->stats(); }

 private:
  class TypedJob final : public delivery::AnyJob {
   public:
    TypedJob(Job job, std::shared_ptr<const OnDone> on_done)
        : job_(std::move(job)), on_done_(std::move(on_done)) {}

    PendingAsk Start(const delivery::AnyWorker& worker, Duration timeout,
                     std::function<void(Status)> done) override {
      return AskThen(Worker::FromCell(worker.cell()), std::as_const(job_), timeout,
                     [this, done = std::move(done)](Outcome outcome) {
                       outcome_ = std::move(outcome);
                       done(internal::StatusOf(outcome_));
                     });
    }
    void Finish(const Status& status) override {
      if (on_done_ == nullptr || *on_done_ == nullptr) return;
      (*on_done_)(std::move(job_), status.ok() ? std::move(outcome_) : Outcome(status));
    }
    Status Encode([[maybe_unused]] std::string* bytes) const override {
      if constexpr (kCanPark) {
        return internal::EncodeToStore(job_, bytes);
      } else {
        return absl::InvalidArgumentError("the job cannot be stored");
      }
    }

   private:
    Job job_;
    const std::shared_ptr<const OnDone> on_done_;
    Outcome outcome_;
  };

  WorkPool(std::unique_ptr<delivery::WorkPoolCore> core, OnDone on_done)
      : on_done_(std::make_shared<const OnDone>(std::move(on_done))), core_(std::move(core)) {}

  std::shared_ptr<const OnDone> on_done_;  // shared with the jobs, which may outlive this handle
  std::unique_ptr<delivery::WorkPoolCore> core_;
};

// Makes `worker` a worker of a pool, which may be on another node. The calling System joins again after
// an eviction, and when a pool with that name is opened anew on that node, until the worker ends, leaves or
// is removed. Idempotent. Suspends. Fails as Ref::Ask() and
// WorkPool::AddWorker() do, and with:
//   INVALID_ARGUMENT  The Api of the worker does not list the jobs of the pool.
template <typename Api>
  requires internal::kCanBeRemote<Api>
Status JoinWorkPool(const Ref<WorkPoolApi>& pool, const Ref<Api>& worker, int slots = 1) {
  return delivery::JoinPool(pool, worker, internal::kWireTable<Api>, slots);
}

// Like WorkPool::RemoveWorker(), from any node. Suspends. Fails as Ref::Ask() does.
template <typename Api>
  requires internal::kCanBeRemote<Api>
Status LeaveWorkPool(const Ref<WorkPoolApi>& pool, const Ref<Api>& worker) {
  return delivery::LeavePool(pool, worker, internal::kWireTable<Api>);
}

}  // namespace quern

#endif  // QUERN_DELIVERY_WORK_POOL_H_
