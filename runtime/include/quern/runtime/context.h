// A Context gives a handler access to its actor, to the message that it handles, and to the system.
// Every handler and hook that takes a Context& gets one.
//
//   quern::Status On(const Start& m, quern::Context& context) {
//     auto worker = context.Spawn<Worker>("worker-1", m.input);
//     if (!worker.ok()) return worker.status();
//     context.Grain<CounterApi>("starts").Tell(Add{1});
//     return absl::OkStatus();
//   }
//
// Owner only. Valid until the handler returns; never keep it.

#ifndef QUERN_RUNTIME_CONTEXT_H_
#define QUERN_RUNTIME_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/death_watch.h"
#include "quern/runtime/extensions.h"
#include "quern/runtime/handler_status.h"
#include "quern/runtime/headers.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/pipe.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/spawner.h"
#include "quern/runtime/status.h"
#include "quern/runtime/stop_token.h"

namespace quern {

class Logger;
class Random;
class System;
struct AnyApi;

namespace internal {
struct Turn;

// The messages that an Api accepts. If `all` is set, it accepts any message.
struct SignatureTable {
  const Signature* const* begin;
  const Signature* const* end;
  bool all;
};
template <typename... S>
SignatureTable TableOfSignatures(const SignatureList<S...>*) {
  static constexpr const Signature* kAll[] = {&kSignature<S>..., nullptr};
  return {kAll, kAll + sizeof...(S), false};
}
template <typename Api>
SignatureTable SignatureTableOf() {
  if constexpr (std::is_same_v<Api, AnyApi>) {
    return {nullptr, nullptr, true};
  } else {
    return TableOfSignatures(static_cast<const SignaturesOf<Api>*>(nullptr));
  }
}

Status ForwardMessage(Turn& turn, Cell* to, const SignatureTable& accepted);
StatusOr<CellPtr<Cell>> FindChild(Cell* parent, std::string_view name,
                                  const SignatureTable& wanted);
}  // namespace internal

class Context : public Spawner<Context> {
 public:
  // For the runtime itself.
  explicit Context(internal::Turn* turn) : turn_(turn) {}
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;

  // Returns a living child of this actor by its name, no matter which handler spawned it. Children
  // survive a restart of their parent, so this finds one that was spawned on first use:
  //
  //   auto worker = context.Child<WorkerApi>("worker");
  //   if (!worker.ok()) worker = context.Spawn<Worker>("worker");
  //
  //   NOT_FOUND         There is no such child.
  //   INVALID_ARGUMENT  The child does not take every message of Api.
  template <typename Api>
  StatusOr<Ref<Api>> Child(std::string_view name) const {
    auto child = internal::FindChild(cell(), name, internal::SignatureTableOf<Api>());
    if (!child.ok()) return child.status();
    return Ref<Api>::FromCell(*std::move(child));
  }

  // Returns "/parent/child" for an actor, "kind/key" for a grain.
  std::string path() const;

  // Returns the id of the sender of the message being handled; 0 for a plain thread, or if no
  // message is being handled. For an actor of this process it is its Ref::id(). A grain sends under
  // the id of its present activation, which no Ref has: a receiver that has to know the grain needs
  // its key in the message.
  uint64_t sender_id() const;

  // Returns the deadline of the ask being handled; kNever for a tell. Nested asks are shortened to
  // it.
  Time deadline() const;

  // Returns a header of the message being handled (headers.h), or "". Also after an Ask(). Valid
  // until the handler returns or calls SetHeader().
  std::string_view Header(std::string_view name) const;
  // Sets a header of what this handler sends from now on. An empty value removes it.
  //   INVALID_ARGUMENT  The name is malformed, or a bound of limits.h is exceeded.
  Status SetHeader(std::string_view name, std::string_view value);
  // Returns all headers, which stay valid as long as the result.
  Headers headers() const;

  // Forwards the message being handled to `to`, after the handler has returned. The sender stays
  // the same (for another node, it is this actor), the reply goes to the first asker, and what the
  // handler returns is ignored. At most once per message. The Ref of an AnyActor takes any message.
  // Never suspends.
  //   NOT_FOUND            The Ref is empty.
  //   INVALID_ARGUMENT     The Api does not accept the message, or has another reply for it.
  //   FAILED_PRECONDITION  The message is gone: forwarded or stashed already, taken by value, or
  //                        answered by a Deferred.
  template <typename Api>
  HandlerStatus Forward(const Ref<Api>& to) {
    const internal::SignatureTable accepted = internal::SignatureTableOf<Api>();
    return HandlerStatus(internal::ForwardMessage(*turn_, to.cell().get(), accepted));
  }

  // Sets the message being handled aside for later, after the handler has returned. The handler's
  // result is ignored. An ask stays unanswered, and its deadline continues to run. If the actor
  // stops, its stashed messages become dead letters; a restart puts them back in front of the
  // mailbox. Never suspends.
  //   FAILED_PRECONDITION  SpawnOptions::stash_capacity is 0, or the message is gone, as above.
  //   RESOURCE_EXHAUSTED   The stash is full.
  HandlerStatus Stash();

  // Put the oldest stashed message, or all of them, back in front of the mailbox: they are handled
  // next, in order of arrival. Return false, or 0, if the stash is empty. Never suspend.
  bool Unstash();
  size_t UnstashAll();

