#include "projection/query_plan.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "quern/runtime/internal/json_field.h"
#include "quern/runtime/internal/json_writer.h"

namespace quern::projection {
namespace {

using internal::IsStorableText;
using internal::JsonShape;
using internal::JsonValue;
using internal::KnownField;
using internal::WrongField;
using Sort = KnownField::Sort;

template <typename N, typename... Format>
std::string DigitsOf(N number, Format... format) {
  char digits[32];
  return {digits, std::to_chars(std::begin(digits), std::end(digits), number, format...).ptr};
}

std::string InfinityText(double sign) {
  return absl::StrCat(sign < 0 ? "-" : "", internal::kJsonInfinity);
}

// Stores compare decimal texts, so a number gets the digits that the field would have with that value.
template <typename N>
JsonValue NumberTextFor(const JsonShape& shape, N number) {
  const auto real = static_cast<double>(number);
  if (std::isnan(real)) return std::nullopt;
  if (std::isinf(real)) return InfinityText(real);
  if (shape.form == JsonShape::Form::kInteger) {
    if (std::is_integral_v<N>) return DigitsOf(number);
    const bool is_whole = std::abs(real) <= 0x1p64 && real == std::trunc(real);
    return is_whole ? DigitsOf(real, std::chars_format::fixed) : DigitsOf(real);
  }
  if (shape.schema->kind == internal::SchemaKind::kFloat &&
      std::abs(real) <= std::numeric_limits<float>::max() && static_cast<float>(real) == real)
    return DigitsOf(static_cast<float>(real));
  return DigitsOf(real);
}

// Returns nothing unless the value is a number.
JsonValue NumberText(const JsonShape& shape, const QueryValue& given) {
  const auto write = [&]<typename T>(const T& value) -> JsonValue {
    if constexpr (std::is_arithmetic_v<T> && !std::same_as<T, bool>) {
      return NumberTextFor(shape, value);
    } else {
      return std::nullopt;
    }
  };
  return std::visit(write, given.value);
}

// Returns a text or a time as JSON of this style has it.
std::string StyledText(const QueryValue& given, internal::JsonStyle style) {
  std::string json = R"({"v":)";
  if (const auto* const time = std::get_if<internal::FarTime>(&given.value)) {
    AppendJsonTime(time->seconds, time->nanos, style, &json);
  } else {
    AppendJsonText(std::get<std::string>(given.value), style, &json);
  }
  return internal::ValueOfField(json + "}", {{"v"}}).value_or("");
}

JsonValue EnumeratorText(const JsonShape& shape, const QueryValue& given) {
  const std::vector<std::string>& names = shape.enumerators;
  if (const auto* const name = std::get_if<std::string>(&given.value)) {
    return name->empty() || std::ranges::count(names, *name) == 0 ? JsonValue() : *name;
  }
  // An index of SQLite would round a larger number.
  int64_t number = 0;
  if (!absl::SimpleAtoi(NumberText(shape, given).value_or(""), &number)) return std::nullopt;
  const auto index = static_cast<size_t>(number);
  return index < names.size() && !names[index].empty() ? names[index] : DigitsOf(number);
}

// Returns the text that the field has if it equals the value, or what the field takes instead.
StatusOr<std::string> TextFor(const KnownField& known, const QueryValue& given) {
  const auto or_else = [](JsonValue text, const std::string& wanted) -> StatusOr<std::string> {
    if (text.has_value()) return *std::move(text);
    return absl::InvalidArgumentError(wanted);
  };
  const auto stored_if = [&](bool fits) {
    return fits ? StyledText(given, internal::JsonStyle::kStored) : JsonValue();
  };
  const auto* const flag = std::get_if<bool>(&given.value);
  switch (known.sort) {
    case Sort::kNumber:
      return or_else(NumberText(*known.shape, given), "a number other than NaN");
    case Sort::kText:
      return or_else(stored_if(std::holds_alternative<std::string>(given.value)), "a text");
    case Sort::kBool:
      return or_else(flag == nullptr ? JsonValue() : *flag ? "true" : "false", "a bool");
    case Sort::kTime:
      return or_else(stored_if(std::holds_alternative<internal::FarTime>(given.value)), "a time");
    case Sort::kEnum: {
      std::vector<std::string> names = known.shape->enumerators;
      std::erase(names, "");
      return or_else(EnumeratorText(*known.shape, given), "one of " + absl::StrJoin(names, ", "));
    }
    default:
      return absl::InvalidArgumentError(
          "std::nullopt, because it is no number, text, bool, enum or time");
  }
}

// Returns a test of stored JSON that misses no state for which `test` holds, if its value is ambiguous there.
internal::JsonTest Widened(internal::JsonTest test, Sort sort, const std::string& stored) {
  const bool is_first = stored.starts_with('0');
  const bool is_narrow =
      sort == Sort::kText ? !test.below && !test.above : !(is_first ? test.above : test.below);
  if (!is_narrow) return {.field = std::move(test.field), .below = true, .above = true};
  if (sort == Sort::kText) return test;
  return {.field = std::move(test.field),
          .value = stored.substr(0, stored.find('.')) + (is_first ? ".999999999Z" : ".000000000Z"),
          .below = is_first,
          .equal = true,
          .above = !is_first};
}

StatusOr<internal::JsonTest> PlanTest(const JsonShape& root, const Condition& condition,
                                      std::vector<internal::JsonTest>& exact_tests) {
  const StatusOr<KnownField> known = FindField(root, condition.field);
  if (!known.ok()) return known.status();
  const Is is = condition.is;
  internal::JsonTest test{.field = known->field,
                          .below = is == Is::kNotEqual || is == Is::kBelow || is == Is::kAtMost,
                          .equal = is == Is::kEqual || is == Is::kAtMost || is == Is::kAtLeast,
                          .above = is == Is::kNotEqual || is == Is::kAbove || is == Is::kAtLeast};
  const bool is_null = std::holds_alternative<std::monostate>(condition.value.value);
  if ((is_null || known->sort == Sort::kEnum) && is != Is::kEqual && is != Is::kNotEqual) {
    return WrongField(condition.field,
                      "takes only kEqual and kNotEqual with an enumerator or std::nullopt");
  }
  if (is_null) return test;
  StatusOr<std::string> text = TextFor(*known, condition.value);
  if (!text.ok()) {
    return WrongField(condition.field,
                      "must be compared with " + std::string(text.status().message()));
  }
  test.value = *text;
  const bool is_ambiguous = known->sort == Sort::kTime
                                ? internal::IsAmbiguousTime(*text)
                                : known->sort == Sort::kText && internal::IsAmbiguousText(*text);
  if (!is_ambiguous) {
    if (known->sort == Sort::kText && test.below != test.above) exact_tests.push_back(test);
    return test;
  }
  exact_tests.emplace_back(test).value = StyledText(condition.value, internal::JsonStyle::kExact);
  return Widened(std::move(test), known->sort, *text);
}

// A token has three lines: this one, the key, and the value if it is present.
std::string OrderLine(const internal::JsonQuery& query) {
  const GrainId order(query.kind, absl::StrJoin(query.order.path, "."));
  return absl::StrCat(StableHash(order, query.descending ? 1 : 0) % 1'000'000);
}

JsonValue NumberInToken(const std::string& text) {
  double number = 0;
  if (text.find_first_not_of("0123456789+-.e") != text.npos || !absl::SimpleAtod(text, &number))
    return std::nullopt;
  return std::isinf(number) ? InfinityText(number) : text;
}

StatusOr<internal::JsonPlace> ReadPageToken(const internal::JsonQuery& query,
                                            const std::string& token) {
  std::string text;
  if (absl::WebSafeBase64Unescape(token, &text)) {
    const std::vector<std::string> lines = absl::StrSplit(text, absl::MaxSplits('\n', 2));
    const bool fits = lines.size() > 1 && lines[0] == OrderLine(query) &&
                      IsStorableText(query.order.is_unbounded ? lines[1] : text);
    if (fits && lines.size() == 2) return internal::JsonPlace{.key = lines[1]};
    if (fits && !query.order.path.empty()) {
      JsonValue value = query.order.is_number ? NumberInToken(lines[2]) : lines[2];
      if (value.has_value()) return internal::JsonPlace{std::move(value), lines[1]};
    }
  }
  return absl::InvalidArgumentError("`page` is not the `next` of a query with this kind and order");
}

// Returns a place in stored JSON that precedes each exact value after this inexact one, if it knows any.
std::optional<internal::JsonPlace> StoredPlaceBefore(const QueryPlan& plan,
                                                     const std::string& value) {
  if (!plan.orders_times) return std::nullopt;
  const bool is_late = value >= "9";
  if (is_late == plan.query.descending) return std::nullopt;
  return internal::JsonPlace{is_late ? "9999-12-31T23:59:58.999999999Z"
                                     : "0001-01-01T00:00:01.000000000Z"};
}

}  // namespace

// JsonStyle::kExact begins a far time with one of these two marks.
bool QueryPlan::IsInexact(const JsonValue& value) const {
  if (!value.has_value()) return false;
  if (orders_times) return internal::IsAmbiguousTime(*value) || value->find_first_of("-~") == 0;
  return query.order.is_unbounded && (internal::IsAmbiguousText(*value) || !IsStorableText(*value));
}

std::string PageToken(const internal::JsonQuery& query, const internal::JsonPlace& last) {
  std::string text = absl::StrCat(OrderLine(query), "\n", last.key);
  if (last.value.has_value()) absl::StrAppend(&text, "\n", *last.value);
  return absl::WebSafeBase64Escape(text);
}

StatusOr<QueryPlan> PlanQuery(std::string_view kind, const internal::Schema& schema,
                              const QueryOptions& options) {
  if (Status valid = GrainId(kind, "key").Validate(); !valid.ok()) return valid;
  if (options.limit == 0 || options.limit > kQueryLimitMax ||
      options.where.size() > kQueryConditionsMax) {
    return absl::InvalidArgumentError(absl::StrCat("it takes a limit from 1 to ", kQueryLimitMax,
                                                   ", and at most ", kQueryConditionsMax,
                                                   " conditions"));
  }
  const JsonShape& root = JsonShape::Of(schema);
  QueryPlan plan{
      {.kind = std::string(kind), .descending = options.descending, .limit = options.limit}};
  internal::JsonQuery& query = plan.query;
  for (const Condition& condition : options.where) {
    StatusOr<internal::JsonTest> test = PlanTest(root, condition, plan.exact_tests);
    if (!test.ok()) return test.status();
    query.tests.push_back(*std::move(test));
  }
  plan.limit = options.limit;
  if (!plan.exact_tests.empty()) ++query.limit;  // only a row that passes them proves a next page
  if (!options.order_by.empty()) {
    const StatusOr<KnownField> known = FindOrderedField(root, options.order_by);
    if (!known.ok()) return known.status();
    query.order = known->field;
    plan.orders_times = known->sort == Sort::kTime;
  }
  if (options.page.empty()) return plan;
  StatusOr<internal::JsonPlace> after = ReadPageToken(query, options.page);
  if (!after.ok()) return after.status();
  plan.after = *after;
  query.after = plan.IsInexact(after->value) ? StoredPlaceBefore(plan, *after->value) : *after;
  return plan;
}

}  // namespace quern::projection
