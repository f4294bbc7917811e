#include "cell/dead_letters.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "cell/mailbox_cell.h"
#include "cell/turn.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/dead_letter_hold.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/logger.h"
#include "scheduler/environment.h"

namespace quern {
namespace {

struct ReasonText {
  std::string_view name;
  std::string_view advice;
};

// In the order of the enum.
constexpr ReasonText kReasonTexts[] = {
    {"stopped", "Watch the target, or look it up again before sending."},
    {"system_stopping", "No action is needed: the system is stopping."},
    {"full",
     "Slow the sender down (Tell returns kFull, an ask RESOURCE_EXHAUSTED), or increase the "
     "capacity of the mailbox."},
    {"dropped",
     "The target is slower than its senders: increase the capacity of its mailbox, or use "
     "WhenFull::kReject."},
    {"unhandled", "Give the actor a handler for this message, or do not send it in this state."},
    {"expired", "Reduce the load of the target, or increase the timeout that has passed."},
    {"poison", "Inspect this message: its handler fails on it every time."},
    {"failed",
     "Use Ask() instead of Tell() if the sender has to see the error. If a grain could not start, "
     "see GrainOptions::activate_tries."},
    {"not_found", "Check the path or the kind: there is no such actor or grain."},
    {"unreachable", "Check the node and the network; the sender may try again."},
};
static_assert(std::size(kReasonTexts) == kDeadLetterReasons);

// The outermost hold of this thread, or null. The fiber does not suspend while it is set, so it
// never changes threads.
constinit thread_local DeadLetterHold* current_hold = nullptr;

}  // namespace

std::string_view DeadLetterReasonName(DeadLetterReason reason) {
  return kReasonTexts[static_cast<size_t>(reason)].name;
}

std::string_view DeadLetterAdvice(DeadLetterReason reason) {
  return kReasonTexts[static_cast<size_t>(reason)].advice;
}

DeadLetterReason DeadLetterReasonOf(const Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kNotFound:
      return DeadLetterReason::kNotFound;
    case absl::StatusCode::kUnavailable:
      return DeadLetterReason::kUnreachable;
    case absl::StatusCode::kResourceExhausted:
      return DeadLetterReason::kFull;
    case absl::StatusCode::kDeadlineExceeded:
      return DeadLetterReason::kExpired;
    default:
      return DeadLetterReason::kFailed;
  }
}

