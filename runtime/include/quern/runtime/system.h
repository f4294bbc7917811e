// A System runs actors and grains: it has the worker threads, the tree of actors, and the grains
// that are hosted in this process.
//
//   quern::System system("hello");
//   auto greeter = system.Spawn<Greeter>("greeter").value();
//   std::cout << greeter.Ask(Greet{"world"}).value() << "\n";
//
// Thread-safe. The destructor stops everything; Refs may outlive it. The child process of a fork()
// has none of the threads: calls there fail with FAILED_PRECONDITION (Tell returns kStopped), and
// the destructor returns at once. The child can start a System of its own.

#ifndef QUERN_RUNTIME_SYSTEM_H_
#define QUERN_RUNTIME_SYSTEM_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/actor.h"
#include "quern/runtime/actor_info.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/context.h"
#include "quern/runtime/dead_letter.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/grain_info.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/router.h"
#include "quern/runtime/shutdown.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/spawner.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_options.h"

namespace quern {

class EventStream;
class Logger;
class MetricsSnapshot;
class NetworkPort;
class System;
class SystemChannels;
class SystemService;
class SystemTopics;

namespace internal {
template <typename List>
inline constexpr std::array<const Signature*, 0> kSignatures{};
template <typename... S>
inline constexpr std::array<const Signature*, sizeof...(S)> kSignatures<SignatureList<S...>> = {
    &kSignature<S>...};

StatusOr<CellPtr<Cell>> FindActor(SystemCore* core, std::string_view path,
                                  const Signature* const* signatures, size_t count);
// Returns true if `path` has to be looked up beyond this process. The next function does that; `wire`
// is null if the Api cannot be remote.
bool IsElsewhere(SystemCore* core, std::string_view path, const WireTable* wire = nullptr);
StatusOr<CellPtr<Cell>> FindElsewhere(SystemCore* core, std::string_view path,
                                      const WireTable* wire, Duration timeout);
Status HostGrain(SystemCore* core, const GrainType& type, GrainOptions options);
std::optional<GrainInfo> PeekGrain(SystemCore* core, const GrainId& id);
Status DeactivateGrain(SystemCore* core, Cell* grain);
StatusOr<Explanation> ExplainRef(SystemCore* core, Cell* target, Duration timeout);
// Returns a cell that reaches the grain only while it is active; any other cell is returned as it is.
CellPtr<Cell> IfActive(const CellPtr<Cell>& grain);
SystemService& ServiceOf(System& system, const void* type, SystemService* (*make)(System&));
}  // namespace internal

class System : public Spawner<System> {
 public:
  // Starts a system.
  //   INVALID_ARGUMENT  An option is wrong (SystemOptions::Validate()).
  static StatusOr<std::unique_ptr<System>> Start(SystemOptions options);

  // Like Start(), but terminates the process if an option is wrong.
  explicit System(std::string_view name);
  explicit System(SystemOptions options);
  // Calls Stop(): it waits as long as handlers take to return, and logs every 10 s which actors it
  // waits for. A program that has to end in time calls StopWithin() first, and _exit() if that
  // fails. Blocks the thread. Where Stop() cannot wait, the destructor terminates the process and
  // says why. exit() in a handler ends the process with its status, without stopping the actors.
  ~System();
  System(const System&) = delete;
  System& operator=(const System&) = delete;

  // Hosts a grain class in this process, under its Api's kind or the one in `options`. `args` are
  // what the grains need (a client, a table, a setting): the constructor of each grain gets a copy,
  // made on the worker where it activates. Host all kinds before a network layer starts, because it
  // announces them to other nodes.
  //   INVALID_ARGUMENT  The kind or an option is wrong, or the class has a hook that is never called.
  //   ALREADY_EXISTS    The kind is hosted already.
  //   UNAVAILABLE       The system is stopping.
  template <typename G, typename... Args>
    requires internal::kIsGrain<G>
  Status Host(GrainOptions options = {}, Args&&... args) {
    return internal::HostGrain(core_, internal::GrainTypeOf<G>(std::forward<Args>(args)...),
                               std::move(options));
  }
  template <typename G, typename... Args>
    requires(!internal::kIsGrain<G>)
  internal::GrainMistake<G> Host(GrainOptions = {}, Args&&...) = delete;

  // Lets other nodes spawn an actor class by its Api's kind, from encoded Api::Arguments, with
  // these options.
  template <typename A>
    requires internal::kIsHostableActor<A>
  Status HostActor(HostedActorOptions options = {}) {
    return internal::HostActor<A>(core_, std::move(options));
  }
  template <typename A>
    requires(!internal::kIsHostableActor<A>)
  internal::HostedActorMistake<A> HostActor(HostedActorOptions = {}) = delete;

  // Returns information about the activation of a grain in this process, if there is one. Never
  // activates the grain. Thread-safe. Never suspends.
  template <typename Api>
    requires internal::HasKind<Api>
  std::optional<GrainInfo> Peek(std::string_view key, std::string_view kind = {}) const {
    return internal::PeekGrain(core_, GrainId(kind.empty() ? Api::kKind : kind, key));
  }

