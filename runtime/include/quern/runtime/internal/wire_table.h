// Encodes and decodes the messages of one Api for other nodes. The table is instantiated where a
// Ref can be remote (a grain, a hosted actor, a spawn in another datacenter, a Ref in a message).
// There a missing Codec becomes a compile error. An actor whose Api can have a table has one, too,
// so that other nodes can find it.

#ifndef QUERN_RUNTIME_INTERNAL_WIRE_TABLE_H_
#define QUERN_RUNTIME_INTERNAL_WIRE_TABLE_H_

#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/codec_mistake.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Describes the bytes of a message or reply, for tools that convert them to text.
struct WireForm {
  enum class Kind : uint8_t { kNothing, kSchema, kProtobuf, kString, kInteger, kReal, kBool, kOwn };

  Kind kind = Kind::kNothing;                     // kOwn: only its Codec understands them
  const Schema* schema = nullptr;                 // with kSchema
  std::string_view (*protobuf_name)() = nullptr;  // with kProtobuf
  bool is_unsigned = false;                       // with kInteger
  bool has_layout = false;                        // with kSchema: it is read by that schema
  ProtobufType (*protobuf)() = nullptr;           // with kProtobuf
  // For a message that carries encoded values, as a Batch does: their layout, if any, and a trial decoding of one.
  const Schema* carried = nullptr;
  Status (*read_carried)(std::string_view bytes) = nullptr;
  bool may_hide_names = false;  // with has_layout: its bytes need CheckEnumValues()
};

template <typename T>
Status DecodeAndDrop(std::string_view bytes) {
  return Codec<T>::Decode(bytes, std::make_unique<T>().get());
}

template <typename T>
constexpr WireForm WireFormOf() {
  using Kind = WireForm::Kind;
  if constexpr (std::is_void_v<T>) {
    return {Kind::kNothing};
  } else if constexpr (std::is_same_v<T, std::string>) {
    return {Kind::kString};
  } else if constexpr (std::is_same_v<T, bool>) {
    return {Kind::kBool};
  } else if constexpr (std::is_arithmetic_v<T>) {
    return {std::is_floating_point_v<T> ? Kind::kReal : Kind::kInteger, nullptr, nullptr,
            std::is_unsigned_v<T>};
  } else if constexpr (requires { Codec<T>::kIsDerived; }) {
    WireForm form{Kind::kSchema, &MessageSchema<T>(), nullptr, false, IsReadBySchema<T>};
    form.may_hide_names = IsReadBySchema<T> && InspectType<T>().may_hide_names;
    return form;
  } else if constexpr (requires { Codec<T>::kIsProtobuf; }) {
    return {
        Kind::kProtobuf, nullptr, []() -> std::string_view { return T::descriptor()->full_name(); },
        false,           false,   &ProtobufTypeOf<T>};
  } else if constexpr (requires { requires CanEncodeAndDecode<typename Codec<T>::Carried>; }) {
    using Carried = typename Codec<T>::Carried;
    WireForm form{Kind::kOwn};
    form.carried = LayoutSchema<Carried>();
    if constexpr (std::is_default_constructible_v<Carried>)
      form.read_carried = &DecodeAndDrop<Carried>;
    return form;
  } else {
    return {Kind::kOwn};
  }
}

struct WireEntry {
  const Signature* signature;
  std::string_view (*type_name)();
  void (*encode)(const void* message, std::string* out);
  // Decodes a message. It constructs one at `message` even if it fails.
  Status (*decode)(std::string_view bytes, void* message);
  // Encodes the value in a reply slot, or returns the error that the slot holds.
  Status (*encode_reply)(const void* slot, std::string* out);
  // Constructs a reply slot from bytes, with the value or DATA_LOSS.
  void (*decode_reply)(std::string_view bytes, void* slot);
  WireForm message_form;
  WireForm reply_form;
  const void** layouts;  // holds the result of LayoutsOf() from its first call on
  // Construct a message or a reply slot at `to`.
  void (*move_message)(void* from, void* to);
  void (*move_reply)(void* from, void* to);
  // Returns the struct in a reply slot that is OK. Null unless `reply_form` has a layout.
  const void* (*reply_value)(const void* slot);
};

struct WireTable {
  std::string_view kind;  // Api::kKind
  const WireEntry* entries;
  uint16_t count;
  bool has_reads = false;  // see kIsRead

