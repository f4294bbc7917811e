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
// Confirmation(Batch<M>) in its Api, and keeps Marks (quern/channel/delivery/marks.h). It gets the
// messages of one type from one grain in order. The sender needs nothing in its Api, but some node has
// to host schedules (quern/schedules.h), which wake the grain after a crash.
//
// It takes the place of the grain's State<T> (quern/runtime/state.h), and has its contract, except
// that it has no marks of its own. It reads the records of a State<T>, but a State<T> refuses those
// that it writes. Outside a System, Save() and Clear() succeed and drop the messages. Owner only.

#ifndef QUERN_OUTBOX_H_
#define QUERN_OUTBOX_H_

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "quern/channel/delivery/batch.h"
#include "quern/channel/delivery/marks.h"
#include "quern/channel/outbox/outbox_state.h"
#include "quern/channel/outbox/outbox_stats.h"
#include "quern/runtime/state.h"
#include "quern/schedules.h"

namespace quern {

template <typename T, typename... Messages>
class StateWithOutbox final : private outbox::OutboxState {
  static_assert(sizeof...(Messages) > 0, "list the types of the messages behind that of the value");
  static_assert((channel::CanTravel<Messages> && ...),
                "a message of an outbox needs a quern::Codec and a name");

 public:
  using Migration = typename State<T>::Migration;

  // Takes the arguments of State<T>.
  explicit StateWithOutbox(GrainBase* grain, uint32_t schema_version = 1,
                           Migration migrate = nullptr)
      : OutboxState(grain, schema_version, {outbox::TypeOf<Messages>()...}), migrate_(migrate) {
    internal::CheckStateType<T>();
  }

  T& operator*() { return value_; }
  const T& operator*() const { return value_; }
  T* operator->() { return &value_; }
  const T* operator->() const { return &value_; }

  // Adds a message to the next Save() or Clear(), which also reports what is wrong with it. Nothing is
  // sent before that write has succeeded. `receiver` is a grain or a named actor. Never suspends.
  template <typename Api, typename M>
  void Send(const Ref<Api>& receiver, const M& message) {
    static_assert((std::same_as<M, Messages> || ...),
                  "this type is not among the messages of this StateWithOutbox");
    static_assert(Covers<Api, outbox::BatchApi<M>>,
                  "the Api of the receiver must list quern::Confirmation(quern::Batch<Message>)");
    std::string bytes;
    const Status encoded = internal::EncodeToStore(message, &bytes);
    Stage(receiver.cell().get(), channel::WireTypeName<M>::Get(), std::move(bytes), encoded);
  }

  // Writes the value and the messages in one compare-and-set, and does not wait for the receivers.
  // Any failure ends the activation, as that of a State does. Suspends. Besides the codes of a State:
  //   RESOURCE_EXHAUSTED   The outbox was full for kOutboxRoomTimeout; the message says why.
  //   INVALID_ARGUMENT     A receiver is neither a grain nor a named actor, a message is larger than
  //                        kDurableMessageBytesMax, or these messages would not fit an empty outbox.
  //   UNAVAILABLE          The wake-up entry could not be stored.
  //   FAILED_PRECONDITION  No node hosts schedules.
  // After these, nothing is saved or sent.
  Status Save() { return Write(/*has_value=*/true); }

  // As for a State<T>. If `change` fails, the messages that it has added with Send() are dropped, too.
  template <typename F>
  auto Update(F&& change) {
    return RunUpdate(value_, change, [this] { return Save(); });
  }

  template <typename R>
  StatusOr<R> SaveThen(R reply) {
    if (Status saved = Save(); !saved.ok()) return saved;
    return reply;
  }

  // As for a State<T>. They suspend while the outbox is full, and when the wake-up entry is stored.
  Status SaveSoon() { return Write(/*has_value=*/true, /*waits=*/false); }
  template <typename F>
  auto UpdateSoon(F&& change) {
    return RunUpdate(value_, change, [this] { return SaveSoon(); });
  }
  template <typename R>
  StatusOr<R> ReplyWhenSaved(R reply) {
    if (Status begun = SaveSoon(); !begun.ok()) return begun;
    return reply;
  }
  using OutboxState::AwaitSaved;

  // Like Save(), but deletes the value as State::Clear() does. The record stays at least until its last
  // message is confirmed.
  Status Clear() { return Write(/*has_value=*/false); }

  // Gives up the saved messages for a receiver that will never confirm them, and returns their number.
  // Some may have been applied. They are sent again if the activation ends before its next write.
  // Never suspends.
  size_t Discard(const GrainId& receiver) { return DiscardFor(receiver); }

  // Parks each message that its receiver has refused for `time` during this activation, or refuses
  // while a save waits for room. Later ones then overtake it (docs/operate/parked.md); without this call
  // or a durable store they wait. Call it in the grain's constructor. Never suspends.
  void ParkAfter(Duration time) { SetParkAfter(time); }

  // As for a State<T>.
  bool exists() const { return has_stored_value(); }
  uint32_t stored_schema_version() const { return stored_value_version(); }

  OutboxStats stats() const { return Stats(); }

 private:
  Status EncodeOwnValue(std::string* out) override { return unknown_.Encode(value_, out); }
  Status DecodeOwnValue(uint32_t from, std::string_view bytes) override {
    if (Migrates(from)) return migrate_(from, bytes, &value_);
    if (from < value_version()) return Codec<T>::Decode(bytes, &value_);
    return unknown_.Decode(bytes, &value_);
  }
  bool ResetOwnValue() override {
    unknown_.Forget();
    return internal::ClearValue(value_);
  }
  const internal::Schema* SchemaOfStored(uint32_t from) const override {
    return Migrates(from) ? nullptr : internal::LayoutSchema<T>();
  }
  ValueView View() const override { return {internal::LayoutSchema<T>(), &value_}; }
  bool Migrates(uint32_t from) const { return migrate_ != nullptr && from < value_version(); }

  internal::UnknownFields unknown_;
  const Migration migrate_;
  T value_ = internal::EmptyState<T>();
};

}  // namespace quern

#endif  // QUERN_OUTBOX_H_