  // Asks the activation of a grain in this process to end, and returns at once. It ends after the
  // running handler (in a reentrant kind, after all that have begun); queued messages go to the
  // next activation. Thread-safe. Never suspends.
  //   NOT_FOUND         The grain is not active here.
  //   INVALID_ARGUMENT  `grain` is not a grain of this system.
  template <typename Api>
  Status Deactivate(const Ref<Api>& grain) {
    return internal::DeactivateGrain(core_, grain.cell().get());
  }

  // Like Ref::Ask() and Ref::Tell(), but they reach a grain only if it is active, on any node, and
  // never activate it. Otherwise the ask fails with NOT_FOUND, and the tell is a dead letter. They
  // keep their place among the sender's other messages to the grain. Thread-safe.
  template <typename Api, typename M, typename... Options>
  auto AskIfActive(const Ref<Api>& grain, M&& message, const Options&... options) const {
    return Ref<Api>::FromCell(internal::IfActive(grain.cell()))
        .Ask(std::forward<M>(message), options...);
  }
  template <typename Api, typename M>
  TellResult TellIfActive(const Ref<Api>& grain, M&& message) const {
    return Ref<Api>::FromCell(internal::IfActive(grain.cell())).Tell(std::forward<M>(message));
  }

  // Says where a grain or an actor is, why, and where it would go (placement.h). Never activates a
  // grain. Thread-safe. In a cluster it suspends a handler, and blocks a plain thread.
  //   NOT_FOUND            The Ref is empty.
  //   UNIMPLEMENTED        This is a client.
  //   UNAVAILABLE          That node cannot be reached.
  //   DEADLINE_EXCEEDED    It has not answered within `timeout`; by default, that of asks.
  template <typename Api>
  StatusOr<Explanation> Explain(const Ref<Api>& target,
                                Duration timeout = internal::kDefaultTimeout) const {
    return internal::ExplainRef(core_, target.cell().get(), timeout);
  }

  // Returns a page of the grains that are active in this process, ordered by kind and key
  // (grain_info.h). Visits all of them: meant for operators. Thread-safe. Never suspends.
  GrainPage ListGrains(const GrainListOptions& options = {}) const;

  // Returns the number of activations in this process, of one kind or of all. Thread-safe. Never
  // suspends.
  size_t CountGrains(std::string_view kind = {}) const;

  // Returns a living actor by its path ("/parent/child"). Thread-safe.
  //
  // "//web-2/parent/child" is an actor on the node web-2 of this cluster, "//eu/web-2/parent/child"
  // one in the datacenter eu, and path() of a Ref to an actor elsewhere works, too. A name without '/'
  // is looked up in this process, and then among the named actors (named_actors.h) of the cluster and
  // of the other datacenters. For these the function suspends in a handler, and blocks a plain thread,
  // at most for `timeout`; by default that is the default timeout of asks.
  //   NOT_FOUND            There is no such actor or node.
  //   INVALID_ARGUMENT     The actor does not take every message of Api, or the timeout is zero or
  //                        less.
  //   FAILED_PRECONDITION  Elsewhere only: no network is installed, or the Api of the actor or of
  //                        the Ref lacks a kKind or the Codec of a message.
  //   UNAVAILABLE          The node cannot be reached or is lost.
  //   DEADLINE_EXCEEDED    The node has not answered.
  //   CANCELLED            The calling actor is being stopped.
  template <typename Api>
  StatusOr<Ref<Api>> Find(std::string_view path,
                          Duration timeout = internal::kDefaultTimeout) const {
    const internal::WireTable* const wire = internal::WireTableIfAny<Api>();
    StatusOr<internal::CellPtr<internal::Cell>> cell =
        internal::IsElsewhere(core_, path, wire)
            ? internal::FindElsewhere(core_, path, wire, timeout)
            : internal::FindActor(core_, path,
                                  internal::kSignatures<internal::SignaturesOf<Api>>.data(),
                                  internal::kSignatures<internal::SignaturesOf<Api>>.size());
    if (!cell.ok()) return cell.status();
    return Ref<Api>::FromCell(*std::move(cell));
  }

  // Returns the actors of this system, one page at a time, in an order that does not change.
  // Thread-safe.
  ActorPage ListActors(const ListOptions& options = {}) const;

  // Asks the actor at `path` to stop, and returns at once. Thread-safe.
  //   NOT_FOUND         There is no such actor.
  //   INVALID_ARGUMENT  `path` is the root.
  Status Kill(std::string_view path);

  // Returns the object of this type in SystemOptions::extensions, or null. Valid as long as the
  // System.
  template <typename T>
  T* Extension() const {
    T* const found = extensions().template Find<T>();
    if (found == nullptr) internal::NoteMissing(core_, nullptr, internal::kTypeMark<T>);
    return found;
  }

