// An OverloadGuard refuses asks that an overloaded cell could not answer in time. Without it, each
// ask would begin just before its deadline, and no answer would arrive.
//
// A cell has a guard only while a queue stands, so other cells never read the clock for it. The guard
// changes no order: it answers a refused ask with UNAVAILABLE, and the cell drops that ask in its turn.
//
// The backlog is the cost of the admitted messages, and the excess is that of the refused asks.
// Their sum is the wait in a mailbox without a guard. An ask that has arrived is
//   - admitted if it would be in time without a guard, or if one slow handler explains the delay
//     and nothing was refused recently;
//   - refused if it would be late behind the backlog;
//   - otherwise admitted up to a backlog of 30 to 85 % of the shortest recent timeout. That share
//     falls with the time that its caller has had (CallerShares), so floods leave room for others.
//
// A fixed target for the wait, as in CoDel, would refuse bursts whose callers are willing to wait.
// Refusing only late asks would keep the queue at the longest timeout, and callers with a shorter
// one would get nothing.
//
// For the turn that consumes the mailbox.

#ifndef QUERN_RUNTIME_SRC_CELL_OVERLOAD_GUARD_H_
#define QUERN_RUNTIME_SRC_CELL_OVERLOAD_GUARD_H_

#include <cstddef>
#include <random>
#include <vector>

#include "cell/caller_shares.h"
#include "cell/handler_costs.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class Mailbox;
class PolicyMailbox;
class Worker;

// Returns true for an ask with a deadline, unless an earlier handler has had effects, or it belongs to one of
// Quern's own protocols, which have their own flow control.
bool MayBeRefusedEarly(Envelope& message);

class OverloadGuard {
 public:
  // `policy` may be null. The messages have stood still for up to `stalled`.
  OverloadGuard(const Cell& cell, const Mailbox& queue, const PolicyMailbox* policy,
                Duration stalled)
      : cell_(&cell), queue_(&queue), policy_(policy), stall_(stalled), stall_max_(stalled) {}

  // Called before each message: `taken`, or if that is null, the first in the queue. Returns false if
  // the guard is no longer needed.
  bool BeforeNext(Worker& worker, Envelope* taken);

  // Decides about the asks that have arrived during the last handler of a cell. Only MoveTo() may follow.
  void BeforeClose(Worker& worker);
  // Continues with the cell that gets the waiting messages. The time between the two counts for the last message.
  void MoveTo(const Cell& cell, const Mailbox& queue, const PolicyMailbox* policy);

 private:
  // An ask that has just arrived, and that may be refused.
  struct Arrival {
    Envelope* ask;
    Duration cost;
    Duration left;   // until its deadline
    Duration ahead;  // the work in front of it
    CallerShares::Caller caller = {};
    double rank = 0;
  };

  bool is_overloaded() const { return now_ < overloaded_until_; }
  Duration CostOf(const Envelope& message) const { return costs_.Of(message.signature, now_); }
  // Returns by how much an ask must be late to show that the cell is overloaded.
  Duration Tolerance(Duration cost, Duration stall) const;

  void MeasureLast();
  void EndIdleTime();
  void BeforeHandler(Envelope& next, bool is_queued);
  void Leave(const Envelope& first);

  // Refuses the admitted asks that have become hopeless, and adds up the backlog anew.
  void Review();
  // Admits the messages behind `last_seen_`, or refuses them.
  void ReadArrivals();
  void ChooseAmong(std::vector<Arrival>& arrivals);
  // Returns the backlog up to which the ask of a lasting overload is admitted.
  Duration BacklogLimit(const Arrival& arrival);
  void NoteTimeout(Duration timeout);
  void Refuse(Envelope& ask, Duration cost);

  const Cell* cell_;
  const Mailbox* queue_;
  const PolicyMailbox* policy_;
  bool awaits_messages_ = false;  // of the former cell
  Time now_{};

  HandlerCosts costs_;
  const Signature* running_ = nullptr;  // of the message that has begun at `began_`
  Time began_{};
  size_t measured_ = 0;
  size_t quick_in_a_row_ = 0;
  Duration stall_;      // the longest message since the arrivals were read
  Duration stall_max_;  // the longest of all
  Time idle_since_ = kNever;

  const Envelope* last_seen_ = nullptr;  // in the queue; null if all messages there are new
  size_t seen_ = 0;                      // the messages up to it
  size_t seen_max_ = 0;
  Duration backlog_{};  // their work
  Duration excess_{};   // the work that would also wait if none had been refused
  Time reviewed_ = Time::min();

  Time overloaded_until_ = Time::min();
  Time last_refusal_{};
  int late_in_a_row_ = 0;
  size_t refusals_left_ = 0;  // before the next handler, for a policy mailbox
  // The shortest timeouts of the period that began at `period_`, and of the one before.
  Duration shortest_ = Duration::max();
  Duration shortest_before_ = Duration::max();
  Time period_{};
  CallerShares shares_;
  std::minstd_rand random_;
  Status refusal_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_OVERLOAD_GUARD_H_
