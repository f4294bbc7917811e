// Writes values as protobuf messages from the last byte to the first, like upb, protobuf's C core.
// A message is thus complete when its length has to be written in front of it.

#include <bit>
#include <cstring>
#include <memory>
#include <tuple>
#include <utility>

#include "codec/count_elements.h"
#include "codec/wire_format.h"
#include "codec/wire_time.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/internal/struct_fields.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

// `at` points to the first byte written so far. It is passed to each function and returned. As a
// member, it would be stored and loaded again for every byte.
class ValueWriter {
 public:
  ValueWriter() : begin_(small_), end_(small_ + sizeof small_) {}
  ValueWriter(const ValueWriter&) = delete;
  ValueWriter& operator=(const ValueWriter&) = delete;

  bool too_deep() const { return too_deep_; }

  // From now on types with a Codec are checked instead of written.
  void ReadBackInto(Status* first_error) { first_error_ = first_error; }
  // From now on types with a Codec are written as empty values.
  void SkipCodecs() { skips_codecs_ = true; }

  char* end() const { return end_; }
  size_t SizeFrom(const char* at) const { return static_cast<size_t>(end_ - at); }

  char* Fields(const Schema& schema, const void* value, char* at);

  size_t CountElements(const Schema& container, const void* value) {
    container.write(value, *this);
    return counted_;
  }

  void Element(const void* value) {
    if (element_ == nullptr) [[unlikely]] {
      ++counted_;
    } else if (!packs_) {
      at_ = Field(*element_, value, number_, at_);
    } else if (IsInteger(element_->kind)) {
      at_ = Room(Varint(LoadInteger(element_->kind, value), at_));
    } else {
      at_ = Bytes({static_cast<const char*>(value), element_->size}, at_);
    }
  }
  void Bytes(std::string_view bytes) { at_ = Bytes(bytes, at_); }

 private:
  // Enough for a struct of numbers only, with its length and tag. This much space is free before a
  // struct is written and again after each field that is not a number. So numbers, lengths and tags
  // are written without a check.
  static constexpr size_t kRoom = (kFieldsMax + 2) * 2 * kVarintBytesMax;

  char* Room(char* at) { return static_cast<size_t>(at - begin_) >= kRoom ? at : Grow(kRoom, at); }
  char* Grow(size_t bytes, char* at);

  [[gnu::always_inline]] static char* Varint(uint64_t value, char* at) {
    if (value < 0x80) {
      *--at = static_cast<char>(value);
      return at;
    }
    if (value < 0x4000) {
      *--at = static_cast<char>(value >> 7);
      *--at = static_cast<char>(value | 0x80);
      return at;
    }
    // Number of groups of seven bits, rounded up.
    at -= (static_cast<size_t>(std::bit_width(value)) * 9 + 64) / 64;
    char* to = at;
    for (; value >= 0x80; value >>= 7) *to++ = static_cast<char>(value | 0x80);
    *to = static_cast<char>(value);
    return at;
  }
  static char* Tag(uint32_t number, WireType type, char* at) {
    return Varint(number << 3 | static_cast<uint32_t>(type), at);
  }
  template <typename T>
  static char* Fixed(const void* value, char* at) {
    std::memcpy(at - sizeof(T), value, sizeof(T));
    return at - sizeof(T);
  }

