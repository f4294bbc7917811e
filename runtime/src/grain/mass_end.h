// A MassEnd asks many activations to end, each in its turn at its StorePacer, because a grain may save in
// OnDeactivate. They serve until then. Its destructor withdraws the turns that are left. One thread
// uses it at a time.

#ifndef QUERN_RUNTIME_SRC_GRAIN_MASS_END_H_
#define QUERN_RUNTIME_SRC_GRAIN_MASS_END_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "grain/activation.h"

namespace quern::internal {

// The part of the MassEnds of a system that other threads see.
struct MassEndState {
  std::atomic<size_t> waiting{0};    // activations whose turn has not come
  std::atomic<bool> cancels{false};  // in its turn, each also has its waits cancelled
};

class MassEnd {
 public:
  // `state` lives as long as the activations. It may be null.
  MassEnd(std::vector<CellPtr<Activation>> activations, Status why, Deactivation::Cause cause,
          MassEndState* state);
  ~MassEnd();
  MassEnd(const MassEnd&) = delete;
  MassEnd& operator=(const MassEnd&) = delete;

  // Returns how many activations are still to be asked.
  size_t left() const;

 private:
  struct Order;

  const std::shared_ptr<Order> order_;  // shared with the grants
  std::vector<std::pair<CellPtr<Activation>, StorePacer::Ticket>> tickets_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_MASS_END_H_
