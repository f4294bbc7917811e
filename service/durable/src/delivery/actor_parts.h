// Small parts that the actors behind producers and work pools share.

#ifndef QUERN_DURABLE_SRC_DELIVERY_ACTOR_PARTS_H_
#define QUERN_DURABLE_SRC_DELIVERY_ACTOR_PARTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/functional/function_ref.h>
#include <absl/strings/str_cat.h>

#include "quern/delivery/limits.h"
#include "quern/runtime/deferred.h"
#include "quern/runtime/gate.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::delivery {

// The handle has changed the data that it shares with the actor.
struct Wake {};

// The ask by which a handle waits. As an ask it suspends a handler, blocks a thread, has a deadline,
// and is cancelled by a stop.
struct Await {
  enum class Event : uint8_t { kOpened, kRoom, kStored, kSettled, kEnded };

  Event event = Event::kRoom;
  uint64_t number =
      0;  // the last message or job that has to be stored or settled, or a place in line
};

// The open Awaits of one actor. Owner only.
class Waiters {
 public:
  void Add(const Await& await, Deferred<void> reply) {
    if (waiting_.size() < kDeliveryWaitersMax) return waiting_.push_back({await, std::move(reply)});
    reply.Answer(
        absl::ResourceExhaustedError(absl::StrCat(kDeliveryWaitersMax, " callers wait already")));
  }

  // Answers each waiter for which `result` has one, and drops those that have given up.
  void Answer(absl::FunctionRef<std::optional<Status>(const Await&)> result) {
    std::erase_if(waiting_, [&](Waiter& waiter) {
      if (!waiter.reply.wanted()) return true;
      const std::optional<Status> status = result(waiter.await);
      if (status.has_value()) waiter.reply.Answer(*status);
      return status.has_value();
    });
  }

 private:
  struct Waiter {
    Await await;
    Deferred<void> reply;
  };

  std::vector<Waiter> waiting_;
};

// Calls a callback of the program, and logs an exception. The handle closes `gate` when it is
// destroyed, so no callback runs after that.
inline void RunCallback(Gate& gate, Logger& logger, const std::string& label,
                        absl::FunctionRef<void()> callback) {
  const StatusOr<Gate::Pass> pass = gate.Enter();
  if (!pass.ok()) return;
  if (const auto thrown = internal::ThrownBy(callback)) {
    logger.Log(LogLevel::kError, "a callback has thrown", {{"of", label}, {"what", *thrown}});
  }
}

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_ACTOR_PARTS_H_
