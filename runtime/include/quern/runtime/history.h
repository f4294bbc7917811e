// A History adds events to the State or StateWithOutbox of a grain, as an audit trail. An event is stored in
// the same commit as the next save, or not at all (docs/use/history.md). For a state that is made of its
// events, see journal.h.
//
//   struct Wallet : quern::Grain<WalletApi> {  // hosted with {.keep_events = true}
//     quern::StatusOr<int64_t> On(const Deposit& m) {
//       history.Record(Deposited{m.cents});
//       return balance.SaveThen(balance->cents += m.cents);
//     }
//     quern::State<Balance> balance{this};
//     quern::History<Deposited, Withdrawn> history{this};
//   };
//
// The events of a grain have the numbers 1, 2, 3 and so on. The numbers continue after events were deleted,
// and after State::Clear(), which deletes none. An event needs a Codec with a name, as a message does.
//
// Owner only. Outside a System, as in a unit test, a save drops the events.

#ifndef QUERN_RUNTIME_HISTORY_H_
#define QUERN_RUNTIME_HISTORY_H_

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/history_store.h"
#include "quern/runtime/internal/event_log.h"

namespace quern {

// One encoded event. A larger one fails the save with INVALID_ARGUMENT.
inline constexpr size_t kEventBytesMax = 512 << 10;

// A stored event.
template <typename E>
struct Recorded {
  std::string key = {};  // of its grain
  uint64_t number = 0;
  WallTime time = {};  // of the call of Record()
  E event = {};
};

// The type of the only event, or a variant of several.
template <typename... Events>
using EventOf = std::conditional_t<sizeof...(Events) == 1,
                                   std::variant_alternative_t<0, std::variant<Events...>>,
                                   std::variant<Events...>>;

namespace internal {

// Decodes the event as the one of `Events` that has its name, and calls `use` with it.
template <typename... Events, typename F>
Status VisitEvent(const StoredEvent& stored, const F& use) {
  Status result;
  const auto decode = [&]<typename E>(std::type_identity<E>) {
    if (stored.type != std::string_view(Codec<E>::kName)) return false;
    E event{};
    result = Codec<E>::Decode(stored.data, &event);
    if (result.ok()) use(std::move(event));
    return true;
  };
  if (!(decode(std::type_identity<Events>()) || ...)) return UnknownEvent(stored);
  return result.ok() ? result : UnreadableEvent(stored, result);
}

template <typename E>
std::string_view NameOfEvent() {
  return Codec<E>::kName;
}

template <typename E>
inline constexpr HistoryEventType kHistoryEventType{&NameOfEvent<E>, LayoutSchema<E>(),
                                                    SignOf<E>()};

template <typename... Events>
inline constexpr std::array<HistoryEventType, sizeof...(Events)> kEventTypes = {
    kHistoryEventType<Events>...};

template <typename... Events>
struct EventTypesOf {
  // A projection needs these before any grain is constructed.
  static inline const bool kIsRegistered = RegisterHistory(kEventTypes<Events...>);

  static EventTypes Get() {
    static_cast<void>(&kIsRegistered);
    return kEventTypes<Events...>;
  }
};

}  // namespace internal

template <typename... Events>
class History {
  static_assert((HasCodec<Events> && ...), "an event needs a quern::Codec and a name");

 public:
  using Event = EventOf<Events...>;

  // `grain` is the grain of which this is a member. It must have a State or a StateWithOutbox.
  explicit History(GrainBase* grain) : log_(grain, internal::EventTypesOf<Events...>::Get()) {}

  // Adds an event to the next save, which also reports what is wrong with it. An Update() that fails
  // drops the events that it has recorded. Never suspends.
  template <typename E>
  void Record(const E& event) {
    static_assert((std::same_as<E, Events> || ...), "this type is not among the listed events");
    std::string bytes;
    const Status encoded = internal::EncodeToStore(event, &bytes);
    log_.Append(internal::kHistoryEventType<E>, std::move(bytes), encoded);
  }

  // Returns the number of the last event, saved or not; 0 if there has never been one.
  uint64_t last() const { return log_.last(); }

  // Returns the saved events of a range, in order, without the deleted ones. Suspends.
  //   UNAVAILABLE          The store does not answer.
  //   FAILED_PRECONDITION  An event has a type that is not listed, or the kind lacks keep_events.
  //   DATA_LOSS            An event does not decode, or the store has lost it.
  StatusOr<std::vector<Recorded<Event>>> Read(EventRange range = {}) const {
    std::vector<Recorded<Event>> events;
    Status read = log_.Read(range, [&](const StoredEvent& stored) {
      return internal::VisitEvent<Events...>(stored, [&](auto&& event) {
        events.push_back(
            {log_.key(), stored.number, stored.time, std::forward<decltype(event)>(event)});
      });
    });
    if (!read.ok()) return read;
    return events;
  }

  // Deletes the events up to this number with the next save. Projections that are behind still get
  // them. Never suspends.
  void DeleteUpTo(uint64_t number) { log_.DeleteUpTo(number); }

 private:
  internal::EventLog log_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_HISTORY_H_
