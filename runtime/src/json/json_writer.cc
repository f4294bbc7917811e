#include "quern/runtime/internal/json_writer.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <absl/time/civil_time.h>

#include "codec/wire_input.h"
#include "codec/wire_time.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

// RFC 3339 has the years from 1 to 9999, and protobuf's durations are as long.
constexpr int64_t kJsonTimeMin = -62'135'596'800;
constexpr int64_t kJsonTimeMax = 253'402'300'799;
constexpr int64_t kJsonDurationMax = 315'576'000'000;

template <typename N>
void AppendShortest(N number, std::string* out) {
  char digits[32];
  out->append(digits, std::to_chars(std::begin(digits), std::end(digits), number).ptr);
}

template <typename N>
void AppendAnyReal(N number, std::string* out) {
  if (std::isfinite(number)) return AppendShortest(number, out);
  out->append(std::isnan(number) ? "\"NaN\"" : number > 0 ? "\"Infinity\"" : "\"-Infinity\"");
}

void AppendFraction(int32_t nanos, bool all_digits, std::string* out) {
  if (nanos == 0 && !all_digits) return;
  absl::StrAppend(out, ".", absl::Dec(nanos, absl::kZeroPad9));
  while (!all_digits && out->ends_with("000")) out->resize(out->size() - 3);
}

void AppendTimeText(WireTime time, JsonStyle style, std::string* out) {
  if (style == JsonStyle::kExact && (time.seconds < kJsonTimeMin || time.seconds > kJsonTimeMax)) {
    // These two marks are below and above all digits.
    absl::StrAppend(out, time.seconds < 0 ? "\"-" : "\"~",
                    absl::Dec(static_cast<uint64_t>(time.seconds), absl::kZeroPad20));
    AppendFraction(time.nanos, /*all_digits=*/true, out);
    return out->push_back('"');
  }
  const absl::CivilSecond at =
      absl::CivilSecond(1970) + std::clamp(time.seconds, kJsonTimeMin, kJsonTimeMax);
  const auto two = [](int number) { return absl::Dec(number, absl::kZeroPad2); };
  absl::StrAppend(out, "\"", absl::Dec(at.year(), absl::kZeroPad4), "-", two(at.month()), "-",
                  two(at.day()), "T", two(at.hour()), ":", two(at.minute()), ":", two(at.second()));
  AppendFraction(std::max(time.nanos, 0), style != JsonStyle::kPublic, out);
  out->append("Z\"");
}

void AppendDateText(WireTime time, std::string* out) {
  if (time.seconds < kJsonTimeMin) return absl::StrAppend(out, "\"0000-00-00\"");
  AppendTimeText(time, JsonStyle::kPublic, out);
  out->erase(out->rfind('T')).push_back('"');
}

void AppendDurationText(WireTime time, std::string* out) {
  absl::StrAppend(out, time.seconds < 0 || time.nanos < 0 ? "\"-" : "\"",
                  std::abs(std::clamp(time.seconds, -kJsonDurationMax, kJsonDurationMax)));
  AppendFraction(std::abs(time.nanos), /*all_digits=*/false, out);
  out->append("s\"");
}

// Walks the bytes in the order in which ValueWriter has written them: every field that is no container or
// optional is there, in the order of the struct.
class JsonWriter {
 public:
  JsonWriter(JsonStyle style, std::string* out) : style_(style), out_(out) {}

  bool Message(const JsonShape& shape, WireInput in) {
    if (++depth_ > kCodecDepthMax) return false;
    const bool is_bare = shape.form == Form::kWrapper;
    if (!is_bare) *out_ += '{';
    for (uint32_t i = 0; i < shape.fields.size(); ++i) {
      if (!is_bare) Name(shape.fields[i], /*is_first=*/i == 0);
      if (!Field(*shape.fields[i].shape, i + 1, in)) return false;
    }
    if (!is_bare) *out_ += '}';
    --depth_;
    return true;
  }

  // Writes the same as Message() and Field() would for the bytes of the value.
  bool InMemory(const JsonShape& shape, const void* value) {
    if (!shape.is_direct()) {
      std::string bytes;
      WriteField(*shape.schema, value, &bytes);
      WireInput in(bytes);
      return Field(shape, 1, in);
    }
    const SchemaKind kind = shape.schema->kind;
    if (IsInteger(kind)) {
      IntegerBits(shape, LoadInteger(kind, value));
    } else if (kind == SchemaKind::kFloat) {
      AppendAnyReal(*static_cast<const float*>(value), out_);
    } else if (kind == SchemaKind::kDouble) {
      AppendAnyReal(*static_cast<const double*>(value), out_);
    } else if (kind == SchemaKind::kString) {
      Text(*static_cast<const std::string*>(value));
    } else {
      return kind >= SchemaKind::kOptional ? ElementsInMemory(shape, value)
                                           : FieldsInMemory(shape, value);
    }
    return true;
  }

