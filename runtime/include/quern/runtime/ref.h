// A Ref is a typed handle to an actor or grain, in this process or on another node.
//
//   quern::Ref<CounterApi> counter = system.Grain<CounterApi>("page/home");
//   counter.Tell(Add{2});                                        // TellResult; never waits
//   quern::StatusOr<int64_t> total = counter.Ask(Get{}, 200ms);  // suspends the handler
//   quern::Ref<ReadOnlyApi> narrow = counter;                    // fewer messages, same target
//
// A Ref is one pointer, and copies are cheap. It is thread-safe like a shared_ptr: different Refs
// to one target may be used from any thread. It may outlive its actor and its System. Calls through
// an empty Ref fail, but are safe. An actor that has stopped has been destroyed, but the memory of
// the object itself (sizeof its class) is freed with the last Ref to it.
//
// Refs are equal if they lead to the same actor or grain, wherever they came from. They can be keys
// of maps and sets, ordered or hashed (std::hash, absl::Hash).
//
// A Ref may be a field of a message that leaves the node, of a reply or of a State, if its Api has
// a kKind and messages with a Codec. Such a Ref leads to that one actor: after its end, or once its
// node has left the cluster, calls fail, also if another actor has the name by then.

#ifndef QUERN_RUNTIME_REF_H_
#define QUERN_RUNTIME_REF_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/ask.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/ref_codec.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"
#include "quern/runtime/tell_result.h"

namespace quern {

namespace internal {
// The apparent return type of a wrong Tell or Ask: the compiler prints its name as the error.
struct this_message_is_not_in_the_Api_of_this_Ref;

// Evaluated only at a call, because an Api may be incomplete until then.
template <typename Api, typename M>
struct TravelMistake {
  using Type = SignatureMistake<SignatureFor<Api, std::remove_cvref_t<M>>>;
};
template <typename Api, typename M>
inline constexpr bool kCannotTravel = !std::is_void_v<typename TravelMistake<Api, M>::Type>;

// Uninitialised memory for a reply, which may never arrive.
template <typename R>
class ReplyMemory {
 public:
  void* get() { return bytes_; }
  ReplySlot<R> Take() {
    auto* slot = std::launder(reinterpret_cast<ReplySlot<R>*>(bytes_));
    ReplySlot<R> reply = std::move(*slot);
    std::destroy_at(slot);
    return reply;
  }

 private:
  alignas(ReplySlot<R>) unsigned char bytes_[sizeof(ReplySlot<R>)];
};
}  // namespace internal

template <typename Api>
class Ref {
 public:
  Ref() = default;

  // Converts from a Ref that accepts at least the messages of this one.
  template <typename Wide>
    requires(!std::is_same_v<Wide, Api> && Covers<Wide, Api>)
  Ref(Ref<Wide> other) : cell_(std::move(other.cell_)) {}  // NOLINT: a Ref is meant to narrow

  // Returns false if the Ref is empty. The Ref of a stopped actor is not empty.
  explicit operator bool() const { return static_cast<bool>(cell_); }

  // Puts the message into the target's mailbox. Never waits, never fails silently: the result says
  // whether the message was accepted. Thread-safe. As an exception, under an idempotency key it and AskAsync()
  // wait for a save of another fiber of the grain (call_headers.h).
  template <typename M>
    requires Accepts<Api, M>
  TellResult Tell(M&& message) const {
    return internal::PostTell(cell_.get(), Envelop(std::forward<M>(message), /*ask=*/false));
  }
  template <typename M>
    requires(!Accepts<Api, M>)
  internal::this_message_is_not_in_the_Api_of_this_Ref Tell(M&& message) const = delete;
  template <typename M>
    requires Accepts<Api, M> && internal::kCannotTravel<Api, M>
  typename internal::TravelMistake<Api, M>::Type Tell(M&& message) const = delete;

