// A Forwarder is the part of a datacenter's shard that passes schedules on to the home of their receiver: each
// request, and the schedules that the shard still holds itself. For a global grain they go to the shard of that
// home, and for a grain that is fixed in another datacenter to the relay there. A request
// waits until those of its receiver have moved, so a cancellation cannot overtake them. If its Lookout finds some
// in another place, the request goes there first. The schedules of a receiver without a home stay in one datacenter.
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
#include "schedule/lookout.h"
#include "schedule/schedule_table.h"
#include "schedule/shard_relay.h"

namespace quern::support {
class FixedHomes;
}

namespace quern::schedule {

class Forwarder {
 public:
  using Then = absl::AnyInvocable<void(const StatusOr<Ref<ForwardedApi>>& holder)>;

  // Says how sure a request must be that no other place has schedules of its receiver.
  enum class Care : uint8_t {
    kNone,       // a wake-up entry may exist twice
    kReachable,  // datacenters of an older version are left out
    kAll,
  };

  // `table` is that of the shard, and must outlive this object.
  Forwarder(internal::OwnActivation shard, std::shared_ptr<internal::ScheduleHomes> homes,
            ScheduleTable& table);
  ~Forwarder() { steps_->Close(); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  const internal::ScheduleHomes& homes() const { return *homes_; }

  // Returns false if the schedules of the receiver are known to be in this shard, and to stay.
  bool MayBeElsewhere(const GrainId& receiver, Care care) const;
  // Returns true if some datacenter cannot be asked, because it runs an older version.
  bool SkipsOlderPeers() const;
  // Has to be called when the table gets a schedule of the receiver.
  void NoteAdded(const GrainId& receiver);
  // Returns true while the receiver's schedules are on their way to another place. Adopting some would lose them.
  bool HandsOver(const GrainId& receiver) const;

  // Returns the shard of a home that has the same number.
  Ref<ForwardedApi> ShardOf(const std::string& home) const;

  // Calls `then` in a later Advance(): with the grain that leads to all schedules of the receiver, or with an
  // empty Ref if they stay in this shard. `may_claim` is that of ScheduleHomes::Find().
  void FindHome(const GrainId& receiver, bool may_claim, Care care, Then then);

  // Answers a peer in a later Advance(). The pages of the receiver must be loaded.
  void Answer(const LookRequest& request, Deferred<Looked> reply);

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

  // Continues the search for schedules that should move, and the exchange of reports. Returns when it should
  // be called again, if that is before the shard's next regular call.
  Time Sweep(Time now);

  // Returns true if it may need the schedules of the receiver in the table.
  bool Concerns(const GrainId& receiver) const;
  // Makes a stray the example of its kind in the summary of a page.
  void ShowStrays(const Page& page, PageSummary& summary) const;

  // Returns true while a request has no answer.
  bool has_requests() const;

 private:
  struct Step {
    GrainId receiver;
    StatusOr<std::string> home;
    bool claimed = true;                   // the search was allowed to claim a home
    std::vector<ScheduleId> adopted = {};  // the home has stored these
    bool is_fixed = false;  // the home is a datacenter, whose own shard takes the schedules
    bool keeps = false;     // only the requests go there, and come back with its schedules
    std::optional<Lookout::Findings> findings = {};
  };
  // The work for one receiver. It waits for one Step, or for the Lookout.
  struct Job {
    bool may_claim = false;
    bool looks = false;         // it needs findings
    bool is_open = false;       // it has asked all peers, and may store schedules here
    bool is_overtaken = false;  // a peer may have stored some since it was asked
    bool hands_over = false;
    std::optional<Step> looking = {};
    std::vector<std::pair<Care, Then>> waiting = {};
  };

  support::Belonging BelongingOf(const GrainId& receiver) const;
  bool IsStray(const GrainId& receiver) const;
  std::string HeirOf(const GrainId& receiver) const;
  bool ShouldMove(const GrainId& receiver) const;
  bool ShouldMerge(const GrainId& receiver) const;
  StatusOr<std::string> FixedHomeOf(const GrainId& receiver) const;
  StatusOr<Ref<ForwardedApi>> HolderOf(const Step& step, Care care) const;
  void Search(const GrainId& receiver, bool may_claim);
  void Take(Step step);
  void Look(Step step);
  void Follow(const GrainId& receiver, Lookout::Findings findings);
  void HandOver(Step step, Page page);
  void Finish(const Step& step);
  void AnswerPeers();
  bool BeginSweep(Time now);
  void Visit(const GrainId& receiver);
  void EndSweep(Time now);

  const internal::OwnActivation shard_;
  const std::shared_ptr<internal::ScheduleHomes> homes_;
  const support::FixedHomes* const fixed_homes_;  // null if this shard serves all datacenters
  const support::SchedulePeers* const peers_;     // likewise
  ScheduleTable& table_;
  std::optional<Lookout> lookout_;  // with `peers_`
  const std::shared_ptr<AnswerBox<Step>> steps_;
  // Counts the requests under way. Their callbacks may outlive the activation.
  const std::shared_ptr<std::atomic<size_t>> forwarded_ = std::make_shared<std::atomic<size_t>>(0);
  std::map<GrainId, Job> jobs_;
  std::vector<std::pair<LookRequest, Deferred<Looked>>> questions_;  // of peers
  std::optional<GrainId> swept_to_;                                  // while a sweep is under way
  Lookout::Kinds merging_;                                           // in this sweep
  Time sweep_at_ = Time::min();
  Time recount_at_ = kNever;      // after a move, so that the report says so soon
  bool homes_had_begun_ = false;  // their beginning causes a sweep at once
  bool had_heir_ = false;         // so does a drain
  bool warned_ = false;           // in this sweep
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_FORWARDER_H_