 private:
  using Form = JsonShape::Form;

  bool FieldsInMemory(const JsonShape& shape, const void* value) {
    if (++depth_ > kCodecDepthMax) return false;
    const bool is_bare = shape.form == Form::kWrapper;
    if (!is_bare) *out_ += '{';
    if (shape.form == Form::kVariant) {
      const auto [held, index] = shape.schema->view(value);
      if (index >= shape.fields.size()) return false;
      Name(shape.fields[index], /*is_first=*/true);
      if (!InMemory(*shape.fields[index].shape, held)) return false;
    } else {
      for (const JsonShape::Field& field : shape.fields) {
        if (!is_bare) Name(field, &field == shape.fields.data());
        if (!InMemory(*field.shape, static_cast<const char*>(value) + field.offset)) return false;
      }
    }
    if (!is_bare) *out_ += '}';
    --depth_;
    return true;
  }

  bool ElementsInMemory(const JsonShape& shape, const void* value) {
    const Schema& schema = *shape.schema;
    const HeldValues held =
        schema.kind == SchemaKind::kArray ? HeldValues{value, schema.count} : schema.view(value);
    if (shape.form == Form::kOptional) {
      if (held.count == 0) out_->append("null");
      return held.count == 0 || InMemory(*shape.element, held.first);
    }
    *out_ += '[';
    for (size_t i = 0; i < held.count; ++i) {
      if (i != 0) *out_ += ',';
      if (!InMemory(*shape.element,
                    static_cast<const char*>(held.first) + i * schema.element->size))
        return false;
    }
    *out_ += ']';
    return true;
  }

  // Takes the next tag if it has this number.
  static bool Takes(WireInput& in, uint32_t number) {
    WireInput rest = in;
    WireTag tag;
    if (rest.empty() || !rest.Tag(&tag) || tag.number != number) return false;
    in = rest;
    return true;
  }

  void Name(const JsonShape::Field& field, bool is_first) {
    out_->append(field.label, is_first ? 1 : 0);
  }

  void Separate() {
    if (!out_->ends_with('[') && !out_->ends_with('{')) *out_ += ',';
  }

  bool Field(const JsonShape& shape, uint32_t number, WireInput& in) {
    if (shape.form < Form::kOptional) return Takes(in, number) && Value(shape, in);
    if (shape.form == Form::kOptional) {
      if (Takes(in, number)) return Value(*shape.element, in);
      out_->append("null");
      return true;
    }
    const bool is_map = shape.form == Form::kMap;
    *out_ += is_map ? '{' : '[';
    while (Takes(in, number)) {
      if (!(is_map ? Entry(*shape.element, in) : Elements(*shape.element, in))) return false;
    }
    *out_ += is_map ? '}' : ']';
    return true;
  }

  bool Elements(const JsonShape& element, WireInput& in) {
    if (!IsNumber(element.schema->kind)) {
      Separate();
      return Value(element, in);
    }
    WireInput packed;
    bool ok = in.Body(&packed);
    while (ok && !packed.empty()) {
      Separate();
      ok = Value(element, packed);
    }
    return ok;
  }

  bool Entry(const JsonShape& pair, WireInput& in) {
    WireInput entry;
    Separate();
    const size_t key = out_->size();
    if (!in.Body(&entry) || !Field(*pair.fields[0].shape, 1, entry)) return false;
    if ((*out_)[key] != '"') out_->insert(key, 1, '"').push_back('"');
    *out_ += ':';
    return Field(*pair.fields[1].shape, 2, entry);
  }

  bool Value(const JsonShape& shape, WireInput& in) {
    if (shape.form == Form::kBool || shape.form == Form::kInteger) return Integer(shape, in);
    if (shape.schema->kind == SchemaKind::kFloat) return Real<float>(in);
    if (shape.form == Form::kReal) return Real<double>(in);
    if (shape.form == Form::kDuration || shape.form == Form::kTime) return Time(shape, in);
    WireInput body;
    if (!in.Body(&body)) return false;
    const std::string_view bytes = body.rest();
    switch (shape.form) {
      case Form::kString:
        Text(bytes);
        return true;
      case Form::kBytes:
        absl::StrAppend(out_, "\"", absl::Base64Escape({bytes.data(), bytes.size()}), "\"");
        return true;
      case Form::kRef:
        out_->append("null");
        return true;
      case Form::kVariant:
        return Variant(shape, body);
      default:
        return Message(shape, body);
    }
  }

  void Text(std::string_view text) { AppendJsonText(text, style_, out_); }

