// Reads protobuf messages into values. The input is not trusted: lengths are checked before they
// are used, and nesting depth and memory are limited.

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>
#include <tuple>
#include <utility>

#include "codec/count_elements.h"
#include "codec/own_layout.h"
#include "codec/wire_format.h"
#include "codec/wire_input.h"
#include "codec/wire_time.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

// Says what a set or map does with equal keys. Protobuf lets the last one count. But in a value with a layout, which Quern has
// written, they show that the type has changed, and that the next save would lose an element.
enum class EqualKeys : uint8_t { kLastCounts, kRefused };

class ValueReader {
 public:
  ValueReader(size_t bytes, EqualKeys equal_keys)
      : memory_left_(std::max(kDecodedBytesMax, 64 * bytes)), equal_keys_(equal_keys) {}

  bool Message(const Schema& schema, WireInput in, void* value);

  // Reads the next element of a container.
  bool Element(void* value) {
    if (packs_) return Number(element_->kind, *input_, value);
    return Single(*element_, type_, *input_, value);
  }

  // For types with a codec of their own: the bytes to decode, and the result of decoding them.
  std::string_view bytes() const { return bytes_; }
  bool Accept(Status status) {
    own_ = std::move(status);
    return own_.ok() || Fail("its Codec cannot decode it");
  }

  Status Why(const Schema& root) const;
  bool has_skipped() const { return has_skipped_; }  // a field or an alternative that is unknown

 private:
  bool Fail(const char* why) {
    why_ = why;
    return false;
  }
  // Fails for a value that a newer program can read.
  bool Unknown(const char* why) {
    is_unknown_ = true;
    return Fail(why);
  }
  bool Malformed() { return Fail("the bytes are not in protobuf's format"); }
  bool OtherType() { return Fail("the bytes hold a value of another type"); }

  // Remembers the innermost struct for the error message.
  bool FailIn(const Schema& schema, uint32_t number) {
    if (struct_ == nullptr && schema.names != nullptr) {
      struct_ = &schema;
      field_ = number;
    }
    return false;
  }
  bool TakesMemory(size_t count, size_t size) {
    if (count > memory_left_ / size) return Fail("the decoded value would need too much memory");
    memory_left_ -= count * size;
    return true;
  }

  [[gnu::always_inline, gnu::flatten]] inline bool Number(SchemaKind kind, WireInput& in,
                                                          void* value);
  bool Single(const Schema& schema, WireType type, WireInput& in, void* value);
  bool Body(const Schema& schema, WireInput body, void* value);
  bool Bytes(const Schema& schema, std::string_view bytes, void* value);
  bool Time(const Schema& schema, WireInput body, void* value);
  bool Variant(const Schema& schema, WireInput body, void* value);
  bool Own(const Schema& schema, std::string_view bytes, void* value);

  bool Container(const Schema& schema, WireType type, WireInput& in, void* value);
  bool Row(const Schema& schema, uint32_t number, bool to_the_end, WireInput& in, void* value);
  size_t CountRow(const Schema& element, uint32_t number, bool to_the_end, WireInput in);

  bool HasAllElements(const Schema& schema, uint64_t fields, WireInput whole, char* object);

  size_t memory_left_;
  const EqualKeys equal_keys_;
  int depth_ = 0;
  bool has_skipped_ = false;
  // The source of the elements of the container that is being read.
  const Schema* element_ = nullptr;
  WireInput* input_ = nullptr;
  WireType type_ = WireType::kVarint;
  bool packs_ = false;
  std::string_view bytes_;
  // The reason and the place of a failure.
  const char* why_ = nullptr;
  bool is_unknown_ = false;
  Status own_;
  const Schema* struct_ = nullptr;
  uint32_t field_ = 0;
};

namespace {

// Empties the containers and optionals that did not occur in the message. An empty container is not
// written at all, so without this a default member initialiser would fill it again.
void EmptyMissing(const Schema& schema, uint64_t met, char* object) {
  for (uint32_t i = 0; i < schema.count; ++i) {
    const SchemaField& field = schema.fields[i];
    const bool may_be_empty =
        field.kind >= SchemaKind::kOptional && field.kind != SchemaKind::kArray;
    if (!may_be_empty || (met >> i & 1) != 0) continue;
    void* value = object + OffsetOf(schema, field);
    if (field.schema->view == nullptr || field.schema->view(value).count != 0) {
      field.schema->renew(value, 0);
    }
  }
}

}  // namespace

