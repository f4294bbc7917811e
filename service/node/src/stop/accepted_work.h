// AcceptedWork finishes what a stopping node has accepted, and counts what the stop drops. ClusterNode and
// TestCluster both use it, in this order:
//
//   Finish()       the node is still an active member, so its grains can call any other
//   HoldLeave()    the leave begins, and ends the grains
//   StopActors()   once MayStopActors(); the node is still in the view
//   EndLeave()     the leave has ended, or was given up
//   Report()       the System has stopped
//
// One thread uses it at a time, and its methods block that thread.

#ifndef QUERN_NODE_SRC_STOP_ACCEPTED_WORK_H_
#define QUERN_NODE_SRC_STOP_ACCEPTED_WORK_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quern/cluster/internal/departure.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/work_round.h"
#include "quern/runtime/system.h"
#include "stop/topic_backlog.h"

namespace quern::internal {

class AcceptedWork {
 public:
  struct Options {
    const Clock& clock;                   // of the node
    std::function<void(Duration)> pause;  // lets that time pass
    Duration handler_timeout;             // ClusterNodeOptions::stop_handler_timeout
    // Returns true if the leave must begin soon. The work then continues in it. May be null.
    std::function<bool()> must_leave = nullptr;
  };

  // `system` must outlive this object.
  AcceptedWork(System& system, Options options);

  // Waits for feeds, mailboxes, producers, pools, channels and outboxes while they make progress, for
  // `budget` at most.
  void Finish(Duration budget);

  void HoldLeave() { departure_.Hold(); }
  bool MayStopActors() const { return departure_.held_until().has_value(); }
  // Stops the actors, waits for the work before and after that, and lets the leave continue. Only in the
  // last hook of kBeforeStop.
  void StopActors();
  void EndLeave();

  // Returns `stopped`, with the saves in OnDeactivate that have failed, and with:
  //   DEADLINE_EXCEEDED  Accepted messages were dropped since Finish(); the text counts them.
  Status Report(Status stopped);

 private:
  using Place = UnfinishedWork::Place;
  using Counts = std::map<Place, uint64_t>;

  // Returns the queues that are worth waiting for now.
  std::vector<UnfinishedWork> Look();
  void Pause() const;
  bool IsOver(Time deadline) const;
  void Settle(Time deadline);
  void AwaitRound(WorkRound round, Time deadline);
  bool CancelBlockers(const WorkRound& round);
  void AwaitOutboxes(Time deadline);
  void AwaitMoves(Time deadline) const;
  void AwaitExports(Time deadline) const;
  // Notes the messages that wait in `place` now as those that the stop will drop there.
  void NoteLeft(Place place);
  std::vector<UnfinishedWork> LeftInTopics() const;
  Status Dropped();

  System& system_;
  const Options options_;
  cluster::internal::Departure& departure_;
  std::optional<Time> began_;
  Duration rounds_within_{};
  Duration look_took_{};
  Duration longest_step_{};                   // between two advances of a round
  std::map<WorkRound::Key, size_t> stalled_;  // ignored while no more than this is open
  std::set<GrainId> cancelled_;               // once each
  std::set<GrainId> given_up_;                // they have stalled again
  Counts dropped_before_;
  Counts left_;
  std::optional<Status> dropped_;
  TopicBacklog topics_;
  std::vector<UnfinishedWork> left_in_topics_;
  uint64_t dropped_in_moves_before_ = 0;
  std::atomic<uint64_t> interrupted_{0};
  StatusOr<EventSubscription> interruptions_;
  std::atomic<uint64_t> abandoned_{0};
  StatusOr<EventSubscription> abandonments_;
  std::atomic<uint64_t> late_{0};
  StatusOr<EventSubscription> late_tells_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STOP_ACCEPTED_WORK_H_
