// A grain is an actor that always exists. Callers name it by kind and key. The first message
// activates it, idleness or the end of its node deactivates it, and the next message activates it
// again, here or elsewhere. At most one activation of a grain can change its state (State<T>):
// stale owners are fenced.
//
//   struct CounterApi : quern::Protocol<int64_t(Get), int64_t(Add)> {
//     static constexpr std::string_view kKind = "counter";
//   };
//   struct Count {
//     int64_t count = 0;
//   };
//   struct Counter : quern::Grain<CounterApi> {
//     int64_t On(const Get&) { return tally->count; }
//     quern::StatusOr<int64_t> On(const Add& m) { return tally.SaveThen(tally->count += m.amount); }
//     quern::State<Count> tally{this};
//   };
//
//   quern::Status hosted = system.Host<Counter>({.idle_timeout = 5min});  // where it may live
//   auto total = system.Grain<CounterApi>("page/home").Ask(Add{1});       // anywhere
//
// Construction, OnActivate, handlers, OnDeactivate and destruction run on the activation's own
// turn, never at the same time. The State is claimed and read first; OnActivate, messages and
// OnDeactivate follow. Messages wait while the grain activates, and those that reach a grain while
// it deactivates are routed again. A handler that throws ends the activation; the next message
// starts a new one. Owner only.
//
// When the system stops, its grains are deactivated before its actors stop, kind by kind: a kind
// goes after the kinds that have called it, otherwise the kind that was hosted last goes first.
// OnDeactivate gets CANCELLED, and may save. The messages that it sends still arrive, and so do
// those of actors that have not stopped yet: they activate a grain again that has left. Calls from
// plain threads are refused (UNAVAILABLE), and so are messages that waited when the stop began. Two
// grains of one node that ask each other in OnDeactivate, at a stop or not, do not wait: one of them
// gets FAILED_PRECONDITION (ask_cycle). On two nodes both asks end with UNAVAILABLE at their deadline.
//
// A reentrant kind (GrainOptions::reentrancy) handles further messages while a handler waits for an
// answer. Its activation ends after the last handler. A handler that fails, or a stop, cancels the
// others. DeactivateSoon(), System::Deactivate() and a move let them finish; messages that arrive
// until then wait for the next activation, except those for which a handler may be waiting.

#ifndef QUERN_RUNTIME_GRAIN_H_
#define QUERN_RUNTIME_GRAIN_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/actor.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_filter.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/handler_table.h"
#include "quern/runtime/internal/hook_mistake.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/placement.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/reentrancy.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"
#include "quern/runtime/timer.h"

