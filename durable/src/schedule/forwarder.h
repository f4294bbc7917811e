// A Forwarder is the part of a datacenter's shard that passes the schedules of global grains on to the
// shards of their homes: each request, and the schedules that the shard still holds itself. A request
// waits until those of its receiver have moved, so a cancellation cannot overtake them.
//
// Owner only: the turn of the shard. Only a `then` may suspend.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_FORWARDER_H_
#define QUERN_DURABLE_SRC_SCHEDULE_FORWARDER_H_

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/functional/any_invocable.h>

#include "quern/runtime/future.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "schedule/answer_box.h"
#include "schedule/schedule_table.h"

namespace quern::schedule {

class Forwarder {
 public:
  using Then = absl::AnyInvocable<void(const StatusOr<std::string>& home)>;

  // `table` is that of the shard, and must outlive this object.
  Forwarder(internal::OwnActivation shard, std::shared_ptr<internal::ScheduleHomes> homes,
            ScheduleTable& table);
  ~Forwarder() { steps_->Close(); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  const internal::ScheduleHomes& homes() const { return *homes_; }

  // Calls `then` in a later Advance(): with the home that has all schedules of the receiver, or with ""
  // if they stay in this shard. `may_claim` is that of ScheduleHomes::Find().
  void FindHome(const GrainId& receiver, bool may_claim, Then then);

  // Asks the shard of a home, and passes its answer on.
  template <typename Request, typename Reply>
  void Forward(const std::string& home, Request request, Deferred<Reply> reply) {
    const internal::HarmlessCalls harmless;
    ++*forwarded_;
    AskThen(ShardOf(home), std::move(request), kForwardTimeout,
            [forwarded = forwarded_, reply = std::move(reply)](auto answer) mutable {
              reply.Answer(std::move(answer));
              --*forwarded;
            });
  }

  // Takes the steps whose answers have arrived. All changes of the table must be stored.
  void Advance();

  // Continues the search for schedules that should move. Returns true if it can continue at once.
  bool Sweep(Time now);

  // Returns true if it may need the schedules of the receiver in the table.
  bool Concerns(const GrainId& receiver) const {
    return jobs_.contains(receiver) || homes_->MayFollow(receiver);
  }

  // Returns true while a request has no answer.
  bool has_requests() const;

 private:
  static constexpr Duration kForwardTimeout = std::chrono::seconds(30);

  // The work for one receiver. It waits for one Step at a time.
  struct Job {
    bool may_claim = false;
    std::vector<Then> waiting = {};
  };
  struct Step {
    GrainId receiver;
    StatusOr<std::string> home;
    bool claimed = true;                   // the search was allowed to claim a home
    std::vector<ScheduleId> adopted = {};  // the home has stored these
  };

  Ref<ShardApi> ShardOf(const std::string& home) const;
  void Search(const GrainId& receiver, bool may_claim);
  void Take(Step step);
  void HandOver(const Step& step, Page page);

  const internal::OwnActivation shard_;
  const std::shared_ptr<internal::ScheduleHomes> homes_;
  ScheduleTable& table_;
  const std::shared_ptr<AnswerBox<Step>> steps_;
  // Counts the requests under way. Their callbacks may outlive the activation.
  const std::shared_ptr<std::atomic<size_t>> forwarded_ = std::make_shared<std::atomic<size_t>>(0);
  std::map<GrainId, Job> jobs_;
  std::optional<GrainId> swept_to_;  // while a sweep is under way
  Time sweep_at_ = Time::min();
  bool warned_ = false;  // in this sweep
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_FORWARDER_H_
