// A Codec turns a value into bytes and back: a message or reply that may leave its node, the State
// of a grain, or the arguments of an actor that is spawned by kind. Most types have one without
// further code: protobuf messages, numbers, std::string, and plain structs. The fields of a struct
// may be numbers, strings, enums, std::chrono durations and time points, optionals, variants,
// pairs, tuples, arrays, vectors, sets, maps, other structs, and types with a Codec of their own;
// not pointers, references or views.
//
// A struct is encoded as a protobuf message whose fields are numbered in their order:
//
//   namespace shop {
//   struct Order {                      // message Order
//     std::string item;                 //   string item = 1;   (bytes, if it is not UTF-8)
//     int32_t amount = 1;               //   optional int32 amount = 2;
//     std::vector<double> prices;       //   repeated double prices = 3;
//     std::map<std::string, Tag> tags;  //   map<string, Tag> tags = 4;
//   };
//   }  // namespace shop
//
// Quern stores and sends the names of the fields with the bytes, so a later program may insert,
// remove and reorder them. If one name has gone and another has come, the value is refused until the
// program declares what that means. docs/use/codec.md lists every type and rule.
//
//   struct Customer {
//     static constexpr std::string_view kQuernChanges = "renamed sum to cents, removed debt";
//     int64_t cents = 0;
//     int64_t bonus = 0;
//   };
//
// An enum or a variant has no members, so it specialises quern::kChangesOf with such a text. An
// enumerator that is neither small, round nor next to another one cannot be stored or sent until
// quern::kEnumeratorsOf lists it, or quern::kIsPlainNumber is true for its enum.
//
// The name of a message on the wire is that of its type, here shop.Order. Types in an anonymous
// namespace or a function, and template instances, have to define a name; so does a renamed type,
// to keep its old one:
//
//   struct Purchase {
//     static constexpr std::string_view kQuernName = "shop.Order";  // unique within a system
//     std::string item;
//   };
//
// A specialisation replaces all of this. Encode appends; Decode returns INVALID_ARGUMENT or
// DATA_LOSS if it cannot read the bytes. Both run on any thread and must not suspend.
// If Decode throws, that message or reply fails with DATA_LOSS. If Encode throws, a message fails
// with INVALID_ARGUMENT, and a reply with UNKNOWN.
//
//   template <>
//   struct quern::Codec<Money> {
//     static constexpr std::string_view kName = "shop.Money";
//     static void Encode(const Money& m, std::string* out) { out->append(m.ToText()); }
//     static quern::Status Decode(std::string_view bytes, Money* m) { return m->Parse(bytes); }
//   };
//
// A value is decoded once before it is stored, and refused if that fails. A Codec that can read all
// that it writes saves this time with `static constexpr bool kAlwaysDecodes = true;`.

#ifndef QUERN_RUNTIME_CODEC_H_
#define QUERN_RUNTIME_CODEC_H_

#include <concepts>
#include <cstdint>
#include <cstring>
#include <limits>
#include <string>
#include <string_view>
#include <type_traits>

#include "quern/runtime/internal/schema_compounds.h"
#include "quern/runtime/internal/schema_of.h"
#include "quern/runtime/internal/wire_name.h"
#include "quern/runtime/status.h"

namespace quern {

// The codec of plain structs and of the types that their fields may have. Derive from it to name a
// struct that cannot be changed:
//
//   template <>
//   struct quern::Codec<lib::Point> : quern::DerivedCodec<lib::Point> {
//     static constexpr std::string_view kName = "lib.Point";
//   };
template <typename M>
struct DerivedCodec {
  static constexpr bool kIsDerived = true;

  // Appends the encoded struct. Returns false if `m` is nested deeper than kCodecDepthMax: Decode
  // will refuse the bytes.
  static bool Encode(const M& m, std::string* out)
    requires(internal::HasSchema<M>())
  {
    if constexpr (internal::HasRefs<M>()) internal::RefCheck<M>::Run();
    return internal::WriteValue(internal::MessageSchema<M>(), &m, out);
  }