  const WireEntry* FindType(std::string_view type_name) const {
    for (uint16_t i = 0; i < count; ++i) {
      if (entries[i].type_name() == type_name) return &entries[i];
    }
    return nullptr;
  }
  const WireEntry* Find(const Envelope& e) const {
    if (e.index_hint < count && entries[e.index_hint].signature == e.signature) {
      return &entries[e.index_hint];
    }
    for (uint16_t i = 0; i < count; ++i) {
      if (entries[i].signature == e.signature) return &entries[i];
    }
    return nullptr;
  }
};

template <typename T>
void MoveConstruct(void* from, void* to) noexcept {
  ::new (to) T(static_cast<T&&>(*static_cast<T*>(from)));
}

template <typename R>
const void* ValueInSlot(const void* slot) {
  return std::addressof(**static_cast<const StatusOr<R>*>(slot));
}

template <typename S>
constexpr WireEntry MakeWireEntry() {
  using M = typename SignatureParts<S>::Message;
  using R = typename SignatureParts<S>::Reply;
  WireEntry entry{};
  entry.signature = &kSignature<S>;
  entry.message_form = WireFormOf<M>();
  entry.reply_form = WireFormOf<R>();
  entry.layouts = &derived_from<S>;
  entry.move_message = &MoveConstruct<M>;
  entry.move_reply = &MoveConstruct<ReplySlot<R>>;
  if constexpr (WireFormOf<R>().has_layout) entry.reply_value = &ValueInSlot<R>;
  entry.type_name = []() -> std::string_view { return Codec<M>::kName; };
  entry.encode = [](const void* message, std::string* out) {
    Codec<M>::Encode(*static_cast<const M*>(message), out);
  };
  entry.decode = [](std::string_view bytes, void* message) -> Status {
    // The caller catches exceptions of the Codec and then destroys the message, so it must exist:
    // a default constructor that throws terminates the program.
    M* const made = [message]() noexcept { return ::new (message) M(); }();
    return Codec<M>::Decode(bytes, made);
  };
  entry.encode_reply = [](const void* slot, std::string* out) -> Status {
    if constexpr (std::is_void_v<R>) {
      (void)out;
      return *static_cast<const Status*>(slot);
    } else {
      const auto& reply = *static_cast<const StatusOr<R>*>(slot);
      if (reply.ok()) Codec<R>::Encode(*reply, out);
      return reply.status();
    }
  };
  entry.decode_reply = [](std::string_view bytes, void* slot) {
    if constexpr (std::is_void_v<R>) {
      ::new (slot) Status();
      (void)bytes;
    } else {
      R value{};
      Status status = Codec<R>::Decode(bytes, &value);
      if (status.ok()) {
        ::new (slot) StatusOr<R>(std::move(value));
      } else {
        ::new (slot) StatusOr<R>(WithCausesOf(absl::DataLossError(status.message()), status));
      }
    }
  };
  return entry;
}

// The texts of compile errors: each is the return type of a deleted function.
template <typename Target, typename Message, typename... Reason>
struct this_message_has_no_quern_Codec_and_so_cannot_reach_a_target_that_may_be_remote;
template <typename Target, typename Message>
struct
    this_message_needs_a_static_constexpr_string_view_kQuernName_to_reach_a_target_that_may_be_remote;
template <typename Target, typename Reply, typename... Reason>
struct this_reply_has_no_quern_Codec_and_so_cannot_come_from_a_target_that_may_be_remote;
template <typename Api>
struct this_Api_needs_a_static_constexpr_string_view_kKind;

template <typename Api>
concept HasKind = requires {
  { Api::kKind } -> std::convertible_to<std::string_view>;
};

template <typename... S>
constexpr bool AllHaveCodecs(const SignatureList<S...>*) {
  return ((HasCodec<typename SignatureParts<S>::Message> &&
           HasBytes<typename SignatureParts<S>::Reply>) &&
          ...);
}
// Messages of an Api without a kind are not checked, because most of them never leave their node.
template <typename Api>
constexpr bool HasCodecs() {
  if constexpr (HasKind<Api>) {
    return AllHaveCodecs(static_cast<const SignaturesOf<Api>*>(nullptr));
  } else {
    return false;
  }
}

// Messages may contain Refs, whose Apis have messages with Refs again. StuckApi<T>() searches the
// Apis behind the Refs in T for one without a kind or Codecs, whose actors could not be reached. It
// returns its TypeTag, or TypeTag<void> if there is none. `Seen` are being searched already.
template <typename T, typename... Seen>
auto StuckApi();

