// One pass over the working copies in the own store, which queues those that were saved under a term.
// It needs no knowledge of their kinds. A grain whose copy is up to date costs one read in the global
// control plane, and no write. Executor only.
//
// A listing is only a hint. If the own store answers from a replica that lags by more than the
// lease of a crashed node, a drain can miss that node's last saves.

#ifndef QUERN_DATACENTER_SRC_STATE_RECONCILIATION_H_
#define QUERN_DATACENTER_SRC_STATE_RECONCILIATION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "state/mirror_queue.h"
#include "state/state_context.h"

namespace quern::datacenter {

class Reconciliation : public std::enable_shared_from_this<Reconciliation> {
 public:
  Reconciliation(StateContext& context, MirrorQueue& queue, uint64_t term, HomeMirror::Done done)
      : context_(context), queue_(queue), term_(term), done_(std::move(done)) {}

  void Start();

 private:
  using States = std::vector<StoredState>;

  void List(std::string kind, std::function<void(const States&)> next);
  void OnShard(const States& states);
  void Advance();
  void End(const Status& status);

  StateContext& context_;
  MirrorQueue& queue_;
  const uint64_t term_;
  HomeMirror::Done done_;  // null after the end
  size_t next_shard_ = 0;
  bool listing_ = false;
  std::vector<MirrorQueue::Copy> listed_;  // not queued yet
  size_t queued_ = 0;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_RECONCILIATION_H_
