// Collects messages that will never be handled. They are counted by reason, kept in a ring buffer,
// published as events, and logged. Each group (target, message, reason) is logged at most once per
// kDeadLetterLogEvery, so that a flood stays readable. Thread-safe; never suspends.
//
//   services.dead_letters().Add({.reason = DeadLetterReason::kFull, .target = path, .message = name});

#ifndef QUERN_RUNTIME_SRC_CELL_DEAD_LETTERS_H_
#define QUERN_RUNTIME_SRC_CELL_DEAD_LETTERS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cell/log_groups.h"
#include "quern/runtime/dead_letter.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

class Envelope;
class Environment;

// Returns true for the messages by which outboxes, schedules, feeds, producers and work pools drive
// their own actors. One that is lost was for an actor that has ended, or is repeated. Each part
// reports the loss of a program's data in its own way. An envelope has only the name of its type.
bool IsHousekeeping(std::string_view message);

class DeadLetters {
 public:
  // Keeps the last `kept` letters.
  DeadLetters(Environment& environment, size_t kept) : environment_(environment), kept_max_(kept) {}

  struct Letter {
    DeadLetterReason reason;
    std::string_view target;
    std::string_view message;
    uint64_t sender_id = 0;
    std::string_view why = {};
    std::string_view trace_id = {};  // added to the text of `why`
  };
  // Counts the letter, and announces it unless a DeadLetterHold of this thread does that later.
  void Add(const Letter& letter);
  // The same for a message that still has its envelope.
  void Add(const Envelope& envelope, DeadLetterReason reason, std::string_view target,
           std::string_view why = {});

  // Logs, publishes and keeps a letter that Add() has counted. Runs user code: the logger and the
  // subscribers.
  void Announce(DeadLetter letter);

  uint64_t count() const;
  uint64_t count(DeadLetterReason reason) const {
    return counts_[static_cast<size_t>(reason)].load(std::memory_order_relaxed);
  }

  // Returns the number of messages that the system's stop left unhandled. It excludes messages that
  // stopping actors sent to actors that had already stopped: every stop has some.
  uint64_t unhandled_at_stop() const { return unhandled_at_stop_.load(std::memory_order_relaxed); }

  // Logs the letters that were only counted since the last line of their group. For the stop of the
  // system: no later letter would bring the count into the log.
  void LogCounted();

  // Returns the kept letters, the oldest first.
  std::vector<DeadLetter> Recent() const;

 private:
  using Groups = LogGroups<DeadLetterReason>;

  void Log(const DeadLetter& letter);
  struct Line {
    uint64_t times = 0;   // how many letters it represents; 0: do not log now
    std::string target;   // the target of all of them
    bool shared = false;  // the line is shared by groups for which there was no room
  };
  Line TakeLine(const DeadLetter& letter);
  void AddUnlogged(const Groups::Key& key, uint64_t times);

  Environment& environment_;
  const size_t kept_max_;
  std::array<std::atomic<uint64_t>, kDeadLetterReasons> counts_{};
  std::atomic<uint64_t> unhandled_at_stop_{0};
  mutable absl::Mutex mutex_;
  Groups groups_ ABSL_GUARDED_BY(mutex_){
      {.groups_max = kDeadLetterGroupsMax, .every = kDeadLetterLogEvery}};
  // One group per reason, for the letters that find no room above.
  Groups others_ ABSL_GUARDED_BY(mutex_){
      {.groups_max = kDeadLetterReasons, .every = kDeadLetterLogEvery}};
  // By reason, the letters that removed groups had only counted. The next line of `others_` includes them.
  std::array<uint64_t, kDeadLetterReasons> unlogged_ ABSL_GUARDED_BY(mutex_){};
  std::vector<DeadLetter> kept_ ABSL_GUARDED_BY(mutex_);  // a ring buffer
  size_t oldest_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_DEAD_LETTERS_H_
