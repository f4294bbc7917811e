// A CopyEraser removes the content of the records that one datacenter keeps beside the present one of a
// global grain (docs/internals/stores.md). A value type: each step carries a copy of it. Executor only.

#ifndef QUERN_DATACENTER_SRC_STATE_COPY_ERASER_H_
#define QUERN_DATACENTER_SRC_STATE_COPY_ERASER_H_

#include <functional>
#include <utility>

#include "quern/cluster/internal/stored_grains.h"
#include "quern/runtime/internal/state_copies.h"
#include "state/mirror_queue.h"
#include "state/state_context.h"

namespace quern::datacenter {

class CopyEraser {
 public:
  using Request = quern::internal::StateCopies::Request;
  using Done = std::function<void(const Status&)>;

  CopyEraser(StateContext& context, MirrorQueue& queue, Request request,
             cluster::internal::StoredGrains::Stores stores)
      : context_(context),
        queue_(queue),
        request_(std::move(request)),
        stores_(std::move(stores)) {}

  // Calls `done` once, on any thread. A request without a term only writes the note of the erasure.
  void Start(bool is_mirrored, const Done& done) const;

 private:
  void WriteNote(const Done& done) const;
  void ClearWorkingCopy(const Done& done) const;
  void FindFormerRecord(const Done& done) const;
  void EmptyFormerRecord(const Epoch& epoch, const Done& done) const;

  StateStore& own() const { return *context_.options.own; }
  Duration Left() const { return request_.deadline - context_.Now(); }

  StateContext& context_;
  MirrorQueue& queue_;
  Request request_;
  cluster::internal::StoredGrains::Stores stores_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_COPY_ERASER_H_