bool ValueReader::Message(const Schema& schema, WireInput in, void* value) {
  if (++depth_ > kCodecDepthMax) return Fail("messages are nested too deep");
  auto* object = static_cast<char*>(value);
  const WireInput whole = in;
  // The fields that have occurred, and those of which Row() has read all elements in the whole
  // message. Bit i stands for the field with index i.
  uint64_t met = 0;
  uint64_t collected = 0;
  uint64_t keyed = 0;  // the sets and maps that have occurred
  while (!in.empty()) {
    const WireInput here = in;
    WireTag tag;
    if (!in.Tag(&tag)) return Malformed();
    const uint32_t index = tag.number - 1;
    if (index >= schema.count) {
      if (!in.Skip(tag.type)) return Malformed();
      has_skipped_ = true;
      continue;
    }
    const SchemaField& field = schema.fields[index];
    const uint64_t bit = uint64_t{1} << index;
    void* to = object + OffsetOf(schema, field);
    bool ok = true;
    if (IsNumber(field.kind) && tag.type == WireTypeOf(field.kind)) {
      ok = Number(field.kind, in, to);
    } else if (field.kind == SchemaKind::kString && tag.type == WireType::kLength) {
      WireInput body;
      ok = in.Body(&body) || Malformed();
      if (ok) static_cast<std::string*>(to)->assign(body.rest());
    } else if (field.kind < SchemaKind::kOptional) {
      ok = Single(*field.schema, tag.type, in, to);
    } else if (field.kind == SchemaKind::kOptional) {
      ok = Single(*field.schema->element, tag.type, in, field.schema->renew(to, 1));
    } else if (field.kind == SchemaKind::kContainer) {
      if ((met & bit) == 0) field.schema->renew(to, 0);
      if (field.schema->is_unordered) keyed |= bit;
      ok = Container(*field.schema, tag.type, in, to);
    } else if ((met & bit) == 0) {
      in = here;
      ok = Row(*field.schema, tag.number, /*to_the_end=*/false, in, to);
    } else {
      // Other fields stand between the elements of this one, which is allowed but rare. Read all
      // its elements at once.
      WireInput all = whole;
      ok = (collected & bit) != 0 || Row(*field.schema, tag.number, /*to_the_end=*/true, all, to);
      collected |= bit;
      ok = ok && (in.Skip(tag.type) || Malformed());
    }
    if (!ok) return FailIn(schema, tag.number);
    met |= bit;
  }
  const uint64_t all = schema.count == 64 ? ~uint64_t{0} : (uint64_t{1} << schema.count) - 1;
  if (met != all) EmptyMissing(schema, met, object);
  --depth_;
  return keyed == 0 || equal_keys_ == EqualKeys::kLastCounts ||
         HasAllElements(schema, keyed, whole, object);
}

bool ValueReader::HasAllElements(const Schema& schema, uint64_t fields, WireInput whole,
                                 char* object) {
  for (; fields != 0; fields &= fields - 1) {
    const auto number = static_cast<uint32_t>(std::countr_zero(fields)) + 1;
    const SchemaField& field = schema.fields[number - 1];
    const size_t read = CountRow(*field.schema->element, number, /*to_the_end=*/true, whole);
    if (read > 1 && CountElements(*field.schema, object + OffsetOf(schema, field)) < read) {
      Unknown("it has equal keys, of which its set or map would keep only one");
      return FailIn(schema, number);
    }
  }
  return true;
}

inline bool ValueReader::Number(SchemaKind kind, WireInput& in, void* value) {
  if (kind == SchemaKind::kDouble) return in.Fixed(static_cast<double*>(value)) || Malformed();
  if (kind == SchemaKind::kFloat) return in.Fixed(static_cast<float*>(value)) || Malformed();
  uint64_t number = 0;
  if (!in.Varint(&number)) return Malformed();
  return StoreInteger(kind, number, value) || Unknown("the number is too large for its type");
}

// Reads a value that is neither a container nor an optional.
bool ValueReader::Single(const Schema& schema, WireType type, WireInput& in, void* value) {
  if (IsNumber(schema.kind)) {
    return type == WireTypeOf(schema.kind) ? Number(schema.kind, in, value) : OtherType();
  }
  const bool is_time =
      schema.kind == SchemaKind::kDuration || schema.kind == SchemaKind::kTimePoint;
  if (is_time && !IsInteger(schema.element->kind)) {
    double seconds = 0;
    if (type != WireType::kFixed64) return OtherType();
    if (!in.Fixed(&seconds)) return Malformed();
    StoreSeconds(schema, seconds, value);
    return true;
  }
  WireInput body;
  if (type != WireType::kLength) return OtherType();
  if (!in.Body(&body)) return Malformed();
  return Body(schema, body, value);
}