  // Open the receiving or the sending end of the channel `name`, in this process and in its cluster.
  // They need "quern/channels.h", which has their contracts. Thread-safe.
  template <typename T, typename S = SystemChannels>
  auto Receive(std::string_view name, const typename S::ReceiveOptions& options = {}) {
    return Service<S>().template Receive<T>(name, options);
  }
  template <typename T, typename S = SystemChannels>
  auto Send(std::string_view name, const typename S::SendOptions& options = {}) {
    return Service<S>().template Send<T>(name, options);
  }

  // Returns the topics of this process and its cluster. It needs "quern/topics.h". Thread-safe.
  template <typename S = SystemTopics>
  S& topics() {
    return Service<S>();
  }

  // Returns the service S of a higher module (system_service.h), which the first call makes with
  // S(System&). Valid as long as the System. Thread-safe.
  template <typename S>
  S& Service() {
    const auto make = [](System& system) -> SystemService* { return new S(system); };
    return static_cast<S&>(internal::ServiceOf(*this, &internal::kTypeMark<S>, make));
  }

  // For network layers.
  NetworkPort& network_port();

  // Stops the grains, then the actors (children before parents), then the workers, and runs the
  // hooks of shutdown() between. Waits as long as it takes, and logs every 10 s which actors it
  // waits for (if SystemOptions::watchdog_after is above 0). Idempotent; a second caller waits for
  // the first. Blocks the thread. In a handler, an offloaded function or a hook of shutdown(),
  // where it would wait for its own end, it logs that and calls RequestStop() instead.
  void Stop();

  // Stops the system within `timeout`. Returns the failure that had reached the root and stopped
  // every actor, if there was one, else the errors of the hooks; those of earlier calls included.
  // Blocks the thread.
  //   DEADLINE_EXCEEDED    Some actors or grains still run; the message names them. Another call
  //                        continues from there.
  //   FAILED_PRECONDITION  Called in a handler or a hook; nothing has happened.
  Status StopWithin(Duration timeout);

  // Asks for the stop and returns at once: RunUntilSignal() stops the system as on SIGTERM, and
  // WaitUntilStopping() returns. Nothing stops before the program reaches one of them or Stop().
  // May be called in handlers and hooks, too (Context::RequestSystemStop()). Thread-safe. Never
  // suspends.
  void RequestStop();

  // Waits for SIGINT, SIGTERM, RequestStop() or Stop(), then calls
  // StopWithin(SystemOptions::stop_timeout). A second signal ends the process at once, with status
  // 128 plus its number. Signal handlers and the mask are restored before it returns. Blocks the
  // thread. Fails as StopWithin() does, and with:
  //   FAILED_PRECONDITION  Another system of this process waits for signals.
  //   DEADLINE_EXCEEDED    Accepted messages were dropped. Unlike StopWithin(), it first lets actors
  //                        and grains handle their mailboxes, for as long as they make progress.
  Status RunUntilSignal();

  // Keeps SIGINT and SIGTERM from ending the process from now on: RunUntilSignal() finds the first
  // signal and stops at once, and a second one ends the process, as there. For programs that take
  // long to load. (Process 1 of a container, which signals do not end, needs no call.) Thread-safe.
  static void CatchSignals();

  // Returns the hooks that run while the system stops. Valid as long as the System.
  Shutdown& shutdown();
  // Blocks the thread until RequestStop() or Stop() has been called (OK), or until a failure was
  // escalated to the root and every actor has stopped because of it (returns that failure). The
  // caller still has to call Stop().
  //   FAILED_PRECONDITION  Called in a handler.
  Status WaitUntilStopping();

  // Returns the stream of events in this system (event_stream.h). Valid as long as the System.
  EventStream& events() const;

  Clock& clock() const;
  Logger& logger() const;
  const std::string& name() const;
  int workers() const;  // without those of dispatchers
  // Returns the time since the start, on the system's clock.
  Duration uptime() const;

  // Returns a snapshot of the system's metrics (metrics.h). Thread-safe.
  MetricsSnapshot Metrics() const;

  // Return how many messages have become dead letters since the start.
  uint64_t dead_letters() const;
  uint64_t dead_letters(DeadLetterReason reason) const;

  // Returns the last dead letters, the oldest first; at most SystemOptions::dead_letters_kept.
  std::vector<DeadLetter> RecentDeadLetters() const;

  // Returns how many handlers of asks have ended, since the start, after the asker had given up.
  // Their replies were dropped.
  uint64_t late_replies() const;

  // Blocks the thread until no worker has anything to do. Only meaningful while nothing outside the
  // system sends messages: for tests that have moved a clock by hand.
  void WaitUntilQuiet();

  // For the runtime itself.
  internal::SystemCore* core() const { return core_; }

 private:
  friend class Spawner<System>;

  internal::SpawnSite spawn_site() const { return {core_, nullptr}; }
  const Extensions& extensions() const;

  internal::SystemCore* const core_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SYSTEM_H_
