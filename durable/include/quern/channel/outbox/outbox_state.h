// The part of StateWithOutbox that does not depend on its types. Its methods have the contracts of that
// class. Users never include this header. Owner only.

#ifndef QUERN_CHANNEL_OUTBOX_OUTBOX_STATE_H_
#define QUERN_CHANNEL_OUTBOX_OUTBOX_STATE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/channel/delivery/batch.h"
#include "quern/channel/delivery/limits.h"
#include "quern/channel/outbox/outbox_stats.h"
#include "quern/channel/schedule/limits.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/state.h"
#include "quern/runtime/system.h"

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
};

template <typename M>
MessageType TypeOf() {
  return {channel::WireTypeName<M>::Get(),
          [](System& system, const GrainId& to, delivery::Parcel parcel, MessageType::Done done) {
            return AskThen(system.Grain<BatchApi<M>>(to.key, to.kind), Batch<M>{std::move(parcel)},
                           kOutboxConfirmTimeout, std::move(done));
          }};
}

class OutboxState : public internal::WakeableState {
 protected:
  OutboxState(GrainBase* grain, uint32_t value_version, std::vector<MessageType> types);
  ~OutboxState() override;

  void Stage(const internal::Cell* receiver, std::string type, std::string bytes,
             const Status& encoded);
  Status Write(bool has_value, bool waits = true);
  size_t DiscardFor(const GrainId& receiver);
  void SetParkAfter(Duration time);
  OutboxStats Stats() const;

  uint32_t value_version() const { return value_version_; }
  bool has_stored_value() const;
  uint32_t stored_value_version() const;

  // Have the contracts of the like functions of StateBase, for the grain's value alone.
  virtual Status EncodeOwnValue(std::string* out) = 0;
  virtual Status DecodeOwnValue(uint32_t from, std::string_view bytes) = 0;
  virtual bool ResetOwnValue() = 0;

 private:
  struct Parts;

  // These concern the whole record.
  Status EncodeValue(std::string* out) const final;
  Status DecodeValue(uint32_t from, std::string_view bytes) final;
  bool ResetValue() final { return false; }
  StatusOr<bool> AddLayout() final;
  void BeginUndo() final;
  void Undo() final;

  StatusOr<bool> OnWake(const internal::WakeState& wake) final;

  Status WriteRecord(bool waits = true);

  const uint32_t value_version_;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace quern::outbox

#endif  // QUERN_CHANNEL_OUTBOX_OUTBOX_STATE_H_