  // Sends the message and waits for the reply. Suspends in a handler; blocks a plain thread. The
  // timeout is shortened to the deadline of the ask that is being handled. Other errors are what
  // the handler returned.
  //   NOT_FOUND            The Ref is empty, or the kind, the actor or its handler does not exist.
  //   INVALID_ARGUMENT     The timeout is zero or less; nothing was sent.
  //   UNAVAILABLE          The handler has not run, or has saved and sent nothing.
  //   RESOURCE_EXHAUSTED   The mailbox is full, kCallChainMax asks wait on one another, the asker
  //                        has too many asks in flight, or too many handlers wait on its worker.
  //   DEADLINE_EXCEEDED    The outcome is unknown; the message says which actor waited for which.
  //   CANCELLED            The asking actor is being stopped.
  //   FAILED_PRECONDITION  The actors would wait for each other in a cycle (reason ask_cycle).
  //   UNKNOWN              The handler threw.
  //
  // Once the asking actor is being stopped, or the deadline of the ask that it handles has passed,
  // nothing is sent any more. To give back a lock, a lease or a permit, also in a destructor, use
  // Tell(), or ask with AskOptions::uninterruptible.
  //
  // `A` is Api. As a template parameter it is evaluated only at the call, so that a message may
  // contain a Ref to the Api that it belongs to.
  template <typename M, typename A = Api>
    requires Accepts<A, M>
  auto Ask(M&& message, AnyDuration timeout = internal::kDefaultTimeout) const
      -> internal::ReplySlot<ReplyOf<A, M>> {
    return Ask<M, A>(std::forward<M>(message), AskOptions{.timeout = timeout});
  }
  template <typename M, typename A = Api>
    requires Accepts<A, M>
  auto Ask(M&& message, const AskOptions& options) const -> internal::ReplySlot<ReplyOf<A, M>> {
    using R = ReplyOf<A, M>;
    internal::ReplyMemory<R> reply;
    Status status;
    if (internal::AskAndWait(cell_.get(), Envelop(std::forward<M>(message), /*ask=*/true),
                             reply.get(), options, &status)) {
      return reply.Take();
    }
    return status;
  }
  template <typename M>
    requires(!Accepts<Api, M>)
  internal::this_message_is_not_in_the_Api_of_this_Ref Ask(M&& message,
                                                           AnyDuration = {}) const = delete;
  template <typename M, typename A = Api>
    requires Accepts<A, M> && internal::kCannotTravel<A, M>
  typename internal::TravelMistake<A, M>::Type Ask(M&& message, AnyDuration = {}) const = delete;

  // Sends the message and returns at once; the reply is awaited later (ask.h). An ask that could
  // not be sent is answered already, with the codes of Ask(). Thread-safe. Never suspends.
  template <typename M, typename A = Api>
    requires Accepts<A, M>
  auto AskAsync(M&& message, AnyDuration timeout = internal::kDefaultTimeout) const
      -> Pending<ReplyOf<A, M>> {
    return AskAsync<M, A>(std::forward<M>(message), AskOptions{.timeout = timeout});
  }
  template <typename M, typename A = Api>
    requires Accepts<A, M>
  auto AskAsync(M&& message, const AskOptions& options) const -> Pending<ReplyOf<A, M>> {
    return Pending<ReplyOf<A, M>>(
        internal::StartAsk(cell_.get(), Envelop(std::forward<M>(message), /*ask=*/true), options));
  }
  template <typename M>
    requires(!Accepts<Api, M>)
  internal::this_message_is_not_in_the_Api_of_this_Ref AskAsync(M&& message,
                                                                AnyDuration = {}) const = delete;

  // Asks the actor to stop and returns at once. Its waiting asks return CANCELLED, the running
  // handler ends, and queued messages become dead letters. No effect on a grain. Thread-safe. If
  // the actor is on another node that cannot be reached, the log says so.
  void Stop() const {
    if (cell_) internal::PostStop(*cell_);
  }

  // Stops the actor and waits until it and its children have been destroyed: its name is free, and
  // only its cancelled pipes may still use objects that it has borrowed. OK as well if it has stopped
  // before. Duration::max() waits as long as it takes. Suspends; blocks a plain thread.
  //   DEADLINE_EXCEEDED    The actor has been asked to stop and still runs.
  //   NOT_FOUND            The Ref is empty.
  //   INVALID_ARGUMENT     The timeout is zero or less.
  //   CANCELLED            The calling actor is being stopped itself; the other one has been asked
  //                        to stop.
  //   RESOURCE_EXHAUSTED   Too many handlers wait on the caller's worker; the actor has been asked
  //                        to stop.
  //   FAILED_PRECONDITION  Nothing has happened: the target is a grain, or it is the caller or an
  //                        ancestor of it, which would wait for its own end.
  //
  // For an actor on another node also:
  //   UNAVAILABLE          Its node is lost, and the actor with it.
  Status StopAndWait(Duration timeout) const {
    if (!cell_) return absl::NotFoundError("stop: the Ref is empty");
    return cell_->StopAndWait(timeout);
  }

