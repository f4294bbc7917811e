#include "json/plain_json.h"

#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "json/decoded_size.h"
#include "json/message_json.h"
#include "quern/json.h"
#include "quern/runtime/internal/json_writer.h"

namespace quern::http {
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
    if (Status valid = json.shape_->CheckRequired(); !valid.ok()) return valid;
  }
  return json;
}

bool PlainJson::HasField(const std::string& name) const {
  if (protobuf_ != nullptr) return protobuf_->type().FindFieldByName(name) != nullptr;
  return shape_ != nullptr && shape_->form == internal::JsonShape::Form::kObject &&
         FindField(*shape_, name).has_value();
}

// Protobuf takes the later of two values of a field. So the parameters win.
StatusOr<EncodedBody> PlainJson::ReadGenerated(const JsonInput& input) const {
  const bool ignores_unknown = input.unknown == UnknownFields::kIgnore;
  StatusOr<std::string> bytes = protobuf_->Encode(input.json, ignores_unknown);
  if (bytes.ok() && !input.parameters.empty()) {
    StatusOr<std::string> more = JsonOfTextFields(protobuf_->type(), input.parameters);
    if (more.ok()) more = protobuf_->Encode(*more, ignores_unknown);
    bytes = more.ok() ? *bytes + *more : more;
  }
  if (!bytes.ok()) return bytes.status();
  const StatusOr<size_t> memory = DecodedSize(form_, *bytes);
  if (!memory.ok()) return memory.status();
  return EncodedBody{*std::move(bytes), *memory};
}

StatusOr<EncodedBody> PlainJson::ReadInto(const JsonInput& input, void* value) const {
  const bool is_object = shape_ == nullptr || shape_->form == internal::JsonShape::Form::kObject;
  const bool is_blank = input.json.find_first_not_of(" \t\r\n") == std::string_view::npos;
  StatusOr<JsonTree> tree = JsonTree::Parse(is_blank && is_object ? "{}" : input.json);
  if (!tree.ok()) return tree.status();
  if (protobuf_ != nullptr) return ReadGenerated(input);
  if (shape_ == nullptr) return EncodedBody();
  if (is_object && !input.parameters.empty()) {
    if (Status added = AddTextFields(*shape_, input.parameters, *tree); !added.ok()) return added;
  }
  StatusOr<EncodedBody> body = ReadStruct(*shape_, *tree, input.unknown, value);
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

// The admin port writes protobuf's form, so it reads that, too. That form also takes Refs, single quotes and bare keys.
StatusOr<std::string> EncodeTypedBody(const internal::WireForm& form, std::string_view json) {
  const StatusOr<std::unique_ptr<MessageJson>> older = MessageJson::For(form);
  if (!older.ok()) return older.status();
  if (form.kind != FormKind::kSchema) return (*older)->Encode(json);
  const StatusOr<PlainJson> plain = PlainJson::For(form);
  if (!plain.ok()) return plain.status();
  if (plain->shape()->HasRefs()) return (*older)->Encode(json);
  StatusOr<EncodedBody> body = plain->Read({json});
  if (body.ok()) return std::move(body->bytes);
  if (!LacksRequiredField(body.status())) {
    StatusOr<std::string> bytes = (*older)->Encode(json);
    if (bytes.ok() || !JsonTree::Parse(json).ok()) return bytes;
  }
  return absl::InvalidArgumentError(
      absl::StrCat(body.status().message(), "; a body looks like ", (*older)->Example()));
}

}  // namespace quern::http

namespace quern::internal {

StatusOr<std::string> BytesToJson(const WireForm& form, const std::string& bytes) {
  const StatusOr<http::PlainJson> json = http::PlainJson::For(form);
  return json.ok() ? json->Write(bytes) : json.status();
}

StatusOr<std::string> JsonToBytes(const WireForm& form, std::string_view json,
                                  JsonOptions options) {
  const StatusOr<http::PlainJson> converter = http::PlainJson::For(form);
  if (!converter.ok()) return converter.status();
  StatusOr<http::EncodedBody> body =
      converter->Read({.json = json,
                       .unknown = options.ignores_unknown_fields ? http::UnknownFields::kIgnore
                                                                 : http::UnknownFields::kRefuse});
  if (!body.ok()) return body.status();
  return std::move(body->bytes);
}

}  // namespace quern::internal
