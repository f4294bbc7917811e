// The type-erased description of one entry of a Protocol. It can destroy a message, and construct
// an error in the memory where the asker expects the reply. The address of kSignature<R(M)> is the
// key by which an actor finds its handler.

#ifndef QUERN_RUNTIME_INTERNAL_SIGNATURE_H_
#define QUERN_RUNTIME_INTERNAL_SIGNATURE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/internal/points_elsewhere.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Returns the name of T as the compiler prints it. For logs and errors only, not for the wire.
template <typename T>
constexpr std::string_view TypeName() {
  constexpr std::string_view all = __PRETTY_FUNCTION__;
  constexpr size_t begin = all.find("T = ") + 4;
  return all.substr(begin, all.find_first_of(";]", begin) - begin);
}

// The type of the asker's memory for a reply: StatusOr<R>, or Status for void.
template <typename R>
struct ReplySlotOf {
  using Type = StatusOr<R>;
};
template <>
struct ReplySlotOf<void> {
  using Type = Status;
};
template <typename R>
using ReplySlot = typename ReplySlotOf<R>::Type;

// Its address identifies a message type.
template <typename M>
inline constexpr char kMessageType = 0;

struct Signature {
  std::string_view message_name;
  const void* message_type;  // &kMessageType<M>
  uint32_t message_bytes;
  uint32_t reply_slot_bytes;
  void (*destroy_message)(void* message);  // null if the destructor is trivial
  void (*construct_error)(void* slot, Status status);
  void (*destroy_slot)(void* slot);
  bool is_read;
};

// The texts of compile errors: each is the return type of a deleted function.
template <typename Message>
struct this_message_cannot_be_moved_into_a_mailbox;
template <typename Message>
struct this_message_is_a_view_of_memory_that_its_sender_owns;
template <typename Message>
struct this_message_has_a_destructor_that_may_throw;
template <typename Message>
struct this_message_is_over_4_KiB_box_it;
template <typename Message>
struct this_message_is_aligned_over_16_bytes_box_it;
template <typename Message, typename Reply>
struct the_reply_to_this_message_is_a_pointer_a_reference_or_a_view;
template <typename Message, typename Reply>
struct the_reply_to_this_message_is_over_4_KiB_box_it;
template <typename Message>
struct this_message_holds_a_view_use_a_string_or_a_vector_or_declare_kQuernBorrows;
template <typename Message, typename Reply>
struct the_reply_to_this_message_holds_a_view_use_a_string_or_a_vector_or_declare_kQuernBorrows;
// Only with QUERN_STRICT (protocol.h).
template <typename Message>
struct this_message_has_a_member_that_is_a_pointer_or_a_view;

template <typename M, typename R>
auto ReplyMistakeOf() {
  if constexpr (std::is_void_v<R>) {
    return TypeTag<void>();
  } else if constexpr (std::is_reference_v<R> || std::is_pointer_v<R> || kIsView<R>) {
    return TypeTag<the_reply_to_this_message_is_a_pointer_a_reference_or_a_view<M, R>>();
  } else if constexpr (sizeof(R) > kMessageBytesMax) {
    return TypeTag<the_reply_to_this_message_is_over_4_KiB_box_it<M, R>>();
  } else if constexpr (HoldsView<R>()) {
    return TypeTag<
        the_reply_to_this_message_holds_a_view_use_a_string_or_a_vector_or_declare_kQuernBorrows<
            M, R>>();
  } else {
    return TypeTag<void>();
  }
}
template <typename S>
auto SignatureMistakeOf() {
  using M = typename SignatureParts<S>::Message;
  if constexpr (kIsView<M>) {
    return TypeTag<this_message_is_a_view_of_memory_that_its_sender_owns<M>>();
  } else if constexpr (!std::is_move_constructible_v<M>) {
    return TypeTag<this_message_cannot_be_moved_into_a_mailbox<M>>();
  } else if constexpr (!std::is_nothrow_destructible_v<M>) {
    return TypeTag<this_message_has_a_destructor_that_may_throw<M>>();
  } else if constexpr (sizeof(M) > kMessageBytesMax) {
    return TypeTag<this_message_is_over_4_KiB_box_it<M>>();
  } else if constexpr (alignof(M) > kMessageAlignmentMax) {
    return TypeTag<this_message_is_aligned_over_16_bytes_box_it<M>>();
  } else if constexpr (HoldsView<M>()) {
    return TypeTag<
        this_message_holds_a_view_use_a_string_or_a_vector_or_declare_kQuernBorrows<M>>();
#ifdef QUERN_STRICT
  } else if constexpr (!kBorrows<M> && PointsElsewhere<M>()) {
    return TypeTag<this_message_has_a_member_that_is_a_pointer_or_a_view<M>>();
#endif
  } else {
    return ReplyMistakeOf<M, typename SignatureParts<S>::Reply>();
  }
}
template <typename S>
using SignatureMistake = typename decltype(SignatureMistakeOf<S>())::Type;

template <typename S>
constexpr Signature MakeSignature() {
  using M = typename SignatureParts<S>::Message;
  using R = typename SignatureParts<S>::Reply;
  static_assert(std::is_void_v<SignatureMistake<S>>,
                "a message and its reply own their data, and have at most 4 KiB");
  Signature s{};
  s.message_name = TypeName<M>();
  s.message_type = &kMessageType<M>;
  s.message_bytes = sizeof(M);
  s.is_read = kIsRead<M>;
  s.reply_slot_bytes = sizeof(ReplySlot<R>);
  if constexpr (!std::is_trivially_destructible_v<M>) {
    s.destroy_message = [](void* message) { std::destroy_at(static_cast<M*>(message)); };
  }
  s.construct_error = [](void* slot, Status status) {
    std::construct_at(static_cast<ReplySlot<R>*>(slot), std::move(status));
  };
  s.destroy_slot = [](void* slot) { std::destroy_at(static_cast<ReplySlot<R>*>(slot)); };
  return s;
}

template <typename S>
inline constexpr Signature kSignature = MakeSignature<S>();

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SIGNATURE_H_
