// AnyActor is the base of an actor that accepts every message of every Api. It is meant for
// routers, proxies and tools.
//
//   struct Spread : quern::AnyActor {
//     explicit Spread(std::vector<quern::Ref<WorkerApi>> to) : to_(std::move(to)) {}
//     void OnAny(const quern::AnyMessage&, quern::Context& context) {
//       (void)context.Forward(to_[next_++ % to_.size()]);
//     }
//     std::vector<quern::Ref<WorkerApi>> to_;
//     size_t next_ = 0;
//   };
//   auto spread = quern::As<WorkerApi>(system.Spawn<Spread>("spread", workers).value());
//
// The compiler checks nothing here: the caller of As() states which messages the actor can take. An
// AnyActor forwards a message, stashes it, or reads it if it knows the type; it cannot answer by
// itself. An ask that it neither forwards nor stashes is answered ABORTED, like any ask that its
// handler leaves without an answer.
//
// Owner only, as every actor.

#ifndef QUERN_RUNTIME_ANY_ACTOR_H_
#define QUERN_RUNTIME_ANY_ACTOR_H_

#include <string_view>

#include "quern/runtime/actor.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/actor_class.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/ref.h"

namespace quern {

// The Api of an AnyActor's Ref. It has no messages of its own.
struct AnyApi : Protocol<> {};

// A message whose type the compiler does not know. Valid until the handler returns.
class AnyMessage {
 public:
  // Returns the name of the message's type as the compiler writes it, for logs.
  std::string_view name() const { return envelope_->signature->message_name; }

  // Returns true for an ask, false for a tell.
  bool is_ask() const { return envelope_->is_ask(); }

  // Returns the message if it is an M, else null.
  template <typename M>
  const M* As() const {
    if (envelope_->signature->message_type != &internal::kMessageType<M>) return nullptr;
    return static_cast<const M*>(envelope_->view());
  }

  // For the runtime itself.
  explicit AnyMessage(internal::Envelope* envelope) : envelope_(envelope) {}

 private:
  internal::Envelope* const envelope_;
};

// The base class. A derived class defines a public member void OnAny(const AnyMessage&, Context&).
class AnyActor : public Actor<AnyApi> {
 protected:
  AnyActor() = default;
};

// Returns a Ref to the same actor that takes the messages of Api.
template <typename Api>
Ref<Api> As(const Ref<AnyApi>& any) {
  return Ref<Api>::FromCell(any.cell());
}

namespace internal {

template <typename A>
void RunAny(void* actor, Envelope* envelope, Context& context) {
  static_cast<A*>(actor)->OnAny(AnyMessage(envelope), context);
}
template <typename A>
constexpr Thunk AnyThunk() {
  return &RunAny<A>;
}

}  // namespace internal
}  // namespace quern

#endif  // QUERN_RUNTIME_ANY_ACTOR_H_
