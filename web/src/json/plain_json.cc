#include "json/plain_json.h"

#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "json/message_json.h"
#include "quern/json.h"
#include "quern/runtime/internal/json_writer.h"

namespace quern::admin {
namespace {

using FormKind = internal::WireForm::Kind;

// A value that is no struct has bytes of its own. Its JSON is that of a message with it as the one field.
template <typename T>
struct Bare {
  static const internal::Schema& schema() { return internal::MessageSchema<T>(); }

  static Status Wrap(const std::string& bytes, std::string* out) {
    T value{};
    if constexpr (std::is_same_v<T, std::vector<std::byte>>) {
      value.resize(bytes.size());
      bytes.copy(reinterpret_cast<char*>(value.data()), bytes.size());
    } else if (Status read = Codec<T>::Decode(bytes, &value); !read.ok()) {
      return read;
    }
    DerivedCodec<T>::Encode(value, out);
    return absl::OkStatus();
  }

  static std::string Unwrap(const std::string& wrapped) {
    T value{};
    DerivedCodec<T>::Decode(wrapped, &value).IgnoreError();  // ReadStruct() has checked it
    std::string bytes;
    if constexpr (std::is_same_v<T, std::vector<std::byte>>) {
      bytes.assign(reinterpret_cast<const char*>(value.data()), value.size());
    } else {
      Codec<T>::Encode(value, &bytes);
    }
    return bytes;
  }
};

template <typename F>
auto WithBareType(const internal::WireForm& form, const F& use) {
  if (form.kind == FormKind::kInteger) {
    return form.is_unsigned ? use(Bare<uint64_t>()) : use(Bare<int64_t>());
  }
  if (form.kind == FormKind::kReal) return use(Bare<double>());
  if (form.kind == FormKind::kBool) return use(Bare<bool>());
  return form.kind == FormKind::kString ? use(Bare<std::string>())
                                        : use(Bare<std::vector<std::byte>>());
}

}  // namespace

StatusOr<PlainJson> PlainJson::For(const internal::WireForm& form) {
  PlainJson json;
  json.form_ = form;
  if (form.kind == FormKind::kProtobuf) {
    StatusOr<std::unique_ptr<MessageJson>> made = MessageJson::For(form);
    if (!made.ok()) return made.status();
    json.protobuf_ = *std::move(made);
  } else if (form.kind != FormKind::kNothing) {
    json.shape_ = &internal::JsonShape::Of(
        form.kind == FormKind::kSchema ? *form.schema : *WithBareType(form, [](auto bare) {
          return &bare.schema();
        }));
  }
  return json;
}

StatusOr<EncodedBody> PlainJson::Read(std::string_view json) const {
  const bool is_blank = json.find_first_not_of(" \t\r\n") == std::string_view::npos;
  if (is_blank && (shape_ == nullptr || shape_->form == internal::JsonShape::Form::kObject)) {
    return EncodedBody();
  }
  const StatusOr<JsonTree> tree = JsonTree::Parse(json);
  if (!tree.ok()) return tree.status();
  if (protobuf_ != nullptr) {
    StatusOr<std::string> bytes = protobuf_->Encode(json);
    if (!bytes.ok()) return bytes.status();
    return EncodedBody{*std::move(bytes), json.size() + size_t{64} * tree->root().size};
  }
  StatusOr<EncodedBody> body = ReadStruct(*shape_, *tree);
  if (body.ok() && form_.kind != FormKind::kSchema) {
    body->bytes = WithBareType(form_, [&](auto bare) { return bare.Unwrap(body->bytes); });
  }
  return body;
}

StatusOr<std::string> PlainJson::Write(const std::string& bytes) const {
  if (protobuf_ != nullptr) return protobuf_->Decode(bytes);
  if (shape_ == nullptr) return "null";
  const bool is_bare = form_.kind != FormKind::kSchema;
  std::string wrapped;
  std::string json;
  json.reserve(2 * bytes.size() + 32);
  Status written;
  if (is_bare) written = WithBareType(form_, [&](auto bare) { return bare.Wrap(bytes, &wrapped); });
  if (written.ok()) {
    written = AppendJson(*shape_, is_bare ? wrapped : bytes, internal::JsonStyle::kPublic, &json);
  }
  if (!written.ok()) return written;
  return json;
}

// Protobuf's form comes first, because it is older. It also takes Refs, single quotes and bare keys.
StatusOr<std::string> EncodeTypedBody(const internal::WireForm& form, std::string_view json) {
  const StatusOr<std::unique_ptr<MessageJson>> older = MessageJson::For(form);
  if (!older.ok()) return older.status();
  StatusOr<std::string> bytes = (*older)->Encode(json);
  if (bytes.ok() || form.kind != FormKind::kSchema) return bytes;
  const internal::JsonShape& shape = internal::JsonShape::Of(*form.schema);
  const StatusOr<JsonTree> tree = JsonTree::Parse(json);
  if (!tree.ok() || shape.HasRefs()) return bytes;
  StatusOr<EncodedBody> body = ReadStruct(shape, *tree);
  if (body.ok()) return std::move(body->bytes);
  return absl::InvalidArgumentError(
      absl::StrCat(body.status().message(), "; a body looks like ", (*older)->Example()));
}

}  // namespace quern::admin

namespace quern::internal {

StatusOr<std::string> BytesToJson(const WireForm& form, const std::string& bytes) {
  const StatusOr<admin::PlainJson> json = admin::PlainJson::For(form);
  return json.ok() ? json->Write(bytes) : json.status();
}

StatusOr<std::string> JsonToBytes(const WireForm& form, std::string_view json) {
  const StatusOr<admin::PlainJson> converter = admin::PlainJson::For(form);
  if (!converter.ok()) return converter.status();
  StatusOr<admin::EncodedBody> body = converter->Read(json);
  if (!body.ok()) return body.status();
  return std::move(body->bytes);
}

}  // namespace quern::internal
