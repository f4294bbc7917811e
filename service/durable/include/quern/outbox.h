// A grain that saves its State and then sends a message can crash between the two. A StateWithOutbox
// does both in one step: it stores the outgoing messages in the same write as the value, and sends them
// until they are confirmed, also after a crash. This is the transactional outbox (docs/use/outbox.md).
//
//   struct Order : quern::Grain<OrderApi> {
//     quern::Status On(const Place& place, quern::Context& context) {
//       return order.Update([&](OrderData& data) {  // the item and the message, or neither
//         data.item = place.item;
//         order.Send(context.Grain<WarehouseApi>("main"), Placed{key(), place.item});
//       });
//     }
//     quern::StateWithOutbox<OrderData, Placed> order{this};
//   };
//
// `Messages` are the types that it sends. A receiver is a consumer of reliable delivery: it lists
// Confirmation(Batch<M>) in its Api, and keeps Marks (quern/delivery/marks.h). It gets the
// messages of one type from one grain in order. The sender needs nothing in its Api, but some node has
// to host schedules (quern/schedules.h), which wake the grain after a crash.
//
// A grain that gets an outbox reads its earlier records, but a program without the outbox refuses the later
// ones. Outside a System, Save() and Clear() succeed and drop the messages. Owner only.

#ifndef QUERN_OUTBOX_H_
#define QUERN_OUTBOX_H_

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "quern/delivery/batch.h"
#include "quern/delivery/marks.h"
#include "quern/outbox/outbox_state.h"
#include "quern/outbox/outbox_stats.h"
#include "quern/runtime/state.h"
#include "quern/schedules.h"

namespace quern {

// The outbox of a grain, as a member beside its State or Journal. A grain has at most one.
//
// Each save writes the new messages, and does not wait for the receivers. An Update() that fails drops the
// messages that it has added. A handler that fails between Send() and a save ends the activation, which drops
// all that is unsaved. After Clear() the record stays until its last message is confirmed. Even
// SaveSoon() suspends while the outbox is full, and when a wake-up entry is stored. A save has these further
// codes, after which nothing is saved or sent, and the activation ends:
//   RESOURCE_EXHAUSTED   The outbox was full for kOutboxRoomTimeout; the message says why.
//   INVALID_ARGUMENT     A receiver is neither a grain nor a named actor, a message is larger than
//                        kDurableMessageBytesMax, or these messages would not fit an empty outbox.
//   UNAVAILABLE          The wake-up entry could not be stored.
//   FAILED_PRECONDITION  No node hosts schedules.
template <typename... Messages>
class Outbox {
  static_assert(sizeof...(Messages) > 0, "list the types of the messages");
  static_assert((channel::CanTravel<Messages> && ...),
                "a message of an outbox needs a quern::Codec and a name");

 public:
  // `grain` is the grain of which this is a member.
  explicit Outbox(GrainBase* grain) : state_(grain, {outbox::TypeOf<Messages>()...}) {}

  // Adds a message to the next Save() or Clear(), which also reports what is wrong with it. Nothing is
  // sent before that write has succeeded. `receiver` is a grain or a named actor. Never suspends.
  template <typename Api, typename M>
  void Send(const Ref<Api>& receiver, const M& message) {
    static_assert((std::same_as<M, Messages> || ...),
                  "this type is not among the messages of this Outbox or StateWithOutbox");
    static_assert(Covers<Api, outbox::BatchApi<M>>,
                  "the Api of the receiver must list quern::Confirmation(quern::Batch<Message>)");
    std::string bytes;
    const Status encoded = internal::EncodeToStore(message, &bytes);
    state_.Stage(receiver.cell().get(), channel::WireTypeName<M>::Get(), std::move(bytes),
                 internal::SignOf<M>(), encoded);
  }

  // Gives up the saved messages for a receiver that will never confirm them, and returns their number.
  // Some may have been applied. They are sent again if the activation ends before its next write.
  // Never suspends.
  size_t Discard(const GrainId& receiver) { return state_.Discard(receiver); }

  // Parks each message that its receiver has refused for `time` during this activation, or refuses
  // while a save waits for room. Later ones then overtake it (docs/operate/parked.md); without this call
  // or a durable store they wait. Call it in the grain's constructor. Never suspends.
  void ParkAfter(Duration time) { state_.ParkAfter(time); }

  OutboxStats stats() const { return state_.stats(); }

 private:
  outbox::OutboxState state_;
};

// A State<T> and an Outbox in one member. It stores the same as the two.
template <typename T, typename... Messages>
class StateWithOutbox final : public State<T>, public Outbox<Messages...> {
  static_assert(sizeof...(Messages) > 0, "list the types of the messages behind that of the value");

 public:
  using Migration = typename State<T>::Migration;

  // Takes the arguments of State<T>.
  explicit StateWithOutbox(GrainBase* grain, uint32_t schema_version = 1,
                           Migration migrate = nullptr)
      : State<T>(grain, schema_version, migrate), Outbox<Messages...>(grain) {}
};

}  // namespace quern

#endif  // QUERN_OUTBOX_H_