namespace quern {

class StateStore;

namespace internal {
class Activation;
class GrainObject;
class Record;
}  // namespace internal

// The options of a grain kind, given where it is hosted.
struct GrainOptions {
  std::string kind = {};  // empty: the Api's kKind
  // An activation ends after this long without a message. kNeverIdle: it stays. While messages
  // arrive, a timeout below 100 ms is checked only every 100 ms. Open Deferreds and asks under way
  // count as messages until they end. When memory is low, an idle grain ends earlier (eviction.h).
  Duration idle_timeout = kGrainIdleDefault;
  // False: the ticks of the grain's timers do not count as messages for `idle_timeout`, and an idle
  // grain does not wait for those of After().
  bool ticks_keep_active = true;
  // How often an activation is tried, each time with a new object, after a pause of 50 ms that
  // doubles up to 30 s. Only failures that may pass are tried again: UNAVAILABLE,
  // DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, UNKNOWN (an exception) and INTERNAL. The last failure is
  // the answer to all callers that wait; the next call tries again. 1 to kActivateTriesMax.
  int activate_tries = kActivateTriesDefault;
  // Bounds all tries together. After that, the sleep or ask in which OnActivate waits is cancelled,
  // and the answer is DEADLINE_EXCEEDED. Duration::max(): no bound.
  Duration activate_timeout = kActivateTimeoutDefault;
  // Run around every call, the first one outermost (grain_filter.h).
  GrainFilters filters = {};
  // If not 0, the kind is stateless: up to this many activations of each identity work in parallel
  // on this node, no matter how many run on others. A call goes to an idle one. If all are busy,
  // another one begins; once there are enough, they take turns. So calls have no order and the
  // grains have no epoch, and a grain with a State fails to activate (FAILED_PRECONDITION). At most
  // kStatelessWorkersMax. An activation counts until its object is destroyed.
  int stateless_workers = 0;
  // Bounds each claim, save and clear.
  Duration state_timeout = kStateTimeoutDefault;
  // How many messages may wait for an activation; further ones are refused: Tell returns kFull, an
  // ask RESOURCE_EXHAUSTED. A tell from another node is refused after Tell has returned. 0: no bound.
  size_t mailbox_capacity = 0;
  // Whether further messages are handled while a handler waits for an answer (reentrancy.h).
  Reentrancy reentrancy = Reentrancy::kOff;
  // How many asks an activation may have in flight; further ones fail with RESOURCE_EXHAUSTED. 0:
  // no bound.
  uint32_t asks_in_flight_max = 0;
  // The one of SystemOptions::dispatchers whose threads run the grains. Empty: the system's
  // workers.
  std::string dispatcher = {};
  // The store for State; null: the system's. It must outlive the system.
  StateStore* state_store = nullptr;
  // The nodes of a cluster on which the grains run, and when they move.
  GrainPlacement placement = {};
  // For so long, a call that repeats an idempotency key gets the first reply, which is stored with the
  // State (call_headers.h). Zero: calls with a key are refused.
  Duration keep_replies = Duration::zero();
  // The grains have a History or a Journal (history.h). This option and the next one need a store in
  // memory, SQLite or PostgreSQL.
  bool keep_events = false;
  // The State, which must be a struct, and its events are also stored as JSON, for SQL and for queries.
  bool keep_json = false;
  // The names of the messages, such as "TopUp", that are refused with INVALID_ARGUMENT unless they have an
  // idempotency key, or come from a handler that runs under one. It needs keep_replies.
  std::vector<std::string> require_keys = {};
  // Lists of fields of the State, such as {{"user", "placed"}}. A query that compares the first fields of a
  // list for equality, and orders or bounds by the next one, reads only its page. They need keep_json.
  std::vector<std::vector<std::string>> indexes = {};
  // Fields of the State whose values no two grains may share; an empty optional is no value. A save that
  // would repeat one fails with ALREADY_EXISTS. Each has an index, and they need keep_json.
  std::vector<std::string> unique = {};
  // Transactions may lock the grains (transaction.h). They need a State or a Journal, and must be neither
  // reentrant nor mirrored.
  bool transactional = false;
};

// The base of every grain class. A grain that is constructed outside a System, as in a unit test,
// is a plain object: its id and epoch are empty, and saving its State does nothing.
class GrainBase {
 public:
  GrainBase(const GrainBase&) = delete;
  GrainBase& operator=(const GrainBase&) = delete;
  virtual ~GrainBase();

  // Runs once, before the first message. An error ends the activation, and is the answer to all
  // callers that wait for it. May suspend.
  virtual Status OnActivate();

  // Runs once, after the last message; not if OnActivate failed. `why` is OK for idleness and
  // DeactivateSoon(), else the reason: a move, a stop, a failed save, a handler that threw. May
  // suspend and, unless the state was lost, save. The save of unsaved changes (state.h) follows it.
  virtual void OnDeactivate(const Status& why);

 protected:
  GrainBase();

  const GrainId& id() const { return id_; }
  const std::string& key() const { return id_.key; }

  // Returns the epoch of this activation. Everything that it sends and saves carries it.
  const Epoch& epoch() const { return epoch_; }

  // Ends the activation after the running handler and those that wait. In OnActivate it ends it
  // after the first message, or after two seconds without one. Never suspends.
  void DeactivateSoon();

  // Replaces the kind's idle_timeout for this activation, counted from now. kNeverIdle: it stays;
  // zero or less: like DeactivateSoon(). Never suspends.
  void SetIdleTimeout(AnyDuration timeout);

  // Keeps this activation from ending for idleness.
  void StayActive() { SetIdleTimeout(kNeverIdle); }

 private:
  friend class internal::GrainObject;
  friend class internal::Record;

  template <typename Api>
  friend class Grain;

