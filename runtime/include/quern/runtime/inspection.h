// An Inspector looks into a running system for operators: which actors there are, which ones are busy,
// which handlers wait for what, and where in their code. The admin port (docs/operate/admin.md) is built on it.
//
//   auto& inspector = system.Service<quern::Inspector>();
//   for (const quern::WaitingHandler& handler : inspector.Waits(100ms)) {
//     std::cout << handler.target << " waits for " << handler.waits_for << "\n";
//   }
//
// It costs nothing until it is called. Thread-safe. A function with a `patience` blocks the thread until
// the workers have answered, for about that much real time, and leaves out what the others know; it is
// not for handlers or a StepSystem. Once the system has stopped, all lists are empty.

#ifndef QUERN_RUNTIME_INSPECTION_H_
#define QUERN_RUNTIME_INSPECTION_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/actor_info.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_service.h"

namespace quern {

class System;

// In all of these, a `target` is the path of an actor or the KIND/KEY of a grain, and a `message` is the
// name of a type, or empty in a hook.

struct HeldWorker {
  int worker = 0;
  Duration held{};       // at least
  std::string target{};  // empty until the watchdog has reported it
  std::string message{};
};

struct WaitingHandler {
  std::string target{};
  std::string message{};
  std::string waits_for{};  // the path or address that it asks; empty for another wait
  std::string asked{};      // the message of that ask
  Duration waited{};
  std::optional<size_t> queued{};  // messages behind it
  bool blocks = false;             // its actor handles no other message during the wait
};

struct HandlerStack {
  WaitingHandler handler{};
  bool running = false;               // it holds its worker; otherwise it is suspended
  std::vector<std::string> frames{};  // the innermost first
};

// The figures are estimates from samples.
struct HotSpot {
  std::string target{};
  std::string actor_class{};
  double cpu = 0;  // the share of the time for which its handlers held a worker
  double messages_per_second = 0;
  size_t queued = 0;  // when it was first seen, at most kMailboxCountMax
};

struct ActorQuery {
  enum class Depth : uint8_t { kItself, kChildren, kDescendants };

  std::string path{};  // empty: the root
  Depth depth = Depth::kDescendants;
  std::string after{};  // the last path of the previous page
  size_t limit = 100;
  // Leaves out the actors without children for whose class it returns true.
  bool (*hides_class)(std::string_view actor_class) = nullptr;
};

struct ListedActor {
  ActorInfo info{};
  size_t children = 0;
};

struct KindInfo {
  std::string kind{};
  bool of_grains = false;  // otherwise of actors that other nodes may spawn
  size_t active = 0;       // grains
};

class Inspector final : public SystemService {
 public:
  explicit Inspector(System& system);  // for System::Service()
  ~Inspector() override;

  // Returns the workers that a handler has held for a second or longer. The workers of dispatchers may block,
  // and are not listed. Without the watchdog, it compares with the previous call. Never waits.
  std::vector<HeldWorker> HeldWorkers();

  // Returns false while the node's lease has run out, so that its grains handle no messages.
  bool ServesGrains() const;

  // Counts the actors. It visits each of them, so a count is reused for 200 times as long as it took.
  size_t CountActors();

  // Returns the hosted kinds by name. It visits each grain.
  std::vector<KindInfo> Kinds() const;

  // Returns actors in the order of System::ListActors(), with the lengths of their mailboxes.
  std::vector<ListedActor> Actors(const ActorQuery& query, Duration patience) const;

  // Returns the suspended handlers, the longest wait first.
  std::vector<WaitingHandler> Waits(Duration patience) const;

  // Returns at most `limit` stacks: of the handlers that hold a worker, then of the suspended ones, the
  // longest wait first. If `target` is not empty, only its handlers count. A running handler is
  // interrupted by a signal, as by the watchdog.
  std::vector<HandlerStack> Stacks(std::string_view target, size_t limit, Duration patience) const;

  // Returns the busiest actors and grains since the previous call, in no order. Workers measure them only
  // for a few seconds after each call; if they do not yet, the call blocks the thread and measures for
  // `patience`.
  std::vector<HotSpot> HotSpots(Duration patience);

  void Stop() override;

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

// A system counts as dead if handlers have held all of its workers for this long.
inline constexpr Duration kDeadAfter = std::chrono::minutes(1);

// Checks whether the system can still run handlers, for liveness probes and supervisors of processes.
// Thread-safe. Never waits.
//   UNAVAILABLE  It is dead; the message names the handlers.
Status CheckLiveness(System& system);

}  // namespace quern

#endif  // QUERN_RUNTIME_INSPECTION_H_