bool ValueReader::Body(const Schema& schema, WireInput body, void* value) {
  switch (schema.kind) {
    case SchemaKind::kString:
      static_cast<std::string*>(value)->assign(body.rest());
      return true;
    case SchemaKind::kMessage:
      return Message(schema, body, value);
    case SchemaKind::kVariant:
      return Variant(schema, body, value);
    case SchemaKind::kDuration:
    case SchemaKind::kTimePoint:
      return Time(schema, body, value);
    case SchemaKind::kCustom:
      return Own(schema, body.rest(), value);
    default:
      return Bytes(schema, body.rest(), value);
  }
}

// Reads a vector or an array of bytes.
bool ValueReader::Bytes(const Schema& schema, std::string_view bytes, void* value) {
  if (schema.renew != nullptr) {
    value = schema.renew(value, bytes.size());
  } else if (bytes.size() > schema.count) {
    return Fail("there are more bytes than the array has");
  }
  if (!bytes.empty()) std::memcpy(value, bytes.data(), bytes.size());
  return true;
}

bool ValueReader::Time(const Schema& schema, WireInput body, void* value) {
  WireTime time;
  while (!body.empty()) {
    WireTag tag;
    uint64_t number = 0;
    if (!body.Tag(&tag)) return Malformed();
    if (tag.number > 2) {
      if (!body.Skip(tag.type)) return Malformed();
      continue;
    }
    if (tag.type != WireType::kVarint) return OtherType();
    if (!body.Varint(&number)) return Malformed();
    if (tag.number == 1) {
      time.seconds = static_cast<int64_t>(number);
    } else if (!StoreAs<int32_t>(number, &time.nanos) || time.nanos <= -1'000'000'000 ||
               time.nanos >= 1'000'000'000) {
      return Fail("the nanoseconds are a second or more");
    }
  }
  return StoreTime(schema, time, value) ||
         Unknown("its type cannot hold the time exactly; keep the finer or wider type");
}

bool ValueReader::Variant(const Schema& schema, WireInput body, void* value) {
  bool is_known = false;
  const bool is_unset = body.empty();
  while (!body.empty()) {
    WireTag tag;
    if (!body.Tag(&tag)) return Malformed();
    if (tag.number > schema.count) {
      if (!body.Skip(tag.type)) return Malformed();
      has_skipped_ = true;
      continue;
    }
    void* made = schema.renew(value, tag.number - 1);
    if (!Single(*schema.fields[tag.number - 1].schema, tag.type, body, made)) return false;
    is_known = true;
  }
  if (is_known) return true;
  // A oneof that is not set stands for an empty struct as the first alternative.
  const Schema& first = *schema.fields[0].schema;
  if (first.kind != SchemaKind::kMessage || first.count != 0 || !is_unset) {
    return Unknown("this program does not have that alternative of the variant");
  }
  schema.renew(value, 0);
  return true;
}

bool ValueReader::Own(const Schema& schema, std::string_view bytes, void* value) {
  const std::string_view outer = std::exchange(bytes_, bytes);
  const bool ok = schema.read(value, *this);
  bytes_ = outer;
  return ok;
}

bool ValueReader::Container(const Schema& schema, WireType type, WireInput& in, void* value) {
  WireInput body = in;
  const bool packs = IsNumber(schema.element->kind) && type == WireType::kLength;
  if (packs && !in.Body(&body)) return Malformed();
  const auto outer = std::make_tuple(element_, input_, type_, packs_);
  element_ = schema.element;
  input_ = packs ? &body : &in;
  type_ = type;
  packs_ = packs;
  bool ok = true;
  do {
    if (packs && body.empty()) break;
    ok = TakesMemory(1, schema.element->size) && schema.read(value, *this);
  } while (ok && packs);
  std::tie(element_, input_, type_, packs_) = outer;
  return ok;
}