  // Most strings are short. Copying two words that may overlap is faster than calling memcpy.
  static void Copy(std::string_view bytes, char* to) {
    const size_t size = bytes.size();
    if (size > 16) {
      std::memcpy(to, bytes.data(), size);
    } else if (size >= 8) {
      CopyEnds<uint64_t>(bytes, to);
    } else if (size >= 4) {
      CopyEnds<uint32_t>(bytes, to);
    } else {
      for (size_t i = 0; i < size; ++i) to[i] = bytes[i];
    }
  }
  template <typename Word>
  static void CopyEnds(std::string_view bytes, char* to) {
    const size_t last = bytes.size() - sizeof(Word);
    Word front;
    Word back;
    std::memcpy(&front, bytes.data(), sizeof front);
    std::memcpy(&back, bytes.data() + last, sizeof back);
    std::memcpy(to, &front, sizeof front);
    std::memcpy(to + last, &back, sizeof back);
  }
  char* Bytes(std::string_view bytes, char* at) {
    if (static_cast<size_t>(at - begin_) < bytes.size() + kRoom)
      at = Grow(bytes.size() + kRoom, at);
    at -= bytes.size();
    Copy(bytes, at);
    return at;
  }
  // Enters a nested value. Returns false if the caller must not write it, because the recursion is
  // too deep. One level beyond the limit is still written, so that readers refuse the bytes.
  bool Deeper() {
    if (depth_ >= kCodecDepthMax) [[unlikely]] {
      too_deep_ = true;
      if (depth_ > kCodecDepthMax) return false;
    }
    ++depth_;
    return true;
  }
  // Writes the number of bytes written since the size was `before`, then the tag.
  char* Length(size_t before, uint32_t number, char* at) {
    return Tag(number, WireType::kLength, Varint(SizeFrom(at) - before, at));
  }

  [[gnu::always_inline]] char* String(const void* value, uint32_t number, char* at) {
    const auto& string = *static_cast<const std::string*>(value);
    return Tag(number, WireType::kLength, Varint(string.size(), Bytes(string, at)));
  }

  // Writes `value` as the field `number`, with its tags.
  [[gnu::always_inline]] char* FieldInline(const Schema* schema, SchemaKind kind, const void* value,
                                           uint32_t number, char* at) {
    uint64_t integer = 0;
    switch (kind) {
      case SchemaKind::kBool:
      case SchemaKind::kUint8:
        integer = LoadAs<uint8_t>(value);
        break;
      case SchemaKind::kInt8:
        integer = LoadAs<int8_t>(value);
        break;
      case SchemaKind::kInt16:
        integer = LoadAs<int16_t>(value);
        break;
      case SchemaKind::kUint16:
        integer = LoadAs<uint16_t>(value);
        break;
      case SchemaKind::kInt32:
        integer = LoadAs<int32_t>(value);
        break;
      case SchemaKind::kUint32:
        integer = LoadAs<uint32_t>(value);
        break;
      case SchemaKind::kInt64:
      case SchemaKind::kUint64:
        integer = LoadAs<uint64_t>(value);
        break;
      case SchemaKind::kFloat:
        return Tag(number, WireType::kFixed32, Fixed<float>(value, at));
      case SchemaKind::kDouble:
        return Tag(number, WireType::kFixed64, Fixed<double>(value, at));
      case SchemaKind::kString:
        return String(value, number, at);
      default:
        return Room(Compound(*schema, kind, value, number, at));
    }
    return Tag(number, WireType::kVarint, Varint(integer, at));
  }
  [[gnu::always_inline]] char* FieldsInline(const Schema& schema, const void* value, char* at) {
    at = Room(at);
    // Local copies are needed because the compiler assumes that writing a byte may change the
    // schema. The addresses are integers because `value` is not the object that the schema points
    // to, and subtracting pointers to different objects is undefined.
    const SchemaField* const fields = schema.fields;
    const uintptr_t offset =
        reinterpret_cast<uintptr_t>(value) - reinterpret_cast<uintptr_t>(schema.object);
    for (uint32_t i = schema.count; i != 0; --i) {
      const SchemaField& field = fields[i - 1];
      const auto* field_value =
          reinterpret_cast<const void*>(reinterpret_cast<uintptr_t>(field.address) + offset);
      at = FieldInline(field.schema, field.kind, field_value, i, at);
    }
    return at;
  }
  char* Field(const Schema& schema, const void* value, uint32_t number, char* at);
  char* Compound(const Schema& schema, SchemaKind kind, const void* value, uint32_t number,
                 char* at);
  char* Repeated(const Schema& element, const void* first, size_t count, uint32_t number, char* at);
  template <typename T>
  char* IntegersOf(const char* first, size_t count, char* at);
  char* Container(const Schema& schema, const void* value, uint32_t number, char* at);
  char* Time(const Schema& schema, const void* value, char* at);