  bool Integer(const JsonShape& shape, WireInput& in) {
    uint64_t bits = 0;
    if (!in.Varint(&bits)) return false;
    IntegerBits(shape, bits);
    return true;
  }

  void IntegerBits(const JsonShape& shape, uint64_t bits) {
    if (shape.form == Form::kBool) {
      out_->append(bits != 0 ? "true" : "false");
    } else if (bits < shape.enumerators.size() && !shape.enumerators[bits].empty()) {
      AppendQuoted(shape.enumerators[bits], out_);
    } else {
      AppendJsonInteger(bits, shape.schema->kind <= SchemaKind::kInt64, style_, out_);
    }
  }

  template <typename N>
  bool Real(WireInput& in) {
    N number = 0;
    if (!in.Fixed(&number)) return false;
    AppendAnyReal(number, out_);
    return true;
  }

  bool Time(const JsonShape& shape, WireInput& in) {
    if (!IsInteger(shape.schema->element->kind)) return Real<double>(in);  // in seconds
    WireInput body;
    uint64_t parts[2] = {};
    if (!in.Body(&body)) return false;
    for (uint32_t i = 0; i < 2; ++i) {
      if (Takes(body, i + 1) && !body.Varint(&parts[i])) return false;
    }
    const WireTime time{static_cast<int64_t>(parts[0]),
                        static_cast<int32_t>(static_cast<int64_t>(parts[1]) % 1'000'000'000)};
    if (shape.schema->is_calendar_date && style_ == JsonStyle::kPublic) {
      AppendDateText(time, out_);
    } else if (shape.form == Form::kTime) {
      AppendTimeText(time, style_, out_);
    } else {
      AppendDurationText(time, out_);
    }
    return true;
  }

  bool Variant(const JsonShape& shape, WireInput body) {
    WireTag tag;
    if (!body.Tag(&tag) || tag.number > shape.fields.size()) return false;
    *out_ += '{';
    Name(shape.fields[tag.number - 1], /*is_first=*/true);
    if (!Value(*shape.fields[tag.number - 1].shape, body)) return false;
    *out_ += '}';
    return true;
  }

  const JsonStyle style_;
  std::string* const out_;
  int depth_ = 0;
};

}  // namespace

Status AppendJson(const JsonShape& shape, std::string_view bytes, JsonStyle style,
                  std::string* out) {
  if (JsonWriter(style, out).Message(shape, WireInput(SplitLayout(bytes).value))) {
    return absl::OkStatus();
  }
  return absl::DataLossError("cannot write " + std::string(StructName(*shape.schema)) +
                             " as JSON: it is nested too deeply, or its bytes are not its own");
}

Status AppendJsonOfValue(const JsonShape& shape, const void* value, std::string* out,
                         JsonStyle style) {
  if (JsonWriter(style, out).InMemory(shape, value)) return absl::OkStatus();
  return absl::DataLossError("cannot write " + std::string(StructName(*shape.schema)) +
                             " as JSON: it is nested too deeply, or a variant has no value");
}

void AppendJsonInteger(uint64_t bits, bool is_signed, JsonStyle style, std::string* out) {
  constexpr uint64_t kExactMax = (uint64_t{1} << 53) - 1;
  const bool is_negative = is_signed && static_cast<int64_t>(bits) < 0;
  const uint64_t size = is_negative ? 0 - bits : bits;
  const bool is_quoted = style == JsonStyle::kPublic && size > kExactMax;
  if (is_quoted) *out += '"';
  if (is_negative) *out += '-';
  AppendShortest(size, out);
  if (is_quoted) *out += '"';
}

void AppendJsonText(std::string_view text, JsonStyle style, std::string* out) {
  *out += '"';
  for (size_t zero = 0; style == JsonStyle::kStored && (zero = text.find('\0')) != text.npos;) {
    AppendEscaped(text.substr(0, zero), out);
    out->append("\xEF\xBF\xBD");
    text.remove_prefix(zero + 1);
  }
  if (style == JsonStyle::kExact) {
    out->append(absl::CEscape({text.data(), text.size()}));
  } else {
    AppendEscaped(text, out);
  }
  *out += '"';
}

void AppendJsonTime(int64_t seconds, int32_t nanos, JsonStyle style, std::string* out) {
  AppendTimeText({seconds, nanos}, style, out);
}

void AppendJsonTime(WallTime time, JsonStyle style, std::string* out) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  const int64_t nanos = time.time_since_epoch().count() % 1'000'000'000;
  AppendTimeText({seconds, static_cast<int32_t>(nanos < 0 ? nanos + 1'000'000'000 : nanos)}, style,
                 out);
}

}  // namespace quern::internal
