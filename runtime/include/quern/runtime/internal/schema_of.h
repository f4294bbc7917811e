// Makes the schema (schema.h) of a type from the type itself: numbers, strings, enums, types with a
// Codec, and structs. schema_compounds.h adds the types of the standard library.

#ifndef QUERN_RUNTIME_INTERNAL_SCHEMA_OF_H_
#define QUERN_RUNTIME_INTERNAL_SCHEMA_OF_H_

#include <concepts>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/internal/enum_names.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/internal/struct_fields.h"
#include "quern/runtime/internal/wire_name.h"
#include "quern/runtime/status.h"

namespace quern {

template <typename M>
struct Codec;
template <typename Api>
class Ref;

// The renames and removals of a struct, an enum or a variant (codec.h).
template <typename T>
inline constexpr std::string_view kChangesOf = {};
template <typename T>
  requires requires { T::kQuernChanges; }
inline constexpr std::string_view kChangesOf<T> = T::kQuernChanges;

namespace internal {

// The Api of a Ref; void for every other type.
template <typename T>
struct RefApi {
  using Type = void;
};
template <typename Api>
struct RefApi<Ref<Api>> {
  using Type = Api;
};

// RefCheck<T>::Run() does not compile if T contains a Ref that cannot travel, and names its Api.
// Defined in ref_codec.h.
template <typename T>
struct RefCheck;

template <typename T>
concept CanEncodeAndDecode = requires(const T& value, T* out, std::string* bytes) {
  Codec<T>::Encode(value, bytes);
  { Codec<T>::Decode(std::string_view(), out) } -> std::same_as<Status>;
};

template <typename T>
constexpr SchemaKind NumberKind() {
  if constexpr (std::is_same_v<T, bool>) {
    return SchemaKind::kBool;
  } else if constexpr (std::is_same_v<T, char>) {
    return SchemaKind::kUint8;  // whether it has a sign depends on the machine
  } else if constexpr (std::is_same_v<T, float>) {
    return SchemaKind::kFloat;
  } else if constexpr (std::is_same_v<T, double>) {
    return SchemaKind::kDouble;
  } else if constexpr (!std::is_integral_v<T> || sizeof(T) > 8) {
    return SchemaKind::kRefused;
  } else {
    constexpr auto one_byte =
        static_cast<int>(std::is_signed_v<T> ? SchemaKind::kInt8 : SchemaKind::kUint8);
    constexpr int doubled = sizeof(T) == 8 ? 3 : static_cast<int>(sizeof(T) / 2);
    return static_cast<SchemaKind>(one_byte + doubled);
  }
}

template <typename... T>
struct TypeList {};

// Describes how a type is built from others (its Parts): its kind, and Fill() for the rest of its
// schema. It is specialised in schema_compounds.h. Every other type is a struct, or refused.
template <typename T>
struct Compound {
  static constexpr int kFieldCount = CountUsualFields<T>();
  static constexpr SchemaKind kKind =
      kFieldCount >= 0 ? SchemaKind::kMessage : SchemaKind::kRefused;
  static constexpr void Fill(Schema& schema);
};

template <typename T>
constexpr SchemaKind SchemaKindOf() {
  if constexpr (std::is_arithmetic_v<T>) {
    return NumberKind<T>();
  } else if constexpr (std::is_same_v<T, std::string>) {
    return SchemaKind::kString;
  } else if constexpr (std::is_array_v<T>) {
    return Compound<T>::kKind;
  } else if constexpr (!requires { sizeof(T); }) {
    return SchemaKind::kRefused;
  } else if constexpr (!std::is_default_constructible_v<T> || !std::is_move_assignable_v<T>) {
    return SchemaKind::kRefused;
  } else if constexpr (!requires { Codec<T>::kIsDerived; }) {
    return CanEncodeAndDecode<T> ? SchemaKind::kCustom : SchemaKind::kRefused;
  } else if constexpr (std::is_enum_v<T>) {
    return NumberKind<std::underlying_type_t<T>>();
  } else {
    return Compound<T>::kKind;
  }
}

// True for types with a Codec of their own that may write what it refuses to read. Protobuf does so
// with strings that are not UTF-8, and JSON with numbers that are not finite.
template <typename T>
concept NeedsReadBack = !requires { Codec<T>::kIsDerived; } && !requires {
  requires Codec<T>::kAlwaysDecodes;
} && CanEncodeAndDecode<T> && std::is_default_constructible_v<T>;

// Decodes the bytes, and drops the result.
template <typename T>
Status ReadBack(std::string_view bytes) {
  const auto scratch = std::make_unique<T>();  // it may be too large for the stack of a fiber
  bool lacks_cause = false;                    // protobuf's parser does not say why it fails
  if constexpr (requires { Codec<T>::kIsProtobuf; }) lacks_cause = !Codec<T>::IsTooLarge(bytes);
  return Unreadable(Codec<T>::Decode(bytes, scratch.get()), lacks_cause);
}

// Room for the address of something that the library derives from T at its first use.
template <typename T>
inline const void* derived_from = nullptr;

template <typename T>
struct SchemaOf {
  static constexpr SchemaKind kKind = SchemaKindOf<T>();
  static constexpr Schema Make() {
    Schema schema;
    schema.kind = kKind;
    schema.is_ref = !std::is_void_v<typename RefApi<T>::Type>;
    schema.size = sizeof(T);
    if constexpr (!kChangesOf<T>.empty()) schema.changes = &kChangesOf<T>;
    if constexpr (kKind == SchemaKind::kCustom) {
      schema.type_name = CompilersName<T>();
      schema.write = [](const void* value, ValueWriter& writer) {
        std::string bytes;
        if constexpr (std::is_void_v<typename RefApi<T>::Type>) {
          Codec<T>::Encode(*static_cast<const T*>(value), &bytes);
        } else {
          Codec<T>::Append(*static_cast<const T*>(value), &bytes);
        }
        WriteBytes(writer, bytes);
      };
      schema.read = [](void* value, ValueReader& reader) {
        return HasRead(reader, Codec<T>::Decode(BytesToRead(reader), static_cast<T*>(value)));
      };
      if constexpr (requires { Codec<T>::kIsProtobuf; }) schema.protobuf = &ProtobufTypeOf<T>;
      if constexpr (NeedsReadBack<T>) {
        schema.needs_read_back = true;
        schema.read_back = [](const void* value) {
          std::string bytes;
          Codec<T>::Encode(*static_cast<const T*>(value), &bytes);
          return ReadBack<T>(bytes);
        };
      }
    } else if constexpr (std::is_enum_v<T> && !std::is_same_v<T, std::byte> &&
                         kKind != SchemaKind::kRefused) {
      schema.type_name = CompilersName<T>();
      FillEnum<T>(schema);
    } else if constexpr (kKind > SchemaKind::kString) {
      Compound<T>::Fill(schema);
      if constexpr (kKind == SchemaKind::kMessage) schema.layout = &derived_from<T>;
    }
    return schema;
  }
  static constexpr Schema kSchema = Make();
};

// ---- Messages

// Memory for a T that is never constructed: only addresses within it are used.
template <typename T>
union Unmade {
  constexpr Unmade() : none() {}
  constexpr ~Unmade() {}
  char none;
  T value;
};
template <typename T>
inline constexpr Unmade<T> kUnmade{};

template <size_t n>
struct FieldTable {
  static constexpr size_t kCount = n;
  SchemaField fields[n == 0 ? 1 : n];
};
struct MakeFieldTable {
  template <typename... F>
  constexpr FieldTable<sizeof...(F)> operator()(F&... fields) const {
    return {{{static_cast<const void*>(&fields), &SchemaOf<F>::kSchema, SchemaOf<F>::kKind}...}};
  }
};

constexpr void FillMessage(Schema& schema, const void* object, const SchemaField* fields,
                           size_t count) {
  schema.kind = SchemaKind::kMessage;
  schema.object = object;
  schema.fields = fields;
  schema.count = static_cast<uint32_t>(count);
}

// A message whose only field is a T.
template <typename T>
struct MessageAround {
  static constexpr SchemaField kField = {&kUnmade<T>, &SchemaOf<T>::kSchema, SchemaOf<T>::kKind};
  static constexpr Schema Make() {
    Schema schema;
    schema.size = sizeof(T);
    FillMessage(schema, &kUnmade<T>, &kField, 1);
    schema.layout = &derived_from<MessageAround>;
    return schema;
  }
  static constexpr Schema kSchema = Make();
};

// Returns the schema by which a T is encoded on its own: as a message, a State or a reply.
template <typename T>
constexpr const Schema& MessageSchema() {
  if constexpr (SchemaOf<T>::kKind == SchemaKind::kMessage) {
    return SchemaOf<T>::kSchema;
  } else {
    return MessageAround<T>::kSchema;
  }
}

template <typename T>
inline constexpr auto kStructTable = VisitFields<static_cast<unsigned>(Compound<T>::kFieldCount)>(
    const_cast<T&>(kUnmade<T>.value), MakeFieldTable());

// Returns a text in which FieldNames() finds the names: g++ and clang print the member that a
// template argument points to.
template <typename T, const void*... addresses>
constexpr const char* CompilersNames() {
  return __PRETTY_FUNCTION__;
}
template <typename T, size_t... i>
constexpr const char* NamesOf(std::index_sequence<i...>) {
  return CompilersNames<T, kStructTable<T>.fields[i].address...>();
}

template <typename T>
inline constexpr std::string_view kRequiredFields = T::kQuernRequired;

template <typename T>
constexpr void Compound<T>::Fill(Schema& schema) {
  constexpr size_t count = kStructTable<T>.kCount;
  if constexpr (count != kFieldCount) {
    schema.kind = SchemaKind::kRefused;  // one of them is a bit-field
  } else {
    FillMessage(schema, &kUnmade<T>, kStructTable<T>.fields, count);
    schema.names = NamesOf<T>(std::make_index_sequence<count>());
    if constexpr (requires { T::kQuernRequired; }) schema.required = &kRequiredFields<T>;
  }
}

// ---- Whole schemas

inline constexpr int kSchemaTypesMax = 128;  // structs and containers within one message

// The properties of a schema together with everything that it refers to.
struct SchemaParts {
  bool whole = true;  // nothing is refused
  bool refs = false;  // and a part is a Ref
  bool needs_read_back = false;
  bool may_lack_function = false;
  bool may_hide_names = false;
};

// Types may contain themselves.
constexpr SchemaParts InspectParts(const Schema& root) {
  SchemaParts parts;
  const Schema* found[kSchemaTypesMax] = {&root};
  int count = 1;
  const auto add = [&](const Schema* schema) {
    for (int i = 0; i < count; ++i) {
      // With -fsanitize=undefined g++ 12 cannot tell that two objects have different addresses,
      // only that one object has the same as itself.
      if (__builtin_constant_p(found[i] == schema) && found[i] == schema) return true;
    }
    if (count == kSchemaTypesMax) return false;
    found[count++] = schema;
    return true;
  };
  for (int i = 0; i < count; ++i) {
    const Schema& schema = *found[i];
    parts.refs = parts.refs || schema.is_ref;
    parts.needs_read_back = parts.needs_read_back || schema.needs_read_back;
    parts.may_lack_function = parts.may_lack_function || schema.may_lack_function;
    parts.may_hide_names = parts.may_hide_names || schema.may_hide_names;
    if (schema.kind == SchemaKind::kRefused) return {.whole = false};
    if (schema.kind >= SchemaKind::kOptional && !add(schema.element)) return {.whole = false};
    if (schema.kind != SchemaKind::kMessage && schema.kind != SchemaKind::kVariant) continue;
    for (uint32_t k = 0; k < schema.count; ++k) {
      const SchemaField& field = schema.fields[k];
      if (field.kind == SchemaKind::kRefused) return {.whole = false};
      if (field.kind < SchemaKind::kFloat && field.schema->may_hide_names)
        parts.may_hide_names = true;
      if (field.kind > SchemaKind::kString && !add(field.schema)) return {.whole = false};
    }
  }
  return parts;
}

template <typename T>
constexpr SchemaParts InspectType() {
  if constexpr (std::is_object_v<T> && SchemaOf<T>::kKind != SchemaKind::kRefused) {
    return InspectParts(SchemaOf<T>::kSchema);
  } else {
    return {.whole = false};
  }
}
template <typename T>
constexpr bool HasSchema() {
  return InspectType<T>().whole;
}
// Returns true if T is a Ref or contains one.
template <typename T>
constexpr bool HasRefs() {
  return InspectType<T>().refs;
}

}  // namespace internal
}  // namespace quern

#endif  // QUERN_RUNTIME_INTERNAL_SCHEMA_OF_H_
