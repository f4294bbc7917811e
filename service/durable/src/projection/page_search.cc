#include "projection/page_search.h"

#include <algorithm>
#include <iterator>

#include <absl/strings/str_join.h>

#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/internal/json_field.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::projection {
namespace {

constexpr char kReplacementCharacter[] = "\xEF\xBF\xBD";
// The beginnings of a bound take quadratic memory, so a longer one costs a scan instead.
constexpr size_t kSoughtBoundBytesMax = 1024;

bool IsTextRange(const internal::JsonTest& test) {
  return test.field.is_unbounded && test.value.has_value() && test.below != test.above;
}

bool IsEquality(const internal::JsonTest& test) { return !test.below && !test.above; }

}  // namespace

StatusOr<internal::JsonRows> PageSearch::Run() && {
  const internal::JsonQuery& query = plan_.query;
  Status read = Read(query, /*is_ordered=*/true);
  std::vector<internal::JsonField> fields;
  if (query.order.is_unbounded) fields.push_back(query.order);
  for (const internal::JsonTest& test : query.tests) {
    if (IsTextRange(test) && std::ranges::count(fields, test.field) == 0)
      fields.push_back(test.field);
  }
  for (size_t i = 0; read.ok() && i < fields.size(); ++i) {
    std::vector<std::string> bounds;
    for (const internal::JsonTest& test : query.tests) {
      if (IsTextRange(test) && test.field == fields[i]) bounds.push_back(*test.value);
    }
    if (fields[i] == query.order) {
      if (plan_.after.has_value() && plan_.after->value) bounds.push_back(*plan_.after->value);
      if (page_.has_more && page_.rows.back().place.value)
        bounds.push_back(*page_.rows.back().place.value);
    }
    if (!bounds.empty()) read = ReadMisplaced(fields[i], bounds);
  }
  if (!read.ok()) return read;
  return std::move(page_);
}

Status PageSearch::Read(internal::JsonQuery query, bool is_ordered) {
  for (;;) {
    StatusOr<internal::JsonRows> found = store_.find(query);
    if (!found.ok()) return found.status();
    if (found->has_more) query.after = found->rows.back().place;
    for (internal::JsonRow& row : found->rows) {
      if (Status offered = Offer(std::move(row)); !offered.ok()) return offered;
    }
    const bool is_full = Trim();
    if (!found->has_more) return absl::OkStatus();
    if (is_ordered && is_full && (page_.has_more || plan_.exact_tests.empty()) &&
        !plan_.IsInexact(query.after->value) &&
        !query.Precedes(*query.after, page_.rows.back().place)) {
      page_.has_more = true;
      return absl::OkStatus();
    }
  }
}

Status PageSearch::Offer(internal::JsonRow row) {
  const auto is_passed = [&] {
    return plan_.after.has_value() && !plan_.query.Precedes(*plan_.after, row.place);
  };
  const bool is_inexact = plan_.IsInexact(row.place.value);
  if (taken_.contains(row.place.key) || (!is_inexact && is_passed())) return absl::OkStatus();
  if (is_inexact || !plan_.exact_tests.empty()) {
    const StatusOr<std::string> json = store_.exact_json(row);
    if (!json.ok() || json->empty()) return json.status();
    const auto holds = [&](const internal::JsonTest& test) { return test.HoldsFor(*json); };
    if (is_inexact) row.place.value = internal::ValueOfField(*json, plan_.query.order);
    if (!std::ranges::all_of(plan_.exact_tests, holds) || is_passed()) return absl::OkStatus();
  }
  taken_.insert(row.place.key);
  page_.rows.push_back(std::move(row));
  return absl::OkStatus();
}

bool PageSearch::Trim() {
  const auto precedes = std::bind_front(&internal::JsonQuery::Precedes, &plan_.query);
  if (!std::ranges::is_sorted(page_.rows, precedes, &internal::JsonRow::place))
    std::ranges::sort(page_.rows, precedes, &internal::JsonRow::place);
  size_t count = 0;
  size_t bytes = 0;
  const auto is_full = [&] { return count == plan_.limit || bytes >= internal::kHistoryPageBytes; };
  while (count < page_.rows.size() && !is_full()) bytes += page_.rows[count++].state.data.size();
  page_.has_more = page_.has_more || count < page_.rows.size();
  page_.rows.resize(count);
  return is_full();
}

Status PageSearch::ReadMisplaced(const internal::JsonField& field,
                                 const std::vector<std::string>& bounds) {
  const auto can_seek = [](const std::string& bound) {
    return bound.size() <= kSoughtBoundBytesMax && internal::IsStorableText(bound);
  };
  if (IsIndexed(field) && std::ranges::all_of(bounds, can_seek)) {
    const StatusOr<bool> has_any = HasNearMiss(field, bounds);
    if (!has_any.ok() || !*has_any) return has_any.status();
  }
  internal::JsonQuery query = plan_.query;
  query.after.reset();
  query.limit = kQueryLimitMax;
  std::erase_if(query.tests, IsTextRange);
  query.tests.push_back({field, kReplacementCharacter, true, true, true, /*is_part=*/true});
  return Read(std::move(query), /*is_ordered=*/false);
}

bool PageSearch::IsIndexed(const internal::JsonField& field) const {
  const auto is_fixed = [this](const std::string& name) {
    return std::ranges::any_of(plan_.query.tests, [&](const internal::JsonTest& test) {
      return IsEquality(test) && absl::StrJoin(test.field.path, ".") == name;
    });
  };
  return std::ranges::any_of(store_.indexes, [&](const std::vector<std::string>& index) {
    const auto own = std::ranges::find(index, absl::StrJoin(field.path, "."));
    return own != index.end() && std::all_of(index.begin(), own, is_fixed);
  });
}

// A text and its stored form are equal up to the first replaced byte, so they lie on different sides of a bound only
// if it begins with that part. This is a skip scan: each text that it finds rules out all beginnings below it.
StatusOr<bool> PageSearch::HasNearMiss(const internal::JsonField& field,
                                       const std::vector<std::string>& bounds) const {
  std::set<std::string> beginnings;
  for (const std::string_view bound : bounds) {
    for (size_t size = 0; size < bound.size(); size += internal::Utf8Length(bound.substr(size)))
      beginnings.insert(std::string(bound.substr(0, size)) + kReplacementCharacter);
  }
  internal::JsonQuery query{.kind = plan_.query.kind, .order = field};
  std::ranges::copy_if(plan_.query.tests, std::back_inserter(query.tests), IsEquality);
  query.tests.push_back({.field = field, .equal = true, .above = true});
  for (auto next = beginnings.begin(); next != beginnings.end();) {
    query.tests.back().value = *next;
    const StatusOr<internal::JsonRows> found = store_.find(query);
    if (!found.ok()) return found.status();
    if (found->rows.empty()) break;
    const std::string text = found->rows.front().place.value.value_or(*next);
    for (; next != beginnings.end() && *next <= text; ++next) {
      if (text.starts_with(*next)) return true;
    }
  }
  return false;
}

}  // namespace quern::projection
