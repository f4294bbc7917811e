// Finds the member function of a class that handles each message, at compile time, and stores them
// in one flat table per class. The key is the signature; the index in the Api is a hint.
//
//   const HandlerTable& table = kHandlerTable<Counter, CounterApi>;
//   if (Thunk thunk = table.Find(*envelope)) thunk(&counter, envelope, context);
//
// A handler is exactly one of On(const M&), On(M&&) and On(M), optionally followed by a Context&.
// It may be const, noexcept or inherited. For a reply R it returns R or StatusOr<R>; for void, void
// or Status. Or it returns void and takes a Deferred<R> as its last parameter, to answer later.

#ifndef QUERN_RUNTIME_INTERNAL_HANDLER_TABLE_H_
#define QUERN_RUNTIME_INTERNAL_HANDLER_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "quern/runtime/deferred.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/result_of.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern {
class Context;
}

namespace quern::internal {

// Runs the handler and answers an ask. Does not end the envelope. May suspend. Throws what the
// handler throws; the ask is then not answered.
using Thunk = void (*)(void* actor, Envelope* envelope, Context& context);

struct HandlerTable {
  const Signature* const* signatures;
  const Thunk* thunks;
  uint16_t count;
  // For each message, whether its handler leaves it unchanged, so that it can be handled again.
  // Null: no handler does.
  const bool* keeps_message = nullptr;
  // For each message, whether its handler takes a Deferred. Null: that is not known.
  const bool* defers = nullptr;

  // Returns null if the class has no handler for the message.
  Thunk Find(const Envelope& e) const {
    if (e.index_hint < count && signatures[e.index_hint] == e.signature) [[likely]] {
      return thunks[e.index_hint];
    }
    for (uint16_t i = 0; i < count; ++i) {
      if (signatures[i] == e.signature) return thunks[i];
    }
    return nullptr;
  }