  // Declares that this actor cannot handle the message now: a tell becomes a dead letter
  // (kUnhandled), an ask is answered FAILED_PRECONDITION, whatever the handler returns. Never
  // suspends.
  void Unhandled();

  // Runs `work` beside this actor's turns, and tells `to` the message that `map` makes of its
  // result (quern/runtime/pipe.h). Never suspends.
  //   NOT_FOUND            The Ref is empty.
  //   RESOURCE_EXHAUSTED   kPipesPerActorMax run already, or there is no stack for another fiber.
  //   UNAVAILABLE          This actor is stopping.
  //   FAILED_PRECONDITION  This is a grain.
  template <typename Api, typename Work, typename Map>
    requires Accepts<Api, std::invoke_result_t<Map&, internal::ResultOf<internal::WorkOf<Work>>>>
  Status PipeTo(const Ref<Api>& to, Work work, Map map, PipeOptions options = {}) {
    using PipeWork = internal::PipeWorkOf<Api, internal::WorkOf<Work>, Map>;
    return internal::StartPipe(
        *turn_, to.cell(),
        std::make_unique<PipeWork>(internal::AsWork(std::move(work)), std::move(map)), options);
  }
  template <typename Api, typename Work>
    requires Accepts<Api, internal::ResultOf<internal::WorkOf<Work>>>
  Status PipeTo(const Ref<Api>& to, Work work, PipeOptions options = {}) {
    return PipeTo(to, std::move(work), internal::AsItIs(), options);
  }

  // Returns a token that fires when this actor has been asked to stop, or the ask being handled has
  // expired or was given up by its asker. Check it only until the handler returns.
  StopToken stop_token() const;
  // Returns how often this actor has been restarted: its object was replaced after it had started.
  uint64_t restarts() const;

  // Watches an actor. When it has stopped (at once, if it has already), `self`, which is the
  // calling actor, gets one Terminated (death_watch.h). OK as well if it is watched already.
  //   NOT_FOUND            The Ref is empty.
  //   INVALID_ARGUMENT     An actor cannot watch itself.
  //   FAILED_PRECONDITION  The target is a grain or a router, or the caller is a grain.
  //   RESOURCE_EXHAUSTED   This actor watches kWatchesPerActorMax others already.
  //
  // If the actor is on another node, the call suspends until that node has confirmed the watch, at
  // most for the default timeout of asks. After any error nothing is watched.
  //   RESOURCE_EXHAUSTED   Too many actors of that node are watched from here.
  //   DEADLINE_EXCEEDED    The node has not answered.
  //   CANCELLED            This actor is being stopped.
  template <typename A, typename Api>
    requires internal::kHandlesTerminated<A>
  Status Watch(A& self, const Ref<Api>& ref) {
    (void)self;
    return internal::WatchActor(*turn_, ref.cell().get());
  }
  template <typename A, typename Api>
    requires(!internal::kHandlesTerminated<A>)
  internal::this_actor_watches_but_has_no_handler_On_const_quern_Terminated<A> Watch(
      A&, const Ref<Api>&) = delete;
  // Ends a watch: no Terminated of that actor is handled afterwards. No effect if it is not
  // watched.
  template <typename Api>
  void Unwatch(const Ref<Api>& ref) {
    internal::UnwatchActor(*turn_, ref.cell().get());
  }

  // Keep this actor from being passivated or evicted until ResumePassivation(). Idleness is counted
  // anew from then on; a message count that has been reached takes effect then. No effect on a
  // grain.
  void PausePassivation();
  void ResumePassivation();

  // Returns the names of this actor's living children, in no order; none for a grain.
  std::vector<std::string> children() const;
  // Returns the path of this actor's parent: "/" for an actor under the root, "" for a grain.
  std::string parent_path() const;

  // Returns the object of this type in SpawnOptions::dependencies, else in
  // SystemOptions::extensions; null if neither has one. Valid as long as the actor.
  template <typename T>
  T* Dependency() const {
    const Extensions* own = own_dependencies();
    T* found = own == nullptr ? nullptr : own->Find<T>();
    if (found == nullptr) found = system_extensions().Find<T>();
    if (found == nullptr) internal::NoteMissing(core(), own, internal::kTypeMark<T>);
    return found;
  }

  // Stops this actor once the handler has returned.
  void Stop();

  // Returns the system of this actor or grain, for what else it offers: Find(), Metrics(),
  // events(), actors under the root (system.h).
  System& system() const;

  // Asks for the stop of the whole system and returns at once, like System::RequestStop().
  void RequestSystemStop();

  // Waits for `duration` of the system's clock. Suspends.
  //   CANCELLED           The actor is being stopped.
  //   RESOURCE_EXHAUSTED  Too many handlers wait on this worker already.
  Status Sleep(AnyDuration duration);

  Clock& clock() const;
  // Returns a logger that adds the path of this actor and the id of its trace to each line.
  // All handlers of a System get the same object, which is valid as long as the System. It names
  // the handler that calls it, even from Offload(), so a class may keep the reference.
  Logger& logger() const;
  Random& random() const;

  internal::Turn& turn() const { return *turn_; }

 private:
  friend class Spawner<Context>;

  internal::SpawnSite spawn_site() const { return {core(), cell()}; }
  internal::SystemCore* core() const;
  internal::Cell* cell() const;
  const Extensions* own_dependencies() const;
  const Extensions& system_extensions() const;

  internal::Turn* const turn_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_CONTEXT_H_