  GrainId id_;
  Epoch epoch_;
  internal::Activation* activation_ = nullptr;
  std::unique_ptr<internal::Record> record_;  // null if no member is stored
};

namespace internal {

// Return an empty pointer and null outside a System.
CellPtr<Cell> GrainSelf(const Activation* activation, const WireTable& wire);
Cell* CellOf(Activation* activation);

}  // namespace internal

// The base of a grain class. Handlers and timers are written as for an Actor (actor.h, timer.h).
// Timers end with the activation. Their ticks count as messages, so a grain that ticks is not idle.
template <typename GrainApi>
class Grain : public GrainBase, public internal::TimerCalls<Grain<GrainApi>, GrainApi> {
 public:
  using Api = GrainApi;
  using Handled = GrainApi;

 protected:
  // Returns a Ref to this grain, which finds it wherever it is by then; empty outside a System.
  Ref<Api> Self() const {
    return Ref<Api>::FromCell(internal::GrainSelf(activation_, internal::kWireTable<Api>));
  }

 private:
  friend class internal::TimerCalls<Grain, Api>;

  internal::Cell* timer_cell() const { return internal::CellOf(activation_); }
};

namespace internal {

// A grain, and its address in the form that its handlers expect.
struct GrainInstance {
  std::unique_ptr<GrainBase> grain;
  void* self = nullptr;
  size_t bytes = 0;  // of the object
};

// A grain class with its type erased.
struct GrainType {
  std::string_view kind;
  const HandlerTable* handlers = nullptr;
  const WireTable* wire = nullptr;
  std::function<GrainInstance()> make;  // called on any worker, also on several at once
  Status mistake = {};                  // why it cannot be hosted
};

// True for a class with a handler for each message of its Api, if the messages and replies have a
// Codec and the Api has a kind.
template <typename G>
inline constexpr bool kIsGrain = kHandlesAll<G> && kCanBeRemote<typename G::Api>;

template <typename G>
auto GrainMistakeOf() {
  if constexpr (!kHandlesAll<G>) {
    return TypeTag<HandlerMistake<G>>();
  } else {
    return TypeTag<WireMistake<G, typename G::Api>>();
  }
}
template <typename G>
using GrainMistake = typename decltype(GrainMistakeOf<G>())::Type;

template <typename G, typename R, typename M>
constexpr bool IsConstIfRead(const SignatureTag<R(M)>*) {
  if constexpr (kIsRead<M>) {
    return requires(const G& grain, M message) { grain.On(std::move(message)); } ||
           requires(const G& grain, M message, Context& context) {
             grain.On(std::move(message), context);
           };
  } else {
    return true;
  }
}
template <typename G, typename... S>
constexpr bool ReadsAreConst(const SignatureList<S...>*) {
  return (IsConstIfRead<G>(static_cast<const SignatureTag<S>*>(nullptr)) && ...);
}

// Makes the type from which grains are constructed, each with a copy of `args`.
template <typename G, typename... Args>
GrainType GrainTypeOf(Args&&... args) {
  using Api = typename G::Api;
  static_assert(std::is_base_of_v<GrainBase, G>, "a grain class derives from quern::Grain<Api>");
  static_assert((std::is_copy_constructible_v<std::decay_t<Args>> && ...),
                "every grain gets a copy of the arguments of Host(): they must be copyable");
  static_assert(std::is_constructible_v<G, std::decay_t<Args>...>,
                "a grain class is constructible from the arguments of Host(), or from none");
  static_assert(ReadsAreConst<G>(static_cast<const SignaturesOf<Api>*>(nullptr)),
                "the handler of a message with kQuernRead is const, and takes no Deferred");
  GrainType type;
  if (!GrainHookMistake<G>().empty())
    type.mistake = RefuseHooks(TypeName<G>(), GrainHookMistake<G>());
  type.kind = Api::kKind;
  type.handlers = &kHandlerTable<G, Api>;
  type.wire = &kWireTable<Api>;
  type.make = [kept = std::tuple<std::decay_t<Args>...>(std::forward<Args>(args)...)] {
    auto grain = std::apply(
        [](const auto&... a) { return std::make_unique<G>(std::decay_t<Args>(a)...); }, kept);
    G* self = grain.get();
    return GrainInstance{std::move(grain), self, sizeof(G)};
  };
  return type;
}

}  // namespace internal

}  // namespace quern

#endif  // QUERN_RUNTIME_GRAIN_H_