// Reads elements of a vector or an array: the consecutive ones from here on or, with `to_the_end`,
// all in the rest of the message.
bool ValueReader::Row(const Schema& schema, uint32_t number, bool to_the_end, WireInput& in,
                      void* value) {
  const Schema& element = *schema.element;
  const size_t count = CountRow(element, number, to_the_end, in);
  if (schema.kind == SchemaKind::kVector) {
    if (!TakesMemory(count, element.size)) return false;
    value = schema.renew(value, count);
  } else if (count > schema.count) {
    return Fail("there are more elements than the array has");
  }
  auto* to = static_cast<char*>(value);
  while (!in.empty()) {
    const WireInput here = in;
    WireTag tag;
    if (!in.Tag(&tag)) return Malformed();
    if (tag.number != number) {
      if (!to_the_end) {
        in = here;
        return true;
      }
      if (!in.Skip(tag.type)) return Malformed();
    } else if (IsNumber(element.kind) && tag.type == WireType::kLength) {
      WireInput packed;
      if (!in.Body(&packed)) return Malformed();
      for (; !packed.empty(); to += element.size) {
        if (!Number(element.kind, packed, to)) return false;
      }
    } else {
      if (!Single(element, tag.type, in, to)) return false;
      to += element.size;
    }
  }
  return true;
}

// Returns the number of elements that Row() will read. If the bytes are malformed, it may be
// larger.
size_t ValueReader::CountRow(const Schema& element, uint32_t number, bool to_the_end,
                             WireInput in) {
  size_t count = 0;
  WireTag tag;
  while (!in.empty() && in.Tag(&tag)) {
    WireInput packed;
    if (tag.number != number) {
      if (!to_the_end || !in.Skip(tag.type)) break;
    } else if (!IsNumber(element.kind) || tag.type != WireType::kLength) {
      ++count;
      if (!in.Skip(tag.type)) break;
    } else if (!in.Body(&packed)) {
      break;
    } else {
      count +=
          IsInteger(element.kind) ? packed.CountVarints() : packed.rest().size() / element.size;
    }
  }
  return count;
}

Status ValueReader::Why(const Schema& root) const {
  const Schema& schema = struct_ == nullptr ? root : *struct_;
  std::string text = "malformed " + std::string(StructName(schema));
  if (struct_ != nullptr) {
    text += ": field " + std::to_string(field_);
    const std::vector<std::string_view> names = FieldNames(schema);
    if (field_ >= 1 && field_ <= names.size()) text += " (" + std::string(names[field_ - 1]) + ")";
  }
  text += std::string(": ") + why_;
  if (!own_.ok()) text += ": " + std::string(own_.message());
  const Status error = absl::DataLossError(text);
  return is_unknown_ ? WithCause(error, ErrorCause::kUnknownValue) : WithCausesOf(error, own_);
}

bool ReadElement(ValueReader& reader, void* element) { return reader.Element(element); }
std::string_view BytesToRead(const ValueReader& reader) { return reader.bytes(); }
bool HasRead(ValueReader& reader, Status status) { return reader.Accept(std::move(status)); }

Status NoFunctionForKeys() {
  return absl::DataLossError(
      "a new container of this type has a null comparator or hash; use a function object, such as "
      "std::greater<>");
}

namespace {

Status ReadByPosition(const Schema& schema, std::string_view bytes, void* value, bool* has_unknown,
                      EqualKeys equal_keys = EqualKeys::kLastCounts) {
  ValueReader reader(bytes.size(), equal_keys);
  if (!reader.Message(schema, WireInput(bytes), value)) return reader.Why(schema);
  if (has_unknown != nullptr && reader.has_skipped()) *has_unknown = true;
  return absl::OkStatus();
}

[[gnu::noinline]] Status ReadByName(const Schema& schema, std::string_view bytes, void* value,
                                    bool* has_unknown) {
  const DescribedValue described = SplitLayout(bytes);
  const OwnLayout& own = OwnLayout::Of(schema);
  if (described.layout.empty() || described.layout == own.bytes()) {
    return ReadByPosition(schema, described.value, value, has_unknown, EqualKeys::kRefused);
  }
  const StatusOr<TranslationPtr> translation = own.From(described.layout);
  if (!translation.ok()) return translation.status();
  std::string translated;
  bool dropped = false;
  Status applied = (*translation)->Apply(described.value, &translated, &dropped);
  if (!applied.ok()) return applied;
  if (has_unknown != nullptr) *has_unknown = dropped;
  return ReadByPosition(schema, translated, value, has_unknown, EqualKeys::kRefused);
}

}  // namespace

Status ReadField(const Schema& schema, std::string_view bytes, void* value) {
  return ReadByPosition(MessageOfField(schema).schema(), bytes, value, nullptr);
}

Status ReadValue(const Schema& schema, std::string_view bytes, void* value, bool* has_unknown) {
  if (bytes.starts_with(kLayoutTag)) return ReadByName(schema, bytes, value, has_unknown);
  return ReadByPosition(schema, bytes, value, has_unknown);
}

}  // namespace quern::internal