  bool KeepsMessage(const Envelope& e) const {
    for (uint16_t i = 0; keeps_message != nullptr && i < count; ++i) {
      if (signatures[i] == e.signature) return keeps_message[i];
    }
    return false;
  }
};

enum class Pass : uint8_t { kConstRef, kMove, kValue };

// The parameters that may follow the message: nothing, a Context&, a Deferred, or both in this
// order.
template <typename... Rest>
struct Trailing {
  static constexpr bool kValid = false;
  static constexpr bool kWrongOrder = false;
};
template <>
struct Trailing<> {
  static constexpr bool kValid = true;
  static constexpr bool kContext = false;
  using Deferral = void;
};
template <>
struct Trailing<Context&> : Trailing<> {
  static constexpr bool kContext = true;
};
template <typename R>
struct Trailing<Deferred<R>> : Trailing<> {
  using Deferral = Deferred<R>;
};
template <typename R>
struct Trailing<Context&, Deferred<R>> : Trailing<Deferred<R>> {
  static constexpr bool kContext = true;
};
template <typename R>
struct Trailing<Deferred<R>, Context&> {
  static constexpr bool kValid = false;
  static constexpr bool kWrongOrder = true;
};

template <typename Ret, Pass kPassBy, typename... Rest>
struct HandlerForm : Trailing<Rest...> {
  using Return = Ret;
  static constexpr Pass kPass = kPassBy;
};

// Detects the form of a handler from the address of the member, so that implicit conversions play
// no part: exactly one of these overloads fits a valid handler, and exactly one member of the class
// fits it. M is a parameter of the class, not of the functions, because otherwise one overload
// would be preferred over another.
template <typename M>
struct Forms {
  template <typename Ret, typename C, typename... Rest>
  static HandlerForm<Ret, Pass::kConstRef, Rest...> Of(Ret (C::*)(const M&, Rest...));
  template <typename Ret, typename C, typename... Rest>
  static HandlerForm<Ret, Pass::kConstRef, Rest...> Of(Ret (C::*)(const M&, Rest...) const);
  template <typename Ret, typename C, typename... Rest>
  static HandlerForm<Ret, Pass::kMove, Rest...> Of(Ret (C::*)(M&&, Rest...));
  template <typename Ret, typename C, typename... Rest>
  static HandlerForm<Ret, Pass::kMove, Rest...> Of(Ret (C::*)(M&&, Rest...) const);
  template <typename Ret, typename C, typename... Rest>
  static HandlerForm<Ret, Pass::kValue, Rest...> Of(Ret (C::*)(M, Rest...));
  template <typename Ret, typename C, typename... Rest>
  static HandlerForm<Ret, Pass::kValue, Rest...> Of(Ret (C::*)(M, Rest...) const);
};

// Uses SFINAE, because the requires-expressions of g++ 12 ignore access control here.
template <typename A, typename M>
decltype(Forms<M>::Of(&A::On)) DetectForm(int);
template <typename A, typename M, typename = typename A::IsFunctionActor>
decltype(Forms<M>::Of(&A::operator())) DetectForm(int);
template <typename A, typename M>
void DetectForm(...);

template <typename Form>
constexpr bool IsHandlerForm() {
  if constexpr (std::is_void_v<Form>) {
    return false;
  } else {
    return Form::kValid;
  }
}

// The slow path, for messages for which the above finds no single handler: it tries one exact
// member type at a time. It finds handlers that are templates, and distinguishes no handler from
// several.
template <typename Ret, typename C, typename... Args>
struct ExactMember {
  using Plain = Ret (C::*)(Args...);
  using Const = Ret (C::*)(Args...) const;
};
template <typename A, typename Member>
decltype((void)static_cast<Member>(&A::On), std::true_type()) HasMember(int);
template <typename A, typename Member>
std::false_type HasMember(...);

template <typename A, typename Ret, typename... Args>
constexpr int CountExact() {
  using Member = ExactMember<Ret, A, Args...>;
  return int{decltype(HasMember<A, typename Member::Plain>(0))::value} +
         int{decltype(HasMember<A, typename Member::Const>(0))::value};
}

// All forms with the same trailing parameters and return type.
template <typename A, typename M, typename Ret, typename... Rest>
struct ExactForms {
  static constexpr int kConstRefs = CountExact<A, Ret, const M&, Rest...>();
  static constexpr int kMoves = CountExact<A, Ret, M&&, Rest...>();
  static constexpr int kValues = CountExact<A, Ret, M, Rest...>();
  static constexpr int kCount = kConstRefs + kMoves + kValues;
  using Type = HandlerForm<Ret,
                           kConstRefs != 0 ? Pass::kConstRef
                           : kMoves != 0   ? Pass::kMove
                                           : Pass::kValue,
                           Rest...>;
};
struct NoForms {
  static constexpr int kCount = 0;
  using Type = void;
};
template <typename... Forms>
struct FirstOf : NoForms {};
template <typename First, typename... More>
struct FirstOf<First, More...> : std::conditional_t<First::kCount != 0, First, FirstOf<More...>> {};
template <typename... Forms>
struct AllForms {
  static constexpr int kCount = (Forms::kCount + ...);
  using Type = std::conditional_t<kCount == 1, typename FirstOf<Forms...>::Type, void>;
};

template <typename A, typename M, typename R>
using SlowForms =
    AllForms<ExactForms<A, M, R>, ExactForms<A, M, R, Context&>, ExactForms<A, M, ReplySlot<R>>,
             ExactForms<A, M, ReplySlot<R>, Context&>, ExactForms<A, M, void, Deferred<R>>,
             ExactForms<A, M, void, Context&, Deferred<R>>>;

// Returns the form of the only handler for the message of S, or void.
template <typename A, typename S>
auto FindForm() {
  using M = typename SignatureParts<S>::Message;
  using R = typename SignatureParts<S>::Reply;
  using Quick = decltype(DetectForm<A, M>(0));
  if constexpr (IsHandlerForm<Quick>()) {
    return TypeTag<Quick>();
  } else {
    return TypeTag<typename SlowForms<A, M, R>::Type>();
  }
}
template <typename A, typename S>
using FormFor = typename decltype(FindForm<A, S>())::Type;

template <typename A, typename S>
inline constexpr bool kHasHandler = !std::is_void_v<FormFor<A, S>>;

template <typename Form>
constexpr bool IsInWrongOrder() {
  if constexpr (std::is_void_v<Form> || IsHandlerForm<Form>()) {
    return false;
  } else {
    return Form::kWrongOrder;
  }
}

template <typename A, typename S>
inline constexpr bool kHasManyHandlers =
    !kHasHandler<A, S> &&
    (SlowForms<A, typename SignatureParts<S>::Message, typename SignatureParts<S>::Reply>::kCount >
     1);

// Returns true if the handler returns what the Api declares, or takes a Deferred for it.
template <typename Form, typename R>
constexpr bool FormFits() {
  using Return = typename Form::Return;
  if constexpr (std::is_void_v<typename Form::Deferral>) {
    return std::is_same_v<Return, R> || std::is_same_v<Return, ReplySlot<R>>;
  } else {
    return std::is_void_v<Return> && std::is_same_v<typename Form::Deferral, Deferred<R>>;
  }
}

template <typename A, typename S>
constexpr bool HandlerFits() {
  if constexpr (kHasHandler<A, S>) {
    return FormFits<FormFor<A, S>, typename SignatureParts<S>::Reply>();
  } else {
    return false;
  }
}

template <typename A, typename... S>
constexpr bool HandlesAll(const SignatureList<S...>*) {
  return (HandlerFits<A, S>() && ...);
}

// All messages that an A can receive: those of its Api, and those that only it sends to itself.
template <typename A>
using HandledBy = typename A::Handled;

// True if A has exactly one valid handler for every message of Api.
template <typename A, typename Api>
inline constexpr bool kHandles = HandlesAll<A>(static_cast<const SignaturesOf<Api>*>(nullptr));
template <typename A>
inline constexpr bool kHandlesAll = kHandles<A, HandledBy<A>>;

// The texts of compile errors: each is the return type of a deleted function, so that the first
// error line names the mistake at the call that caused it.
template <typename Actor, typename Message>
struct this_actor_has_no_public_handler_On_for_this_message_of_its_Api;
template <typename Actor, typename Message>
struct this_handler_On_must_take_the_message_then_the_Context_then_the_Deferred;
template <typename Actor, typename Message>
struct this_actor_has_more_than_one_handler_On_for_this_message;
template <typename Actor, typename Message, typename Expected>
struct this_handler_On_must_return_the_reply_that_the_Api_declares_or_StatusOr_of_it;
template <typename Actor, typename Message, typename Expected>
struct this_handler_On_must_return_void_and_take_a_Deferred_of_the_reply_that_the_Api_declares;

// Called only if there is a mistake, so that correct programs do not pay for the recursion.
template <typename A, typename S, typename... More>
auto FirstHandlerMistake(const SignatureList<S, More...>*) {
  using M = typename SignatureParts<S>::Message;
  using R = typename SignatureParts<S>::Reply;
  if constexpr (kHasManyHandlers<A, S>) {
    return TypeTag<this_actor_has_more_than_one_handler_On_for_this_message<A, M>>();
  } else if constexpr (IsInWrongOrder<decltype(DetectForm<A, M>(0))>()) {
    return TypeTag<
        this_handler_On_must_take_the_message_then_the_Context_then_the_Deferred<A, M>>();
  } else if constexpr (!kHasHandler<A, S>) {
    return TypeTag<this_actor_has_no_public_handler_On_for_this_message_of_its_Api<A, M>>();
  } else if constexpr (HandlerFits<A, S>()) {
    return FirstHandlerMistake<A>(static_cast<const SignatureList<More...>*>(nullptr));
  } else if constexpr (std::is_void_v<typename FormFor<A, S>::Deferral>) {
    return TypeTag<
        this_handler_On_must_return_the_reply_that_the_Api_declares_or_StatusOr_of_it<A, M, R>>();
  } else {
    return TypeTag<
        this_handler_On_must_return_void_and_take_a_Deferred_of_the_reply_that_the_Api_declares<
            A, M, R>>();
  }
}
template <typename A>
auto HandlerMistakeOf() {
  if constexpr (kHandlesAll<A>) {
    return TypeTag<void>();
  } else {
    return FirstHandlerMistake<A>(static_cast<const SignaturesOf<HandledBy<A>>*>(nullptr));
  }
}
template <typename A>
using HandlerMistake = typename decltype(HandlerMistakeOf<A>())::Type;

// Passes the message as the handler's parameter requires.
template <Pass kPass, typename M>
decltype(auto) PassMessage(Envelope* e) {
  if constexpr (kPass == Pass::kConstRef) {
    return *static_cast<const M*>(kIsWorthSharing<M> ? e->view() : e->storage());
  } else {
    return std::move(*static_cast<M*>(kIsWorthSharing<M> ? e->message() : e->storage()));
  }
}

template <typename Form, typename S, typename Target>
decltype(auto) CallHandler(Target& target, Envelope* e, Context& context) {
  using M = typename SignatureParts<S>::Message;
  auto&& message = PassMessage<Form::kPass, M>(e);
  using Passed = decltype(message);
  if constexpr (!std::is_void_v<typename Form::Deferral>) {
    typename Form::Deferral deferred(DeferredReply(e, context));
    if constexpr (Form::kContext) {
      return target.On(static_cast<Passed>(message), context, std::move(deferred));
    } else {
      return target.On(static_cast<Passed>(message), std::move(deferred));
    }
  } else if constexpr (Form::kContext) {
    return target.On(static_cast<Passed>(message), context);
  } else {
    return target.On(static_cast<Passed>(message));
  }
}

// Counts and logs an error that a handler returned for a tell, which has no asker to receive it.
void ReportFailedTell(const Envelope& envelope, const Status& status);

// Notes an error that a handler returned for an ask, whether or not the asker still waits.
void NoteHandlerError(const Status& status);

// Answers an ask with what the handler returned. For a tell, reports an error.
template <typename R, typename Return>
void AnswerWith(Envelope* e, Return reply) {
  if (e->is_ask()) {
    if constexpr (!std::is_same_v<Return, R>) {
      if (!reply.ok()) [[unlikely]]
        NoteHandlerError(StatusOf(reply));
    }
    if (!ClaimReply(e)) return;
    [[maybe_unused]] const auto* const slot =
        std::construct_at(static_cast<ReplySlot<R>*>(e->ask().slot), std::move(reply));
    if constexpr (!std::is_same_v<Return, R>) {
      if (!slot->ok()) ReviseReturnedError(e);
    }
    FinishReply(e);
  } else if constexpr (!std::is_same_v<Return, R>) {
    if (!reply.ok()) ReportFailedTell(*e, StatusOf(reply));
  }
}

template <typename Form, typename S, typename Target>
void RunForm(Target& target, Envelope* e, Context& context) {
  using R = typename SignatureParts<S>::Reply;
  // Only handlers with a Context can put a message aside, so only they need the mark.
  if constexpr (Form::kPass != Pass::kConstRef && Form::kContext) e->flags |= Envelope::kTaken;
  if constexpr (!std::is_void_v<typename Form::Deferral>) {
    CallHandler<Form, S>(target, e, context);
  } else if constexpr (std::is_void_v<typename Form::Return>) {
    CallHandler<Form, S>(target, e, context);
    if (e->is_ask()) AnswerWith<R>(e, Status());
  } else {
    AnswerWith<R, typename Form::Return>(e, CallHandler<Form, S>(target, e, context));
  }
}

// Adapts the functions of a FunctionActor to RunForm().
template <typename A>
struct FunctionCaller {
  A& actor;

