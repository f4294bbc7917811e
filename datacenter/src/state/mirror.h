// Saves the working copies of mirrored grains in the own store, and queues their copies. Executor only.

#ifndef QUERN_DATACENTER_SRC_STATE_MIRROR_H_
#define QUERN_DATACENTER_SRC_STATE_MIRROR_H_

#include <functional>
#include <vector>

#include "state/home_record.h"
#include "state/mirror_queue.h"
#include "state/state_context.h"

namespace quern::datacenter {

class Mirror {
 public:
  using Done = std::function<void(const Status&)>;

  explicit Mirror(StateContext& context) : context_(context) {}

  // Saves a state or a cleared record. The copy is queued before `done` is called.
  void Save(const StateClaim& claim, HomeRecord record, Time deadline,
            std::function<void(StatusOr<StateClaim>)> done);

  // Calls `done` when the queue is not full.
  //   UNAVAILABLE  It was full until shortly before the deadline.
  void AwaitRoom(const GrainId& id, Time deadline, Done done);

  // Makes sure that the own store has the record of kMirrorKind, without which a reconciliation does not
  // look for working copies.
  void Announce(Done done);

  MirrorQueue& queue() { return queue_; }
  const MirrorQueue& queue() const { return queue_; }

 private:
  Status CheckSize(const GrainId& id, const HomeRecord& record) const;
  void WriteAnnouncement(Time deadline);
  void OnAnnounced(const Status& status, Time deadline);

  StateContext& context_;
  MirrorQueue queue_{context_};
  bool announced_ = false;
  std::vector<Done> announcing_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_MIRROR_H_
