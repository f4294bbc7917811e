// A StoreTurn makes one activation wait for its turn at a busy StorePacer: before it activates, before a
// handler that calls the store, and before it ends for idleness. The activation holds no fiber during the
// wait, and its messages stay in its mailbox. Asks that cannot begin in time are refused.
//
// For the activation's turn, unless stated otherwise.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORE_TURN_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORE_TURN_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "cell/turn.h"
#include "grain/store_pacer.h"
#include "timer/cell_timer.h"

namespace quern::internal {

class Activation;

// The bits of GrainKind::store_users.
inline constexpr uint64_t kAnyStoreUser = uint64_t{1} << 63;
constexpr uint64_t StoreUserBit(size_t message) {
  return uint64_t{1} << (message < 63 ? message : message % 63);
}

class StoreTurn {
 public:
  enum class Verdict : uint8_t {
    kBegin,
    kWait,
    kGiveWay,  // no message is known to wait for the activation
  };

  // The activation gets `signal` when it should ask again.
  StoreTurn(Activation& activation, StorePacer& pacer, uint32_t signal)
      : activation_(activation), pacer_(pacer), signal_(signal) {}

  // Thread-safe.
  StorePacer& pacer() const { return pacer_; }
  // Returns true while the activation must take no message. Thread-safe.
  bool waits() const { return waits_.load(std::memory_order_relaxed); }
  // Ends that state, so that the activation asks again. Returns true if it has waited.
  bool Resume();

  Verdict BeforeActivation(Turn& turn);
  void OnActivated(Time now);
  // Returns true if the next two functions must be called.
  bool paces_messages() const { return paces_messages_; }
  // Returns false if the message must return to the mailbox. An ask may be refused instead, and is then
  // dropped like any that has its answer. `message` is the index of its handler, and `store_users` is that of the kind.
  [[gnu::always_inline]] bool MayHandle(Turn& turn, Envelope& envelope, size_t message,
                                        uint64_t store_users) {
    const Time fresh_until = std::exchange(fresh_until_, Time::min());
    return (store_users & StoreUserBit(message)) == 0 || MayUseStore(turn, envelope, fresh_until);
  }
  void OnTurnEnd();
  // Returns true if the activation may end for idleness now. Otherwise it serves, and gets `signal` in
  // its turn.
  bool MayEnd(bool is_idle, uint32_t signal);
  // Gives up the ticket and the place.
  void Cancel();

  // These let a MemoryGate wait in the same way. After ForgetAsks(), each new ask ends a wait.
  void ForgetAsks() { first_deadline_ = kNever; }
  void WaitUntil(Turn& turn, Time until);
  uint32_t signal() const { return signal_; }

  // Notes an ask that enters the mailbox. Thread-safe.
  void NoteAsk(Time deadline) {
    if (deadline < first_deadline_.load(std::memory_order_relaxed)) NoteEarlierAsk(deadline);
  }
  // Notes that the running hook or handler uses the store. For any fiber of the activation.
  void NoteUse() const;
  // Returns true if grains of its kind have used the store. Thread-safe.
  bool KindUsesStore() const;

  // Keeps a place for the next call, and returns the former one. Thread-safe.
  StorePacer::Place SwapPlace(StorePacer::Place place) {
    return place_.load(std::memory_order_relaxed) == place ? place : place_.exchange(place);
  }

 private:
  using Lane = StorePacer::Lane;

  bool MayUseStore(Turn& turn, Envelope& envelope, Time fresh_until);
  bool AwaitTurn(Turn& turn, Envelope& envelope, Lane lane, Time now);
  bool has_ticket() const { return ticket_.number != 0; }
  bool HasHeldSave() const;
  // Returns the time before which no turn is expected in the lane.
  Time ExpectedTurn(Lane lane, Time now);
  // Gets in line if necessary. Returns true if the turn has come.
  bool TakeTurn(Lane lane, uint32_t signal);

  // Returns the time after which an ask is refused.
  Time LatestStart(Time deadline) const;
  void RefuseAsk(Envelope& ask) const;
  // Refuses the asks in the mailbox that cannot wait until `turn_at`. Returns how many asks there have
  // their answer, or 0 if it had no reason to look.
  size_t RefuseLateAsks(Time turn_at);
  void LowerFirstDeadline(Time deadline);
  void NoteEarlierAsk(Time deadline);

  Activation& activation_;
  StorePacer& pacer_;
  StorePacer::Ticket ticket_;
  CellTimerPtr timer_;
  Time since_;                      // when the present wait began
  Time fresh_until_ = Time::min();  // its first message is a follow-up until then
  uint32_t turn_mark_ = 0;          // the messages before it may join a held save of the last turn
  const uint32_t signal_;
  bool paces_messages_ = false;
  bool has_turn_ = false;
  std::atomic<bool> waits_{false};
  std::atomic<bool> is_granted_{false};
  std::atomic<StorePacer::Place> place_{StorePacer::Place::kNone};
  // No ask in the mailbox has an earlier one. An ask that a race hides is only refused later.
  std::atomic<Time> first_deadline_{kNever};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORE_TURN_H_
