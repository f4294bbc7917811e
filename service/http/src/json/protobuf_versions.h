// Hides the differences between protobuf 3.21 and its current releases.
//
// One difference needs no code here: from release 30 on, the names of a descriptor are views, so
// write std::string(type.full_name()) where a string is needed.

#ifndef QUERN_HTTP_SRC_JSON_PROTOBUF_VERSIONS_H_
#define QUERN_HTTP_SRC_JSON_PROTOBUF_VERSIONS_H_

#include <string>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/stubs/common.h>
#include <google/protobuf/util/json_util.h>

namespace quern::http {

// Returns the options for JSON that has the names of the .proto file, and also the fields that are
// zero or empty.
inline google::protobuf::util::JsonPrintOptions FullJsonOptions() {
  google::protobuf::util::JsonPrintOptions options;
#if GOOGLE_PROTOBUF_VERSION >= 5026000
  options.always_print_fields_with_no_presence = true;
#else
  options.always_print_primitive_fields = true;
#endif
  options.preserve_proto_field_names = true;
  return options;
}

// Returns the first line of an error of the JSON parser. Release 3.21 adds lines with a piece of the
// text, and later ones vary the number of blanks on purpose.
template <typename ProtobufStatus>
std::string JsonErrorText(const ProtobufStatus& error) {
  std::string text(error.message());
  text = text.substr(0, text.find('\n'));
  absl::RemoveExtraAsciiWhitespace(&text);
  return text;
}

// Returns true if such a text says that the string field `name` has got another kind of value.
inline bool SaysNoString(const std::string& error_text, const std::string& name) {
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  return absl::StrContains(error_text, "@ " + name + ": string") &&
         error_text.ends_with("expected '\"'");
#else
  return absl::StrContains(error_text, "scalar field for type " + name);
#endif
}

// Whether JsonToBinaryString() writes a negative int32 in five bytes instead of ten.
inline constexpr bool kJsonParserOmitsSignBits = GOOGLE_PROTOBUF_VERSION >= 4022000;

// The first error that a pool has found in a file.
class FirstDescriptorError final : public google::protobuf::DescriptorPool::ErrorCollector {
 public:
  const std::string& text() const { return text_; }

 private:
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  void RecordError(absl::string_view, absl::string_view element, const google::protobuf::Message*,
                   ErrorLocation, absl::string_view message) override {
    Keep(element, message);
  }
#else
  void AddError(const std::string&, const std::string& element, const google::protobuf::Message*,
                ErrorLocation, const std::string& message) override {
    Keep(element, message);
  }
#endif

  void Keep(absl::string_view element, absl::string_view message) {
    if (text_.empty()) text_ = absl::StrCat(element, ": ", message);
  }

  std::string text_;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_PROTOBUF_VERSIONS_H_
