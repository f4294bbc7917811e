// A message on its way to a grain, and what has been tried so far. One thread uses it at a time.

#ifndef QUERN_CLUSTER_SRC_NODE_GRAIN_CALL_H_
#define QUERN_CLUSTER_SRC_NODE_GRAIN_CALL_H_

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "calls/waiting_budget.h"
#include "quern/cluster/grain_caller.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/backoff.h"

namespace quern::cluster {

// The target epoch of a message for whichever activation there is, and for no later one.
inline constexpr Epoch kIfActive{.counter = UINT64_MAX};

struct AskRelay;

struct GrainCall {
  // How far a message has come. A WaitingLine sends higher ranks first.
  struct Rank {
    Epoch addressed{};      // the activation on this node that it was meant for; zero: none
    bool returned = false;  // it has been in the mailbox of that activation

    auto operator<=>(const Rank&) const = default;
  };

  GrainCall(GrainId id_in, RemoteMessage message_in)
      : id(std::move(id_in)), message(std::move(message_in)) {}

  // Returns the pause before the next attempt, or nothing if the call is given up before that.
  std::optional<Duration> NextPause(const GrainCaller::Options& options, Time now) {
    const Duration backoff = support::Backoff(options.retry_first, options.retry_max).At(retries++);
    if (TimeAfter(now, backoff) >= given_up) return std::nullopt;
    return backoff;
  }

  // Begins its patience and its backoff again.
  void Renew(const GrainCaller::Options& options, Time now) {
    given_up = std::min(message.deadline(), TimeAfter(now, options.tell_patience));
    retries = 0;
  }

  bool IsOwn() const { return !forwarded && !returned; }

  Status Lost() const {
    return WithReason(
        absl::AbortedError("call " + id.ToString() + ": it moved " + std::to_string(redirects) +
                           " times while being called; try again"),
        Reason::kMoved);
  }

  GrainId id;
  RemoteMessage message;
  Epoch stale;                     // the epoch of the location that proved wrong
  Epoch asked;                     // the epoch of the location that it was last sent to
  remoting::ProcessId asked_at{};  // the process of that location
  Epoch known;                     // a location whose earlier forwarders this node has flushed
  remoting::ProcessId from{};      // the peer, if it is forwarded
  Rank rank;
  uint64_t accepted_in =
      0;  // the term of the activation here that it was first meant for, unless it is own
  std::weak_ptr<void> caller;  // for the reply, whose callback has room for one pointer only
  int redirects = 0;
  bool forwarded = false;  // it came from a peer
  bool returned = false;   // it has been in the mailbox of an activation that has ended
  bool flushed = false;  // it is forwarded, and a flush has ended before it, so no epoch fences it
  bool encoded = false;  // in advance, as far as its Codec can
  bool needs_line = false;  // LockRoutes could not find its grain
  bool inspected = false;   // it was in its line when the latest inspection began
  const GrainCaller::Inspect* if_active = nullptr;  // set if it must not activate its grain
  int64_t retries = 0;
  Time given_up = kNever;  // when to stop trying
  std::shared_ptr<AskRelay>
      relay;  // set while a reply is awaited that may be handed back or is claimed
  std::shared_ptr<const int> era;  // kept alive by all calls that began in the same era
  std::optional<WaitingBudget::Share> share;
};

using GrainCallPtr = std::shared_ptr<GrainCall>;

// Returns when the search for a grain ends whose calls are given up at `until`. That is a little earlier, so
// that an asker learns why it has failed.
inline Time SearchDeadline(Time until, Time now) {
  constexpr Duration kLeadMax = std::chrono::milliseconds(100);
  return until > now ? until - std::min((until - now) / 10, kLeadMax) : until;
}

inline TellResult FailStopped(const GrainId& id, RemoteMessage message) {
  std::move(message).Fail(
      quern::internal::StopError("call " + id.ToString() + ": this node has stopped"));
  return TellResult::kStopped;
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_GRAIN_CALL_H_
