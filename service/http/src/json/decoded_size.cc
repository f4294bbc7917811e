#include "json/decoded_size.h"

#include <algorithm>

#include <absl/strings/str_cat.h>
#include <google/protobuf/descriptor.h>

#include "json/struct_reader.h"
#include "json/wire_fields.h"
#include "quern/http/limits.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/limits.h"

namespace quern::http {
namespace {

// A generated message takes about this much per declared field, and at most that much per value on the wire.
constexpr size_t kProtobufFieldBytes = 16;
constexpr size_t kProtobufValueBytes = 64;

size_t SizeOfGenerated(const void* descriptor, std::string_view bytes, int depth) {
  const auto& message = *static_cast<const google::protobuf::Descriptor*>(descriptor);
  size_t size = kProtobufFieldBytes * static_cast<size_t>(message.field_count());
  ForEachWireField(bytes, [&](int number, std::string_view body) {
    const auto* const field = message.FindFieldByNumber(number);
    const bool is_message =
        field != nullptr && field->message_type() != nullptr && depth < kCodecDepthMax;
    const size_t growth = field != nullptr && field->is_packable() ? 2 * sizeof(uint64_t) : 1;
    size +=
        kProtobufValueBytes + (is_message ? SizeOfGenerated(field->message_type(), body, depth + 1)
                                          : growth * body.size());
  });
  return size;
}

// Returns the memory beside the value itself.
size_t SizeOfParts(const internal::Schema& schema, std::string_view bytes, int depth) {
  using enum internal::SchemaKind;
  if (schema.protobuf != nullptr && schema.protobuf().descriptor != nullptr)
    return SizeOfGenerated(schema.protobuf().descriptor, bytes, depth);
  if ((schema.kind != kMessage && schema.kind != kVariant) || depth > kCodecDepthMax)
    return bytes.size();
  size_t size = 0;
  ForEachWireField(bytes, [&](int number, std::string_view body) {
    if (number < 1 || static_cast<uint32_t>(number) > schema.count) return;
    const internal::Schema& field = *schema.fields[number - 1].schema;
    const internal::Schema& value = field.kind >= kOptional ? *field.element : field;
    const size_t count =
        value.kind <= kDouble
            ? std::max<size_t>(value.kind <= kUint64 ? body.size() : body.size() / value.size, 1)
            : 1;
    if (field.kind >= kVector)
      size += count * (value.size + (field.kind == kContainer ? kContainerNodeBytes : 0));
    if (value.kind > kDouble) size += SizeOfParts(value, body, depth + 1);
  });
  return size;
}

}  // namespace

StatusOr<size_t> DecodedSize(const internal::WireForm& form, std::string_view bytes) {
  if (form.has_layout && !internal::SplitLayout(bytes).layout.empty())
    return absl::InvalidArgumentError(
        "the body begins with a layout: send the bytes of Codec::Encode()");
  const void* const descriptor = form.protobuf == nullptr ? nullptr : form.protobuf().descriptor;
  const size_t size = form.schema != nullptr  ? SizeOfParts(*form.schema, bytes, 0)
                      : descriptor != nullptr ? SizeOfGenerated(descriptor, bytes, 0)
                                              : bytes.size();
  if (size <= kJsonMemoryMax) return size;
  return absl::InvalidArgumentError(
      absl::StrCat("the value would take more than ", kJsonMemoryMax, " bytes of memory"));
}

}  // namespace quern::http
