#include "otlp/otlp_json.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <variant>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include "quern/runtime/internal/json_text.h"
#include "quern/version.h"

namespace quern::admin::otlp {
namespace {

using google::protobuf::Struct;
using google::protobuf::Value;
using quern::internal::AppendQuoted;

constexpr int kStatusCodeError = 2;
constexpr size_t kRemarkBytesMax = 300;

void AppendDouble(double number, std::string* out) {
  if (!std::isfinite(number)) {
    return AppendQuoted(std::isnan(number) ? "NaN" : number > 0 ? "Infinity" : "-Infinity", out);
  }
  char text[32];
  out->append(text, std::to_chars(text, std::end(text), number).ptr);
}

void AppendAttribute(const LogField& attribute, std::string* out) {
  out->append(out->back() == '[' ? R"({"key":)" : R"(,{"key":)");
  AppendQuoted(attribute.name, out);
  out->append(R"(,"value":{)");
  if (const auto* text = std::get_if<std::string>(&attribute.value)) {
    AppendQuoted(*text, &out->append(R"("stringValue":)"));
  } else if (const auto* integer = std::get_if<int64_t>(&attribute.value)) {
    absl::StrAppend(out, R"("intValue":")", *integer, "\"");
  } else if (const auto* real = std::get_if<double>(&attribute.value)) {
    AppendDouble(*real, &out->append(R"("doubleValue":)"));
  } else {
    absl::StrAppend(out, R"("boolValue":)", std::get<bool>(attribute.value) ? "true" : "false");
  }
  out->append("}}");
}

int64_t UnixNanos(WallTime time) { return std::max<int64_t>(time.time_since_epoch().count(), 0); }

void AppendSpan(const SpanData& span, std::string* out) {
  out->append(out->back() == '[' ? "{" : ",{");
  AppendQuoted(span.trace_id, &out->append(R"("traceId":)"));
  AppendQuoted(span.span_id, &out->append(R"(,"spanId":)"));
  if (!span.parent_id.empty()) AppendQuoted(span.parent_id, &out->append(R"(,"parentSpanId":)"));
  if (!span.trace_state.empty()) AppendQuoted(span.trace_state, &out->append(R"(,"traceState":)"));
  AppendQuoted(span.name, &out->append(R"(,"name":)"));
  absl::StrAppend(out, R"(,"kind":)", static_cast<int>(span.kind), R"(,"startTimeUnixNano":")",
                  UnixNanos(span.start), R"(","endTimeUnixNano":")", UnixNanos(span.end),
                  R"(","attributes":[)");
  for (const LogField& attribute : span.attributes) AppendAttribute(attribute, out);
  if (span.status.ok()) {
    out->append("]}");
    return;
  }
  const std::string code = absl::StatusCodeToString(span.status.code());
  if (std::ranges::find(span.attributes, "error.type", &LogField::name) == span.attributes.end()) {
    AppendAttribute({"error.type", code}, out);
  }
  absl::StrAppend(out, R"(],"status":{"code":)", kStatusCodeError, R"(,"message":)");
  AppendQuoted(absl::StrCat(code, ": ", span.status.message()), out);
  out->append("}}");
}

// Uses reflection, because under ThreadSanitizer the inline Struct::fields() expects another layout
// than the system's libprotobuf has (MapFieldBase in map_field.h).
const Value& Member(const Struct& object, const char* name) {
  const auto* fields = Struct::descriptor()->field(0);
  for (int i = 0; i < Struct::GetReflection()->FieldSize(object, fields); ++i) {
    const auto& entry = Struct::GetReflection()->GetRepeatedMessage(object, fields, i);
    const auto* type = fields->message_type();
    if (entry.GetReflection()->GetString(entry, type->map_key()) != name) continue;
    return static_cast<const Value&>(entry.GetReflection()->GetMessage(entry, type->map_value()));
  }
  return Value::default_instance();
}

// A number of 64 bits may be written as a string or as a number.
uint64_t CountOf(const Value& value) {
  double count = value.number_value();
  if (!value.string_value().empty() && !absl::SimpleAtod(value.string_value(), &count)) return 0;
  return count >= 1 ? static_cast<uint64_t>(std::min<double>(count, UINT32_MAX)) : 0;
}

}  // namespace

std::string EncodeRequest(std::span<const LogField> resource, std::span<const SpanData> spans) {
  std::string out = R"({"resourceSpans":[{"resource":{"attributes":[)";
  for (const LogField& attribute : resource) AppendAttribute(attribute, &out);
  absl::StrAppend(&out, R"(]},"scopeSpans":[{"scope":{"name":"quern","version":")",
                  QUERN_VERSION_MAJOR, ".", QUERN_VERSION_MINOR, ".", QUERN_VERSION_PATCH,
                  R"("},"spans":[)");
  for (const SpanData& span : spans) AppendSpan(span, &out);
  out.append("]}]}]}");
  return out;
}

Remarks DecodeRemarks(const std::string& body) {
  Struct answer;
  if (!google::protobuf::util::JsonStringToMessage(body, &answer).ok()) return {};
  const Struct& partial = Member(answer, "partialSuccess").struct_value();
  const std::string message =
      Member(answer, "message").string_value() + Member(partial, "errorMessage").string_value();
  return {CountOf(Member(partial, "rejectedSpans")), message.substr(0, kRemarkBytesMax)};
}

}  // namespace quern::admin::otlp