  char* begin_;
  char* end_;
  int depth_ = 0;
  bool too_deep_ = false;
  bool skips_codecs_ = false;
  Status* first_error_ = nullptr;
  // Used while a container passes its elements to Element().
  char* at_ = nullptr;
  const Schema* element_ = nullptr;  // null if they are only counted
  size_t counted_ = 0;
  uint32_t number_ = 0;
  bool packs_ = false;
  std::unique_ptr<char[]> large_;
  char small_[3072];
};

char* ValueWriter::Grow(size_t bytes, char* at) {
  const size_t written = SizeFrom(at);
  const size_t capacity = 2 * (static_cast<size_t>(end_ - begin_) + bytes);
  auto larger = std::make_unique_for_overwrite<char[]>(capacity);
  char* end = larger.get() + capacity;
  std::memcpy(end - written, at, written);
  large_ = std::move(larger);
  begin_ = large_.get();
  end_ = end;
  return end - written;
}

char* ValueWriter::Fields(const Schema& schema, const void* value, char* at) {
  if (!Deeper()) return at;
  at = FieldsInline(schema, value, at);
  --depth_;
  return at;
}

char* ValueWriter::Field(const Schema& schema, const void* value, uint32_t number, char* at) {
  return FieldInline(&schema, schema.kind, value, number, at);
}

char* ValueWriter::Compound(const Schema& schema, SchemaKind kind, const void* value,
                            uint32_t number, char* at) {
  const size_t before = SizeFrom(at);
  switch (kind) {
    case SchemaKind::kBytes: {
      const HeldValues held =
          schema.view != nullptr ? schema.view(value) : HeldValues{value, schema.count};
      at = Bytes({static_cast<const char*>(held.first), held.count}, at);
      return Length(before, number, at);
    }
    case SchemaKind::kMessage:
      return Length(before, number, Fields(schema, value, at));
    case SchemaKind::kVariant: {
      const HeldValues held = schema.view(value);
      const auto index = static_cast<uint32_t>(held.count);
      if (held.first != nullptr)
        at = Field(*schema.fields[index].schema, held.first, index + 1, at);
      return Length(before, number, at);
    }
    case SchemaKind::kDuration:
    case SchemaKind::kTimePoint:
      if (!IsInteger(schema.element->kind)) {
        const double seconds = LoadSeconds(schema, value);
        return Tag(number, WireType::kFixed64, Fixed<double>(&seconds, at));
      }
      return Length(before, number, Time(schema, value, at));
    case SchemaKind::kCustom:
      if (first_error_ != nullptr) [[unlikely]] {
        if (schema.needs_read_back) first_error_->Update(schema.read_back(value));
        return at;
      }
      at_ = at;
      if (!skips_codecs_) schema.write(value, *this);
      return Length(before, number, at_);
    case SchemaKind::kArray:
      return Repeated(*schema.element, value, schema.count, number, at);
    case SchemaKind::kVector: {
      const HeldValues values = schema.view(value);
      return Repeated(*schema.element, values.first, values.count, number, at);
    }
    case SchemaKind::kOptional: {
      const HeldValues held = schema.view(value);
      return held.count == 0 ? at : Field(*schema.element, held.first, number, at);
    }
    default:
      return Container(schema, value, number, at);
  }
}

