// The part of Outbox that does not depend on its types. Its methods have the contracts of that
// class. Users never include this header. Owner only.

#ifndef QUERN_OUTBOX_OUTBOX_STATE_H_
#define QUERN_OUTBOX_OUTBOX_STATE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/delivery/batch.h"
#include "quern/delivery/limits.h"
#include "quern/outbox/outbox_stats.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/state.h"
#include "quern/runtime/system.h"
#include "quern/schedule/limits.h"

namespace quern::outbox {

template <typename M>
struct BatchApi : Protocol<Confirmation(Batch<M>)> {
  static constexpr std::string_view kKind =
      "quern.outbox";  // never used: each receiver has its own
};

// Sends the batches of one type of message.
struct MessageType {
  using Done = std::function<void(StatusOr<Confirmation>)>;

  std::string name;
  PendingAsk (*ask)(System& system, const GrainId& receiver, delivery::Parcel parcel, Done done);
  internal::Sign sign = {};
};

template <typename M>
MessageType TypeOf() {
  return {channel::WireTypeName<M>::Get(),
          [](System& system, const GrainId& to, delivery::Parcel parcel, MessageType::Done done) {
            return AskThen(system.Grain<BatchApi<M>>(to.key, to.kind), Batch<M>{std::move(parcel)},
                           kOutboxConfirmTimeout, std::move(done));
          },
          internal::SignOf<M>()};
}

class OutboxPart;

class OutboxState {
 public:
  OutboxState(GrainBase* grain, std::vector<MessageType> types);
  ~OutboxState();

  void Stage(const internal::Cell* receiver, std::string type, std::string bytes,
             internal::Sign sign, const Status& encoded);
  size_t Discard(const GrainId& receiver);
  void ParkAfter(AnyDuration time);
  OutboxStats stats() const;

 private:
  std::unique_ptr<OutboxPart> part_;  // null outside a System
};

}  // namespace quern::outbox

#endif  // QUERN_OUTBOX_OUTBOX_STATE_H_
