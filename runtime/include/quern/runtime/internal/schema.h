// The schema of a type is a constant table that describes its values in memory and in protobuf's
// wire format. The code that reads and writes values is in the library, once for all types, so each
// type costs the compiler a table instead of two functions. schema_of.h makes the schemas.

#ifndef QUERN_RUNTIME_INTERNAL_SCHEMA_H_
#define QUERN_RUNTIME_INTERNAL_SCHEMA_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::internal {

// The order matters: numbers come first, and what may be absent or repeated comes last. A new
// kind also needs its JSON in runtime/src/json and service/http/src/json.
enum class SchemaKind : uint8_t {
  kRefused,  // cannot be encoded
  // Varints.
  kBool,
  kInt8,
  kInt16,
  kInt32,
  kInt64,
  kUint8,
  kUint16,
  kUint32,
  kUint64,
  // Numbers of a fixed size.
  kFloat,
  kDouble,
  // One value, preceded by its length.
  kString,     // std::string
  kBytes,      // a vector or array of bytes
  kMessage,    // a struct, pair or tuple
  kVariant,    // a message with one field, numbered like the alternative
  kDuration,   // google.protobuf.Duration; a double in seconds if the ticks are floating point
  kTimePoint,  // google.protobuf.Timestamp; likewise
  kCustom,     // a type with a Codec of its own
  // Any number of values. Protobuf cannot repeat what is repeated: as an element or alternative,
  // each of these is wrapped in a message with one field.
  kOptional,
  kArray,
  kVector,
  kContainer,  // every other container
};

struct Schema;
class ValueReader;
class ValueWriter;

struct SchemaField {
  const void* address = nullptr;  // within Schema::object; null in a variant
  const Schema* schema = nullptr;
  SchemaKind kind = SchemaKind::kRefused;  // of `schema`
};

struct HeldValues {
  const void* first;
  size_t count;
};

// The type of a protobuf message, for code that does not link protobuf.
struct ProtobufType {
  const void* descriptor = nullptr;  // null: it is unknown, or no message
  bool is_map_entry = false;
  ProtobufType (*of_field)(const void* descriptor, int number) = nullptr;
};

template <typename Descriptor>
ProtobufType DescribeProtobuf(const Descriptor* descriptor, bool is_map_entry = false) {
  if constexpr (requires { descriptor->FindFieldByNumber(1)->is_map(); }) {
    return {descriptor, is_map_entry, [](const void* outer, int number) {
              const auto* field = static_cast<const Descriptor*>(outer)->FindFieldByNumber(number);
              return field == nullptr ? ProtobufType()
                                      : DescribeProtobuf(field->message_type(), field->is_map());
            }};
  } else {
    return {};
  }
}
template <typename Message>
ProtobufType ProtobufTypeOf() {
  return DescribeProtobuf(&*Message::descriptor());
}

// The enumerators with values below 0 or above 127, sorted by value.
struct FarEnumerators {
  const char* names;  // as the compiler prints them
  const int64_t* values;
  size_t count;
};

struct Schema {
  SchemaKind kind = SchemaKind::kRefused;
  bool is_ref = false;             // a quern::Ref
  bool needs_read_back = false;    // its Codec may write what it refuses to read
  bool may_lack_function = false;  // a container that compares or hashes through a pointer
  bool is_unordered = false;      // a set or map: the order of its elements is no part of its value
  bool is_calendar_date = false;  // a kTimePoint that is a std::chrono::year_month_day in memory
  bool may_hide_names = false;    // an enum that can hold values which enum_names.h does not probe
  uint32_t size = 0;              // sizeof the type
  // Fields of a message, alternatives of a variant, elements of an array. A tick of a duration
  // lasts count / parts seconds.
  uint32_t count = 0;
  uint32_t parts = 0;
  const SchemaField* fields = nullptr;
  const void* object = nullptr;     // an object that is never constructed; `fields` point into it
  const Schema* element = nullptr;  // of a container or optional; the ticks of a duration
  const char* names = nullptr;      // of a struct and its fields, as the compiler prints them
  const void** layout = nullptr;    // of a message: holds its OwnLayout from its first use on
  const char* enumerators =
      nullptr;  // of an enum: its values from 0 on, as the compiler prints them
  const std::string_view* required = nullptr;  // of a struct: its kQuernRequired
  const std::string_view* changes = nullptr;   // its kChangesOf
  const FarEnumerators* far_enumerators = nullptr;
  const char* type_name = nullptr;  // of an enum or a type with a Codec, from CompilersName()