char* ValueWriter::Repeated(const Schema& element, const void* first, size_t count, uint32_t number,
                            char* at) {
  if (count == 0) return at;
  const size_t before = SizeFrom(at);
  const auto* const begin = static_cast<const char*>(first);
  const size_t size = element.size;
  const char* i = begin + count * size;
  if (element.kind == SchemaKind::kMessage) {
    if (!Deeper()) return at;
    while (i != begin) {
      i -= size;
      const size_t behind = SizeFrom(at);
      at = Length(behind, number, FieldsInline(element, i, at));
    }
    --depth_;
    return at;
  }
  if (element.kind == SchemaKind::kString) {
    while (i != begin) {
      i -= size;
      at = String(i, number, at);
    }
    return at;
  }
  if (!IsNumber(element.kind)) {
    while (i != begin) {
      i -= size;
      at = Field(element, i, number, at);
    }
    return at;
  }
  if (!IsInteger(element.kind)) return Length(before, number, Bytes({begin, count * size}, at));
  at = WithInteger(element.kind,
                   [&](auto type) { return IntegersOf<decltype(type)>(begin, count, at); });
  return Length(before, number, at);
}

template <typename T>
char* ValueWriter::IntegersOf(const char* first, size_t count, char* at) {
  for (size_t i = count; i != 0; --i) {
    at = Varint(LoadAs<T>(first + (i - 1) * sizeof(T)), Room(at));
  }
  return at;
}

char* ValueWriter::Container(const Schema& schema, const void* value, uint32_t number, char* at) {
  const auto outer = std::make_tuple(element_, number_, packs_);
  const size_t before = SizeFrom(at);
  element_ = schema.element;
  number_ = number;
  packs_ = IsNumber(schema.element->kind);
  at_ = at;
  schema.write(value, *this);
  at = packs_ && SizeFrom(at_) != before ? Length(before, number, at_) : at_;
  std::tie(element_, number_, packs_) = outer;
  return at;
}

char* ValueWriter::Time(const Schema& schema, const void* value, char* at) {
  const WireTime time = LoadTime(schema, value);
  if (time.nanos != 0) {
    at = Varint(static_cast<uint64_t>(int64_t{time.nanos}), at);
    at = Tag(2, WireType::kVarint, at);
  }
  if (time.seconds == 0) return at;
  return Tag(1, WireType::kVarint, Varint(static_cast<uint64_t>(time.seconds), at));
}

void WriteElement(ValueWriter& writer, const void* element) { writer.Element(element); }
void WriteBytes(ValueWriter& writer, std::string_view bytes) { writer.Bytes(bytes); }

bool WriteValue(const Schema& schema, const void* value, std::string* out) {
  ValueWriter writer;
  const char* at = writer.Fields(schema, value, writer.end());
  out->append(at, writer.SizeFrom(at));
  return !writer.too_deep();
}

void WriteField(const Schema& schema, const void* value, std::string* out) {
  WriteValue(MessageOfField(schema).schema(), value, out);
}

void WriteWithoutCodecs(const Schema& schema, const void* value, std::string* out) {
  ValueWriter writer;
  writer.SkipCodecs();
  const char* at = writer.Fields(schema, value, writer.end());
  out->append(at, writer.SizeFrom(at));
}

Status ReadBackParts(const Schema& schema, const void* value) {
  Status first_error;
  ValueWriter writer;
  writer.ReadBackInto(&first_error);
  writer.Fields(schema, value, writer.end());
  return first_error;
}

size_t CountElements(const Schema& container, const void* value) {
  return ValueWriter().CountElements(container, value);
}

Status NestedTooDeeply() {
  return absl::InvalidArgumentError("is nested deeper than " + std::to_string(kCodecDepthMax) +
                                    " levels");
}

Status Unreadable(const Status& decoded, bool lacks_cause) {
  if (!absl::IsDataLoss(decoded) && !absl::IsInvalidArgument(decoded)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "could not be read again: " + std::string(decoded.message()) +
      (lacks_cause ? "; a string field is not UTF-8 (declare it as bytes), a required field is "
                     "missing, or messages are nested more than 100 deep"
                   : ""));
}

}  // namespace quern::internal