  // Asks for a new object in the actor's place, and for its children too (Directive::kRestart).
  // Returns at once. The restart follows the running handler, even if the actor itself asks for it.
  // OnStop runs first, the mailbox stays, and a suspension ends. Thread-safe.
  //   NOT_FOUND            The Ref is empty.
  //   UNAVAILABLE          The actor has stopped.
  //   FAILED_PRECONDITION  The target is a grain, or its arguments cannot be copied.
  //
  // If the actor is on another node, the call waits until that node has accepted the request, at
  // most for the default timeout of asks. It suspends, or blocks a plain thread, and may fail with:
  //   UNAVAILABLE          The node cannot be reached; nothing has happened.
  //   DEADLINE_EXCEEDED    The outcome is unknown.
  Status Restart() const { return Request(internal::LifeOrder::kRestart); }

  // Asks the actor to handle no messages until it is resumed. Returns at once; the running
  // handler ends first. Messages are accepted and wait, asks within their deadlines, and the actor
  // is not passivated. A Resume() that comes before the actor has obeyed cancels the request, and
  // then neither ActorSuspended nor ActorResumed is published. Fails as Restart() does. Thread-safe.
  Status Suspend() const { return Request(internal::LifeOrder::kSuspend); }
  // Ends a suspension. No effect on an actor that is not suspended. Fails as Restart() does.
  // Thread-safe.
  Status Resume() const { return Request(internal::LifeOrder::kResume); }

  // Returns "/parent/child" for an actor, "kind/key" for a grain, the address of a remote actor
  // (System::Find() accepts it), and "" for an empty Ref.
  std::string path() const { return cell_ ? cell_->Path() : std::string(); }

  // Like path(), for repeated use: the target builds the string at the first call and keeps it.
  // Valid as long as any Ref to the target. Thread-safe.
  std::string_view path_view() const { return cell_ ? cell_->PathView() : std::string_view(); }

  // Returns the id of the target in its process, the same from each Ref to it; 0 for an empty Ref.
  uint64_t id() const { return cell_ ? cell_->id() : 0; }

  friend bool operator==(const Ref& a, const Ref& b) { return (a <=> b) == 0; }
  // Orders Refs for maps and sets. The order differs from one run of the process to the next.
  friend std::strong_ordering operator<=>(const Ref& a, const Ref& b) {
    if (a.cell_.get() == b.cell_.get()) return std::strong_ordering::equal;
    if (a.id() != b.id()) return a.id() <=> b.id();
    return internal::CompareProxies(*a.cell_, *b.cell_);
  }
  template <typename H>
  friend H AbslHashValue(H state, const Ref& ref) {
    return H::combine(std::move(state), ref.id());
  }

  // For the runtime itself.
  static Ref FromCell(internal::CellPtr<internal::Cell> cell) {
    Ref ref;
    ref.cell_ = std::move(cell);
    return ref;
  }
  const internal::CellPtr<internal::Cell>& cell() const { return cell_; }

 private:
  template <typename Other>
  friend class Ref;

  Status Request(internal::LifeOrder order) const {
    if (!cell_) return absl::NotFoundError("restart or suspend: the Ref is empty");
    return cell_->Request(order);
  }

  template <typename M>
  static internal::Envelope* Envelop(M&& message, bool ask) {
    using Signature = internal::SignatureFor<Api, std::remove_cvref_t<M>>;
    constexpr uint16_t kIndex =
        internal::IndexIn<Signature>(static_cast<const internal::SignaturesOf<Api>*>(nullptr));
    return internal::MakeEnvelope<Signature>(kIndex, ask, std::forward<M>(message));
  }

  internal::CellPtr<internal::Cell> cell_;
};

}  // namespace quern

template <typename Api>
struct std::hash<quern::Ref<Api>> {
  size_t operator()(const quern::Ref<Api>& ref) const { return static_cast<size_t>(ref.id()); }
};

#endif  // QUERN_RUNTIME_REF_H_
