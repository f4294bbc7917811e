// A WindDown is a stop that Quern itself decides: a passivation, an eviction, the shrinking of a
// router, or the move of a named actor. The actor and its descendants refuse new mail and finish what
// they have accepted. Only then does the stop begin, as if by Stop().
//
// Accepted work may need further messages, so such a tree still admits:
//   anything, for an actor with work under way (open_work.h)
//   what the owner of a named actor has accepted, and what an actor sends to its descendants
//   what other members of the tree send, and anything for a removed routee's descendant with a stash, for kWindDownFamilyTime
//   what an actor sends to itself, and anything for an actor with a stash, for kWindDownFollowUpTime
// Both times begin when the topmost actor has handled the messages that waited at first.
//
// A passivation or an eviction is only a choice, so it is called off if the tree holds messages back.
//
// Each actor of such a tree counts its senders (CellGate::kGuarded), so a message is either refused
// to its sender or found by the last check.
//
// Owner only: the actor's turn, except where noted.

#ifndef QUERN_RUNTIME_SRC_ACTOR_WIND_DOWN_H_
#define QUERN_RUNTIME_SRC_ACTOR_WIND_DOWN_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cell.h"
#include "timer/cell_timer.h"

namespace quern::internal {

class ActorNode;
struct Turn;

// Shorter than the time that the stop of a node gives a handler, so that a move needs no cancellation.
inline constexpr Duration kWindDownFollowUpTime = std::chrono::seconds(3);
// Ends the follow-ups of an actor whose messages to itself take no time. A round is the messages
// that wait when it begins.
inline constexpr int kWindDownRoundsMax = 10'000;
inline constexpr Duration kWindDownFamilyTime = std::chrono::minutes(5);

class WindDown {
 public:
  enum class Cause : uint8_t { kNone, kPassivated, kEvicted, kResized, kDismissed };

  // Says that the actor or an ancestor may wind down. Call it before the actor starts.
  void Allow() { possible_ = true; }
  // These four are thread-safe.
  bool possible() const { return possible_; }
  Cause cause() const { return cause_.load(std::memory_order_seq_cst); }
  bool begun() const { return cause() != Cause::kNone; }
  bool is_optional() const { return cause() == Cause::kPassivated || cause() == Cause::kEvicted; }

  // Asks a routee to wind down. `heir` gets what is left in its stash, and may be null. Call it once.
  // Thread-safe.
  static void Request(ActorNode& routee, CellPtr<Cell> heir);
  bool requested() const { return requested_.load(std::memory_order_acquire); }

  // Enclose each post to `actor`. Returns false if the message must be refused; do not call Leave()
  // then. Thread-safe.
  static bool Enter(ActorNode& actor, const Envelope& envelope);
  static void Leave(ActorNode& actor);

  // Returns true if a descendant has a message, a stash or work under way.
  static bool HasBusyDescendants(const ActorNode& actor, Time now);
  // Returns true if the actor or a descendant has a stash with messages, or a descendant is suspended.
  static bool HoldsMessages(const ActorNode& actor, Time now);

  // Begins the wind-down, or changes its cause.
  void Begin(Cause cause);
  // Called after each message. Returns true if IsOver() must be called.
  bool NoteMessage(const ActorNode& actor);
  // Returns true if the actor may stop now. Otherwise the actor gets kWindDownSignal later.
  bool IsOver(Turn& turn, ActorNode& actor);
  // Returns true once IsOver() has found nothing left to do. Thread-safe.
  bool complete() const { return complete_.load(std::memory_order_relaxed); }
  // Keeps a message that came through the owner of a dismissed actor, for its next start.
  void SetAside(Envelope* envelope) { progress_->aside.push_back(envelope); }
  // Takes the wind-down back: the actor accepts mail again.
  void Cancel();
  // Ends the checks, because the actor stops. Returns the messages that were set aside.
  std::vector<Envelope*> End();

 private:
  // Which messages are still admitted; each stage includes those before it.
  enum class Admission : uint8_t { kDownward, kFamily, kFollowUps };

  struct Progress {
    size_t left = 0;  // of this round
    int rounds = 0;
    Time backlog_ended = kNever;
    uint64_t handled_below = 0;  // by the descendants,
    Time advanced{};             // since this time
    Time next_check = Time::min();
    CellTimerPtr timer;
    std::vector<Envelope*> aside;
  };
  struct Activity;

  static bool IsAdmitted(const ActorNode& actor, const Envelope& envelope);
  bool Admits(const ActorNode& top, const ActorNode& actor, const Envelope& envelope) const;
  bool AwaitsStashesBelow() const;
  static void AddOne(const ActorNode& actor, Time now, Activity* activity);
  static void AddDescendants(const ActorNode& actor, Time now, Activity* activity);
  void Advance(const ActorNode& actor, Time now);
  bool HasFinished(const ActorNode& actor, Time now);
  void HandOnStash(ActorNode& actor);

  // The low half counts the senders between Enter() and Leave(), the high half those that have left.
  std::atomic<uint64_t> senders_{0};
  std::atomic<Cause> cause_{Cause::kNone};
  std::atomic<Admission> admission_{Admission::kFollowUps};
  std::atomic<bool> requested_{false};
  std::atomic<bool> has_stashed_{false};  // after the last message
  std::atomic<bool> complete_{false};
  bool possible_ = false;
  CellPtr<Cell> heir_;  // written before requested_
  std::unique_ptr<Progress> progress_;
};

// Returns true for a tick, a Terminated, and what `actor` has sent to itself.
bool IsOwnMessage(const ActorNode& actor, const Envelope& envelope);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_WIND_DOWN_H_