  // Decodes into `*m`, which is newly constructed. Numbers, strings and structs that are missing in
  // `bytes` keep their value. Bytes that Quern has stored begin with their layout, and are read by
  // the names of the fields.
  //   DATA_LOSS  The bytes are malformed, beyond kCodecDepthMax or kDecodedBytesMax, or their layout
  //              does not fit M; the message names the field.
  static Status Decode(std::string_view bytes, M* m)
    requires(internal::HasSchema<M>())
  {
    return internal::ReadValue(internal::MessageSchema<M>(), bytes, m);
  }
};

template <typename M>
struct Codec : DerivedCodec<M>, internal::WireName<M> {};

namespace internal {

// True for types that can be a reply, a State or arguments: these need no name.
template <typename T>
concept HasBytes = std::is_void_v<T> || CanEncodeAndDecode<T>;

// True if DerivedCodec reads a T. A Codec that derives from it may have functions of its own.
template <auto>
struct FunctionTag {};
template <typename T>
concept IsReadBySchema = requires { Codec<T>::kIsDerived; } && requires {
  requires std::is_same_v<FunctionTag<&Codec<T>::Decode>, FunctionTag<&DerivedCodec<T>::Decode>>;
};

// The schema whose layout goes with the bytes of a T, or null.
template <typename T>
constexpr const Schema* LayoutSchema() {
  if constexpr (IsReadBySchema<T>) {
    return &MessageSchema<T>();
  } else {
    return nullptr;
  }
}

// Appends the encoded value, with its layout if it has fields. Returns false if Decode would refuse
// the bytes, as far as the codec can tell.
template <typename T>
bool EncodeBytes(const T& value, std::string* out) {
  if constexpr (IsReadBySchema<T>) {
    if (MessageSchema<T>().count == 0) return Codec<T>::Encode(value, out);
    const LayoutPlace place = BeginLayout(MessageSchema<T>(), out);
    const bool is_readable = Codec<T>::Encode(value, out);
    EndLayout(place, out);
    return is_readable;
  } else if constexpr (requires { Codec<T>::kIsDerived; }) {
    return Codec<T>::Encode(value, out);
  } else {
    Codec<T>::Encode(value, out);
    return true;
  }
}

// Fails as CheckEnumValues() does for the bytes of a T.
template <typename T>
Status CheckEnumsIn([[maybe_unused]] std::string_view bytes) {
  if constexpr (IsReadBySchema<T>) {
    if constexpr (InspectType<T>().may_hide_names)
      return CheckEnumValues(MessageSchema<T>(), bytes);
  }
  return Status();
}

// Appends the encoded value, for bytes that are kept and must open later. Each part with a Codec of
// its own is decoded once to make sure of that.
//   INVALID_ARGUMENT  Decode would refuse the bytes, or an enum lacks the name of its value. The
//                     message continues a sentence that begins with "the value".
template <typename T>
Status EncodeToStore(const T& value, std::string* out) {
  [[maybe_unused]] const size_t before = out->size();
  if (!EncodeBytes(value, out)) return NestedTooDeeply();
  if constexpr (NeedsReadBack<T>) {
    return ReadBack<T>(std::string_view(*out).substr(before));
  } else if constexpr (requires { Codec<T>::kIsDerived; }) {
    if constexpr (IsReadBySchema<T> && InspectType<T>().may_hide_names) {
      Status named = CheckEnumValues(MessageSchema<T>(), std::string_view(*out).substr(before));
      if (!named.ok()) return named;
    }
    if constexpr (InspectType<T>().may_lack_function) {
      if (Status read = ReadBack<T>(std::string_view(*out).substr(before)); !read.ok()) return read;
    }
    if constexpr (InspectType<T>().needs_read_back)
      return ReadBackParts(MessageSchema<T>(), &value);
  }
  return Status();
}

// Returns the error of EncodeToStore() as a sentence about `subject`, such as "its state".
inline Status CannotStore(std::string_view subject, const Status& error) {
  return absl::InvalidArgumentError(std::string(subject) + " " + std::string(error.message()));
}

}  // namespace internal

// True for types that can cross a node as a message, and for void, the reply to a Tell.
template <typename M>
concept HasCodec = std::is_void_v<M> || (internal::CanEncodeAndDecode<M> && requires {
                     { Codec<M>::kName } -> std::convertible_to<std::string_view>;
                   });

// A protobuf message, recognised by its shape so that no protobuf header is needed here.
template <typename M>
concept ProtobufMessage =
    requires(const M& m, M& out, std::string* bytes, const void* data, int size) {
      { m.AppendToString(bytes) } -> std::same_as<bool>;
      { out.ParseFromArray(data, size) } -> std::same_as<bool>;
      std::string(M::descriptor()->full_name());  // a view from protobuf 30 on
    };

namespace internal {

template <typename M>
struct ProtobufName {
  static std::string Make() { return std::string(M::descriptor()->full_name()); }
};

}  // namespace internal

template <ProtobufMessage M>
struct Codec<M> {
  static constexpr bool kIsProtobuf = true;
  static constexpr internal::LazyName<internal::ProtobufName<M>> kName{};
  // AppendToString() may throw if a required field is missing. Decode() refuses such bytes.
  static void Encode(const M& m, std::string* out) {
    if constexpr (requires { m.AppendPartialToString(out); }) {
      if (!m.AppendPartialToString(out)) out->append(kTooLarge);
    } else {
      if (!m.AppendToString(out)) out->append(kTooLarge);
    }
  }
  static bool IsTooLarge(std::string_view bytes) {
    return bytes == kTooLarge || bytes.size() > size_t{std::numeric_limits<int>::max()};
  }
  static Status Decode(std::string_view bytes, M* m) {
    if (IsTooLarge(bytes)) {
      return absl::DataLossError(kName + " has 2 GiB or more, which protobuf cannot encode");
    }
    if (m->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return absl::OkStatus();
    return absl::DataLossError("malformed " + kName);
  }

 private:
  // Protobuf writes nothing for a message of 2 GiB, and no bytes are a valid, empty message. These
  // stand in for it. No parser accepts them, because 7 is no wire type.
  static constexpr std::string_view kTooLarge = "\x0f";
};

template <>
struct Codec<std::string> {
  static constexpr std::string_view kName = "string";
  static constexpr bool kAlwaysDecodes = true;
  static void Encode(const std::string& s, std::string* out) { out->append(s); }
  static Status Decode(std::string_view bytes, std::string* s) {
    s->assign(bytes);
    return absl::OkStatus();
  }
};

// Numbers and bool take eight bytes, little endian (floating point: the bit pattern of a double).
template <typename N>
  requires std::is_arithmetic_v<N>
struct Codec<N> {
  static constexpr std::string_view kName = std::is_floating_point_v<N> ? "double" : "int64";
  static constexpr bool kAlwaysDecodes = true;
  using Wide = std::conditional_t<std::is_floating_point_v<N>, double, int64_t>;
  static void Encode(const N& n, std::string* out) {
    const Wide wide = static_cast<Wide>(n);
    char bytes[sizeof wide];
    std::memcpy(bytes, &wide, sizeof wide);
    out->append(bytes, sizeof wide);
  }
  static Status Decode(std::string_view bytes, N* n) {
    Wide wide;
    if (bytes.size() != sizeof wide)
      return absl::DataLossError("malformed number: it must have eight bytes");
    std::memcpy(&wide, bytes.data(), sizeof wide);
    // Machines differ in the sign of char.
    if constexpr (std::is_integral_v<N> && !std::is_same_v<N, char>) {
      if (static_cast<Wide>(static_cast<N>(wide)) != wide) {
        return absl::DataLossError("the number " + std::to_string(wide) + " does not fit its type");
      }
    } else if constexpr (std::is_same_v<N, float>) {
      const double size = wide < 0 ? -wide : wide;
      if (size > std::numeric_limits<float>::max() && size <= std::numeric_limits<double>::max()) {
        return absl::DataLossError("the number does not fit a float");
      }
    }
    *n = static_cast<N>(wide);
    return absl::OkStatus();
  }
};

}  // namespace quern

#endif  // QUERN_RUNTIME_CODEC_H_