  template <typename... Args>
  decltype(auto) On(Args&&... args) {
    return actor(std::forward<Args>(args)...);
  }
};

template <typename A, typename S>
void RunHandler(void* actor_ptr, Envelope* e, Context& context) {
  A& actor = *static_cast<A*>(actor_ptr);
  if constexpr (requires { typename A::IsFunctionActor; }) {
    FunctionCaller<A> caller{actor};
    RunForm<FormFor<A, S>, S>(caller, e, context);
  } else {
    RunForm<FormFor<A, S>, S>(actor, e, context);
  }
}

template <typename Form>
inline constexpr bool kKeepsMessage =
    Form::kPass == Pass::kConstRef && std::is_void_v<typename Form::Deferral>;

template <typename A, typename List>
struct HandlerTableOf;
template <typename A, typename... S>
struct HandlerTableOf<A, SignatureList<S...>> {
  static constexpr const Signature* kSignatures[sizeof...(S) + 1] = {&kSignature<S>..., nullptr};
  static constexpr Thunk kThunks[sizeof...(S) + 1] = {&RunHandler<A, S>..., nullptr};
  static constexpr bool kKeeps[sizeof...(S) + 1] = {kKeepsMessage<FormFor<A, S>>..., false};
  static constexpr bool kDefers[sizeof...(S) + 1] = {
      !std::is_void_v<typename FormFor<A, S>::Deferral>..., false};
  static constexpr HandlerTable kTable = {kSignatures, kThunks, sizeof...(S), kKeeps, kDefers};
};

// Instantiate it only if kHandles<A, Api>.
template <typename A, typename Api>
inline constexpr const HandlerTable& kHandlerTable = HandlerTableOf<A, SignaturesOf<Api>>::kTable;

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HANDLER_TABLE_H_