template <typename... Seen, typename First, typename... More>
auto FirstStuckApi(TypeList<First, More...>) {
  using Found = decltype(StuckApi<First, Seen...>());
  if constexpr (sizeof...(More) == 0 || !std::is_void_v<typename Found::Type>) {
    return Found();
  } else {
    return FirstStuckApi<Seen...>(TypeList<More...>());
  }
}

// The first one is void, so that the list is never empty.
template <typename... S>
TypeList<void, typename SignatureParts<S>::Message..., typename SignatureParts<S>::Reply...>
CarriedBy(const SignatureList<S...>*);
template <typename Api>
using CarriedTypes = decltype(CarriedBy(static_cast<const SignaturesOf<Api>*>(nullptr)));

template <typename T, typename... Seen>
auto StuckApi() {
  using Api = typename RefApi<T>::Type;
  if constexpr (!HasRefs<T>() || (std::is_same_v<T, Seen> || ...)) {
    return TypeTag<void>();
  } else if constexpr (std::is_void_v<Api>) {
    return FirstStuckApi<T, Seen...>(PartsOf<T>());
  } else if constexpr (!HasCodecs<Api>()) {
    return TypeTag<Api>();
  } else {
    return FirstStuckApi<T, Seen...>(CarriedTypes<Api>());
  }
}

// The stuck Api behind the messages of this one, which has Codecs.
template <typename Api>
using StuckBehind = typename decltype(FirstStuckApi<Ref<Api>>(CarriedTypes<Api>()))::Type;

template <typename Api>
constexpr bool CanBeRemote() {
  if constexpr (HasCodecs<Api>()) {
    return std::is_void_v<StuckBehind<Api>>;
  } else {
    return false;
  }
}
template <typename Api>
inline constexpr bool kCanBeRemote = CanBeRemote<Api>();

// Called only if there is a mistake.
template <typename Target, typename S, typename... More>
auto FirstCodecMistake(const SignatureList<S, More...>*) {
  using M = typename SignatureParts<S>::Message;
  using R = typename SignatureParts<S>::Reply;
  if constexpr (!HasBytes<M>) {
    return SentenceFor<
        this_message_has_no_quern_Codec_and_so_cannot_reach_a_target_that_may_be_remote, M,
        Target>();
  } else if constexpr (!HasCodec<M>) {
    return TypeTag<
        this_message_needs_a_static_constexpr_string_view_kQuernName_to_reach_a_target_that_may_be_remote<
            Target, M>>();
  } else if constexpr (!HasBytes<R>) {
    return SentenceFor<
        this_reply_has_no_quern_Codec_and_so_cannot_come_from_a_target_that_may_be_remote, R,
        Target>();
  } else {
    return FirstCodecMistake<Target>(static_cast<const SignatureList<More...>*>(nullptr));
  }
}
template <typename Target, typename Api>
auto WireMistakeOf() {
  if constexpr (kCanBeRemote<Api>) {
    return TypeTag<void>();
  } else if constexpr (!HasKind<Api>) {
    return TypeTag<this_Api_needs_a_static_constexpr_string_view_kKind<Api>>();
  } else if constexpr (HasCodecs<Api>()) {
    return WireMistakeOf<StuckBehind<Api>, StuckBehind<Api>>();
  } else {
    return FirstCodecMistake<Target>(static_cast<const SignaturesOf<Api>*>(nullptr));
  }
}

// The return type of the deleted overload of each function that creates a Ref<Api> that may be
// remote. `Target` is what the error names: the Api, or the actor or grain class.
template <typename Target, typename Api>
using WireMistake = typename decltype(WireMistakeOf<Target, Api>())::Type;

template <typename Api, typename List>
struct WireTableOf;
template <typename Api, typename... S>
struct WireTableOf<Api, SignatureList<S...>> {
  static constexpr WireEntry kEntries[sizeof...(S) + 1] = {MakeWireEntry<S>()..., WireEntry{}};
  static constexpr WireTable kTable = {Api::kKind, kEntries, sizeof...(S),
                                       (kSignature<S>.is_read || ...)};
};

// Instantiate it only if kCanBeRemote<Api>.
template <typename Api>
inline constexpr const WireTable& kWireTable = WireTableOf<Api, SignaturesOf<Api>>::kTable;

// Returns null if the Api cannot have a table.
template <typename Api>
constexpr const WireTable* WireTableIfAny() {
  if constexpr (kCanBeRemote<Api>) {
    return &kWireTable<Api>;
  } else {
    return nullptr;
  }
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_WIRE_TABLE_H_