  // Vector, optional: the values held. Variant: the value held, and its index.
  HeldValues (*view)(const void* value) = nullptr;
  // Vector, optional: replaces what is held with `count` new values and returns the first. Variant:
  // makes the alternative with that index. Other containers: empties them; `count` is 0.
  void* (*renew)(void* value, size_t count) = nullptr;

  // Other containers: passes each element to WriteElement(), from the last to the first; adds one
  // element from ReadElement(). Types with a Codec: one WriteBytes(); BytesToRead() and HasRead().
  void (*write)(const void* value, ValueWriter& writer) = nullptr;
  bool (*read)(void* value, ValueReader& reader) = nullptr;
  // If needs_read_back: encodes the value, and returns the error of ReadBack() in schema_of.h.
  Status (*read_back)(const void* value) = nullptr;
  ProtobufType (*protobuf)() = nullptr;  // of a protobuf message
};

// Appends `value`, whose schema is a kMessage. Returns false if it is nested deeper than
// kCodecDepthMax, so that no reader will accept the bytes.
bool WriteValue(const Schema& schema, const void* value, std::string* out);
// Does the same, but calls no Codec: the values that have one are empty.
void WriteWithoutCodecs(const Schema& schema, const void* value, std::string* out);

// Returns the first error of Schema::read_back within `value`, whose schema is a kMessage.
Status ReadBackParts(const Schema& schema, const void* value);

// Returns an error of EncodeToStore() if an enum within `bytes` has a value that may have a name which the layout
// lacks. This program has written them as a kMessage.
Status CheckEnumValues(const Schema& schema, std::string_view bytes);

// Return the errors of EncodeToStore() in codec.h. Unreadable() returns OK unless `decoded` blames
// the bytes: a Ref in them, for example, cannot be decoded on every thread.
Status NestedTooDeeply();
Status Unreadable(const Status& decoded, bool lacks_cause);

// Returns the error for a container whose comparator or hash is null.
Status NoFunctionForKeys();

// Reads into a newly constructed value: by name if a layout precedes the bytes, else by position.
// Sets `*has_unknown` if they have a field that `schema` lacks.
//   DATA_LOSS  The bytes are malformed, or their layout does not fit; the text names the field.
Status ReadValue(const Schema& schema, std::string_view bytes, void* value,
                 bool* has_unknown = nullptr);

// Write and read any value as the field 1 of a message, like WriteValue() and ReadValue().
void WriteField(const Schema& schema, const void* value, std::string* out);
Status ReadField(const Schema& schema, std::string_view bytes, void* value);

// Append the layout of `schema`, a kMessage, and bind it to the value that is appended between the
// two calls.
struct LayoutPlace {
  size_t checksum;
  size_t value;
};
LayoutPlace BeginLayout(const Schema& schema, std::string* out);
void EndLayout(LayoutPlace place, std::string* out);

// Return the name of a struct, as this compiler prints it, and those of its fields in order. Empty
// for other types, and if the compiler does not print them. For logs and tools, not for the wire.
std::string_view StructName(const Schema& schema);
std::vector<std::string_view> FieldNames(const Schema& schema);
// Returns the names of the values of an enum from 0 on, with an empty one where it has none.
std::vector<std::string_view> EnumeratorNames(const Schema& schema);
std::vector<std::string_view> EnumeratorNames(const FarEnumerators& far);
// Returns the name of an enum or of a type with a Codec, as this compiler prints it. Empty for other types.
std::string_view LeafTypeName(const Schema& schema);

void WriteElement(ValueWriter& writer, const void* element);
void WriteBytes(ValueWriter& writer, std::string_view bytes);
bool ReadElement(ValueReader& reader, void* element);
std::string_view BytesToRead(const ValueReader& reader);
bool HasRead(ValueReader& reader, Status status);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SCHEMA_H_