namespace internal {
namespace {

// Returns the sender's path if the sender is running on this thread, else "#" and its id: an
// envelope has no more than the id.
std::string SenderName(uint64_t id) {
  if (id == 0) return std::string();
  const Turn* turn = CurrentTurn();
  if (turn != nullptr && turn->cell_id == id) return turn->cell->Path();
  return absl::StrCat("#", id);
}

// Returns true for events about the stop itself, whose subscribers stop as well.
bool IsEventOfTheStop(const DeadLetters::Letter& letter) {
  constexpr std::string_view kEvents[] = {TypeName<ActorStopped>(), TypeName<ActorFailed>(),
                                          TypeName<GrainActivated>(), TypeName<GrainDeactivated>(),
                                          TypeName<DeadLetter>()};
  return letter.reason == DeadLetterReason::kSystemStopping &&
         std::ranges::find(kEvents, letter.message) != std::end(kEvents);
}

// Returns true if the sender is running now, during the system's stop, and so learns from Tell()
// that the target has stopped. An actor's messages to itself do not count: they are found in its
// own mailbox later.
bool IsRefusedToItsSender(const DeadLetters::Letter& letter) {
  const Turn* turn = CurrentTurn();
  return turn != nullptr && letter.sender_id != 0 && turn->cell_id == letter.sender_id &&
         turn->cell->Path() != letter.target;
}

// The dead letters that are being published on this thread, one inside the callback for another.
constinit thread_local int publishing = 0;

// Returns true if a subscriber of dead letters has caused this one. Its event would cause the next.
bool ComesOfADeadLetter(const DeadLetter& letter) {
  // More than one, because in a stepped system a callback may be preempted by other actors.
  constexpr int kNestingMax = 4;
  const Turn* turn = CurrentTurn();
  const bool handles_one = turn != nullptr && turn->envelope != nullptr &&
                           turn->envelope->signature->message_name == TypeName<DeadLetter>();
  return handles_one || publishing >= kNestingMax || letter.message == TypeName<DeadLetter>();
}

}  // namespace

bool IsHousekeeping(std::string_view message) {
  constexpr std::string_view kNamespaces[] = {
      "quern::channel::",  "quern::delivery::",    "quern::outbox::",
      "quern::schedule::", "quern::transaction::", "quern::workflow::"};
  return message == TypeName<WakeState>() ||
         std::ranges::any_of(kNamespaces, [&](auto prefix) { return message.starts_with(prefix); });
}

void DeadLetters::Add(const Envelope& envelope, DeadLetterReason reason, std::string_view target,
                      std::string_view why) {
  const Headers headers = HeadersOf(envelope);
  Add({.reason = reason,
       .target = target,
       .message = envelope.signature->message_name,
       .sender_id = SenderIdOf(envelope),
       .why = why,
       .trace_id = headers.trace_id()});
}

void DeadLetters::Add(const Letter& letter) {
  if (IsEventOfTheStop(letter) || IsHousekeeping(letter.message)) return;
  if (letter.reason == DeadLetterReason::kSystemStopping && !IsRefusedToItsSender(letter)) {
    unhandled_at_stop_.fetch_add(1, std::memory_order_relaxed);
  }
  counts_[static_cast<size_t>(letter.reason)].fetch_add(1, std::memory_order_relaxed);
  DeadLetter made{std::string(letter.target),
                  std::string(letter.message),
                  SenderName(letter.sender_id),
                  letter.reason,
                  WithTrace(std::string(letter.why), letter.trace_id),
                  environment_.clock().Now()};
  if (current_hold != nullptr) {
    current_hold->held_.push_back({this, std::move(made)});
  } else {
    Announce(std::move(made));
  }
}

void DeadLetters::Announce(DeadLetter letter) {
  if (letter.reason != DeadLetterReason::kSystemStopping) Log(letter);
  if (!ComesOfADeadLetter(letter)) {
    ++publishing;
    const absl::Cleanup done = [] { --publishing; };
    environment_.events().Publish(letter);
  }
  absl::MutexLock lock(&mutex_);
  if (kept_.size() < kept_max_) {
    kept_.push_back(std::move(letter));
  } else if (kept_max_ != 0) {
    kept_[oldest_] = std::move(letter);
    oldest_ = (oldest_ + 1) % kept_max_;
  }
}

void DeadLetters::Log(const DeadLetter& letter) {
  if (!environment_.logger().IsOn(LogLevel::kWarn)) return;
  const Line line = TakeLine(letter);
  if (line.times == 0) return;
  const auto log = [&](const auto&... known) {
    environment_.logger().Log(LogLevel::kWarn, "message not delivered",
                              {{"target", line.target},
                               {"message", line.shared ? line.target : letter.message},
                               known...,
                               {"reason", DeadLetterReasonName(letter.reason)},
                               {"times", line.times},
                               {"advice", DeadLetterAdvice(letter.reason)}});
  };
  const LogField sender("sender", letter.sender);
  const LogField why("why", letter.why);
  if (letter.sender.empty()) return letter.why.empty() ? log() : log(why);
  letter.why.empty() ? log(sender) : log(sender, why);
}

// One line for each reason, because there may be thousands of groups.
void DeadLetters::LogCounted() {
  struct Sum {
    uint64_t times = 0;
    uint64_t targets = 0;
    std::string target = "(others)";  // or one of them
  };
  std::map<DeadLetterReason, Sum> sums;
  {
    absl::MutexLock lock(&mutex_);
    groups_.TakeCounted([&](const Groups::Key& key, uint64_t times) {
      Sum& sum = sums[std::get<DeadLetterReason>(key)];
      sum = {sum.times + times, sum.targets + 1, std::get<0>(key)};
    });
    others_.TakeCounted([&](const Groups::Key& key, uint64_t times) { AddUnlogged(key, times); });
    for (size_t i = 0; i < unlogged_.size(); ++i) {
      if (unlogged_[i] == 0) continue;
      Sum& sum = sums[static_cast<DeadLetterReason>(i)];
      sum.times += std::exchange(unlogged_[i], 0);
      ++sum.targets;
    }
  }
  for (const auto& [reason, sum] : sums) {
    environment_.logger().Log(LogLevel::kWarn, "more messages were not delivered",
                              {{"target", sum.target},
                               {"targets", sum.targets},
                               {"reason", DeadLetterReasonName(reason)},
                               {"times", sum.times},
                               {"advice", DeadLetterAdvice(reason)}});
  }
}

// The lambdas that call it hold the lock, which the analysis cannot see.
void DeadLetters::AddUnlogged(const Groups::Key& key, uint64_t times) {
  mutex_.AssertHeld();
  unlogged_[static_cast<size_t>(std::get<DeadLetterReason>(key))] += times;
}

DeadLetters::Line DeadLetters::TakeLine(const DeadLetter& letter) {
  // Only actors have paths that begin with '/'. A grain's target is used unchanged, because its key
  // may contain anything.
  std::string group = letter.target.starts_with('/') ? GroupOfPath(letter.target) : letter.target;
  const Groups::KeyView key{group, letter.message, letter.reason};
  const auto keep = [this](const Groups::Key& of, uint64_t times) { AddUnlogged(of, times); };
  absl::MutexLock lock(&mutex_);
  std::optional<uint64_t> times = groups_.Count(key, letter.at);
  if (!times.has_value() && groups_.RemoveSilent(letter.at, keep)) {
    times = groups_.Count(key, letter.at);
  }
  if (times == 0) return {};
  if (times.has_value()) return {*times, *times == 1 ? letter.target : group};
  const uint64_t shared = others_.Count({"", "", letter.reason}, letter.at).value_or(0);
  if (shared == 0) return {};
  const uint64_t earlier = std::exchange(unlogged_[static_cast<size_t>(letter.reason)], 0);
  return {shared + earlier, "(others)", /*shared=*/true};
}

uint64_t DeadLetters::count() const {
  uint64_t sum = 0;
  for (const auto& count : counts_) sum += count.load(std::memory_order_relaxed);
  return sum;
}

std::vector<DeadLetter> DeadLetters::Recent() const {
  absl::MutexLock lock(&mutex_);
  std::vector<DeadLetter> recent;
  recent.reserve(kept_.size());
  for (size_t i = 0; i < kept_.size(); ++i) {
    recent.push_back(kept_[(oldest_ + i) % kept_.size()]);
  }
  return recent;
}

}  // namespace internal

DeadLetterHold::DeadLetterHold() {
  if (current_hold == nullptr) current_hold = this;
}

DeadLetterHold::~DeadLetterHold() {
  if (current_hold != this) return;
  current_hold = nullptr;  // subscribers may send messages, which may be held and announced in turn
  for (Held& held : held_) held.letters->Announce(std::move(held.letter));
}

}  // namespace quern
