// A Forwarder is the part of a datacenter's shard that passes schedules on to the home of their receiver: each
// request, and the schedules that the shard still holds itself. For a global grain they go to the shard of that
// home, and for a grain that is fixed in another datacenter to the relay there. A request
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
#include "schedule/shard_relay.h"

namespace quern::support {
class FixedHomes;
}

namespace quern::schedule {

class Forwarder {
 public:
  using Then = absl::AnyInvocable<void(const StatusOr<Ref<ForwardedApi>>& holder)>;

  // `table` is that of the shard, and must outlive this object.
  Forwarder(internal::OwnActivation shard, std::shared_ptr<internal::ScheduleHomes> homes,
            ScheduleTable& table);
  ~Forwarder() { steps_->Close(); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  const internal::ScheduleHomes& homes() const { return *homes_; }

  // Returns false if the schedules of the receiver are known to stay in this shard.
  bool MayBeElsewhere(const GrainId& receiver) const;

  // Returns the shard of a home that has the same number.
  Ref<ForwardedApi> ShardOf(const std::string& home) const;

  // Calls `then` in a later Advance(): with the grain that leads to all schedules of the receiver, or with an
  // empty Ref if they stay in this shard. `may_claim` is that of ScheduleHomes::Find().
  void FindHome(const GrainId& receiver, bool may_claim, Then then);

  // Asks such a grain, and passes its answer on.
  template <typename Request, typename Reply>
  void Forward(const Ref<ForwardedApi>& holder, Request request, Deferred<Reply> reply) {
    const internal::HarmlessCalls harmless;
    ++*forwarded_;
    AskThen(holder, std::move(request), kForwardTimeout,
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
    return jobs_.contains(receiver) || ShouldMove(receiver);
  }

  // Returns true while a request has no answer.
  bool has_requests() const;

 private:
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
    bool is_fixed = false;  // the home is a datacenter, whose own shard takes the schedules
  };

  bool ShouldMove(const GrainId& receiver) const;
  StatusOr<std::string> FixedHomeOf(const GrainId& receiver) const;
  std::string PossibleGlobalHomeOf(const GrainId& receiver) const;
  StatusOr<Ref<ForwardedApi>> HolderOf(const Step& step) const;
  void Search(const GrainId& receiver, bool may_claim);
  void SearchFixed(const GrainId& receiver);
  void Take(Step step);
  void HandOver(const Step& step, Page page);

  const internal::OwnActivation shard_;
  const std::shared_ptr<internal::ScheduleHomes> homes_;
  const support::FixedHomes* const fixed_homes_;  // null if this shard serves all datacenters
  ScheduleTable& table_;
  const std::shared_ptr<AnswerBox<Step>> steps_;
  // Counts the requests under way. Their callbacks may outlive the activation.
  const std::shared_ptr<std::atomic<size_t>> forwarded_ = std::make_shared<std::atomic<size_t>>(0);
  std::map<GrainId, Job> jobs_;
  std::optional<GrainId> swept_to_;  // while a sweep is under way
  Time sweep_at_ = Time::min();
  bool homes_had_begun_ = false;  // their beginning causes a sweep at once
  bool warned_ = false;           // in this sweep
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_FORWARDER_H_
