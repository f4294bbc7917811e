// A Protocol lists the messages that an actor or grain accepts, each with the type of its reply.
//
//   struct CounterApi : quern::Protocol<int64_t(Get), void(Add)> {
//     static constexpr std::string_view kKind = "counter";  // grains, and actors spawned by kind
//   };
//   static_assert(quern::Accepts<CounterApi, Add>);
//   static_assert(std::same_as<quern::ReplyOf<CounterApi, Get>, int64_t>);
//
// Callers include only this struct, the Api, and never the actor behind it. The messages may be
// incomplete types here. Each message is listed once, and is a value: neither a pointer nor a
// reference.
//
// Every handler may return an error instead of its reply. So Status(Save) means void(Save), and
// StatusOr<int>(Load) means int(Load): an error never arrives inside an OK.
//
// A message or a reply that holds a std::string_view or a std::span does not compile, because it may outlive
// what that refers to. A struct whose views stay valid, such as those of literals, declares
// `static constexpr bool kQuernBorrows = true`. If QUERN_STRICT is defined before the first header, a message
// with a raw pointer as a member needs that, too.

#ifndef QUERN_RUNTIME_PROTOCOL_H_
#define QUERN_RUNTIME_PROTOCOL_H_

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "quern/runtime/status.h"

namespace quern {

template <typename... Signatures>
struct Protocol;

template <typename Api>
class Ref;

namespace internal {

template <typename T>
struct TypeTag {
  using Type = T;
};

template <typename Signature>
struct SignatureTag {};

template <typename Signature>
struct SignatureParts;
template <typename R, typename M>
struct SignatureParts<R(M)> {
  using Reply = R;
  using Message = M;
};
template <typename M>
struct SignatureParts<Status(M)> : SignatureParts<void(M)> {};
template <typename R, typename M>
struct SignatureParts<StatusOr<R>(M)> : SignatureParts<R(M)> {};

template <typename... Signatures>
struct SignatureList : SignatureTag<Signatures>... {
  static constexpr size_t kCount = sizeof...(Signatures);
};

template <typename... Signatures>
SignatureList<Signatures...> ListOf(const Protocol<Signatures...>*);

// The SignatureList of an Api (a struct derived from Protocol, or a Protocol itself).
template <typename Api>
using SignaturesOf = decltype(ListOf(static_cast<const Api*>(nullptr)));

// Overload resolution over the base classes finds the signature of a message, without recursion.
template <typename M, typename R>
TypeTag<R(M)> FindSignature(const SignatureTag<R(M)>*);
template <typename M>
TypeTag<void> FindSignature(...);

template <typename Api, typename M>
using SignatureFor =
    typename decltype(FindSignature<M>(static_cast<const SignaturesOf<Api>*>(nullptr)))::Type;

template <typename Signature, typename... Signatures>
constexpr uint16_t IndexIn(const SignatureList<Signatures...>*) {
  uint16_t index = 0;
  (void)((std::is_same_v<Signature, Signatures> || (++index, false)) || ...);
  return index;
}

// True for a valid entry of a Protocol, which is Reply(Message) with a value as the message.
template <typename Signature>
inline constexpr bool kIsSignature = false;
template <typename R, typename M>
inline constexpr bool kIsSignature<R(M)> = std::is_object_v<M> && !std::is_pointer_v<M>;

template <typename M, typename... Messages>
inline constexpr int kTimes = (int{__is_same(M, Messages)} + ...);
template <typename... Messages>
inline constexpr bool kDiffer = ((kTimes<Messages, Messages...> == 1) && ...);

template <typename... Signatures>
constexpr bool MessagesDiffer() {
  return kDiffer<typename SignatureParts<Signatures>::Message...>;
}

// An Api extended by the private messages of its actor.
template <typename Api, typename List, typename... Private>
struct JoinedProtocol;
template <typename Api, typename... Signatures, typename... Private>
struct JoinedProtocol<Api, SignatureList<Signatures...>, Private...>
    : Protocol<Signatures..., Private...> {};
template <typename Api, typename... Private>
struct WithPrivateOf {
  using Type = JoinedProtocol<Api, SignaturesOf<Api>, Private...>;
};
template <typename Api>
struct WithPrivateOf<Api> {
  using Type = Api;
};
template <typename Api, typename... Private>
using WithPrivate = typename WithPrivateOf<Api, Private...>::Type;

template <typename Narrow, typename... Signatures>
constexpr bool CoveredBy(const SignatureList<Signatures...>*) {
  return (std::is_base_of_v<SignatureTag<Signatures>, Narrow> && ...);
}

}  // namespace internal

template <typename... Signatures>
struct Protocol {
  static constexpr bool kWellFormed = (internal::kIsSignature<Signatures> && ...);
  static_assert(kWellFormed, "a Protocol lists Reply(Message), each message a value");
  static_assert(
      [] {
        if constexpr (kWellFormed) return internal::MessagesDiffer<Signatures...>();
        return true;
      }(),
      "each message stands once in a Protocol");
};

// True for a message that only reads its grain, so that AskOptions::max_age applies to it. Such a struct has
// `static constexpr bool kQuernRead = true`, and a const handler. Specialise this for a protobuf message.
template <typename M>
inline constexpr bool kIsRead = requires { requires M::kQuernRead; };

// True when Api has a signature for the message type M.
template <typename Api, typename M>
concept Accepts = !std::is_void_v<internal::SignatureFor<Api, std::remove_cvref_t<M>>>;

// The type of the reply of `Api` to `M`.
template <typename Api, typename M>
using ReplyOf =
    typename internal::SignatureParts<internal::SignatureFor<Api, std::remove_cvref_t<M>>>::Reply;

// True when every message of Narrow is one of Wide with the same reply.
template <typename Wide, typename Narrow>
concept Covers = internal::CoveredBy<internal::SignaturesOf<Wide>>(
    static_cast<const internal::SignaturesOf<Narrow>*>(nullptr));

}  // namespace quern

#endif  // QUERN_RUNTIME_PROTOCOL_H_
