#include "index_scan.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

namespace quern::internal {
namespace {

// With more candidates, a scan in the order of the keys fills a page sooner than sorting them does.
constexpr int64_t kSortedCandidatesMax = 5000;

// SQLite rounds other numbers, so different ones may be equal in an index.
bool IsExact(const JsonField& field, const JsonValue& value) {
  int64_t number = 0;
  return !field.is_number || !value.has_value() || absl::SimpleAtoi(*value, &number);
}

// The entries of one index that a query may match.
class IndexRange {
 public:
  IndexRange(const IndexTable& table, const JsonQuery& query) : table_(&table), query_(&query) {
    sql_.text = "1";
    while (fixed_ < table.fields.size() && Fix()) ++fixed_;
    if (fixed_ < table.fields.size()) {
      Bound();
    } else if (is_sorted_ = query.order.path.empty() || is_order_fixed_;
               is_sorted_ && query.after.has_value()) {
      absl::StrAppend(&sql_.text, " AND i.key ", query.descending ? "<" : ">",
                      Bind(query.after->key));
    }
  }

  auto merit() const { return std::tuple(fixed_, is_sorted_, is_bounded_); }
  bool helps() const { return fixed_ != 0 || is_sorted_ || is_bounded_; }

  StatusOr<bool> IsTooWide(SqliteDatabase& database) const {
    bool is_wide = false;
    if (is_sorted_ || !query_->order.path.empty()) return is_wide;
    const Status read =
        database.RunOfProgram({absl::StrCat("SELECT 1 FROM ", table_->name, " i WHERE ", sql_.text,
                                            " LIMIT 1 OFFSET ", kSortedCandidatesMax),
                               sql_.values},
                              [&](const SqliteStatement&) { return is_wide = true; });
    if (!read.ok()) return read;
    return is_wide;
  }

  Status Read(SqliteDatabase& database, JsonScan& scan) {
    const size_t count = table_->fields.size();
    const char* const direction = query_->descending ? " DESC" : "";
    std::string order;
    for (size_t i = fixed_; i < count; ++i) absl::StrAppend(&order, "i.v", i, direction, ", ");
    const std::string kind = Bind(query_->kind);
    sql_.text = absl::StrCat("SELECT i.key, j.json, i.v", std::min(fixed_, count - 1), " FROM ",
                             table_->name, " i CROSS JOIN grain_json j ON j.kind = ", kind,
                             " AND j.key = i.key WHERE ", sql_.text, " ORDER BY ", order, "i.key",
                             direction);
    std::optional<std::string> last;  // of the order, once the page is full
    return database.RunOfProgram(sql_, [&](const SqliteStatement& row) {
      if (last.has_value() && last != row.AsText(2)) return false;
      scan.Add(row.Bytes(0), row.Bytes(1));
      if (!is_sorted_ || !scan.is_full()) return true;
      last = row.AsText(2);
      return fixed_ != count && !SortsKeysAt(ValueOfField(row.Bytes(1), query_->order));
    });
  }

 private:
  // Returns true if the entries with this value of the order are sorted by their keys.
  bool SortsKeysAt(const JsonValue& value) const {
    return fixed_ + 1 == table_->fields.size() && IsExact(query_->order, value);
  }

  std::string Bind(const std::string& text) {
    sql_.values.emplace_back(text);
    return absl::StrCat("$", sql_.values.size());
  }
  std::string Bind(const JsonField& field, const JsonValue& value) {
    if (!value.has_value()) return kAbsentInIndex;
    if (!field.is_number) return Bind(*value);
    return absl::StrCat("max(json_extract(", Bind(*value), ", '$'), ", kLowestInIndex, ")");
  }

  bool Fix() {
    const JsonField& field = table_->fields[fixed_];
    const auto test = std::ranges::find_if(query_->tests, [&](const JsonTest& one) {
      return one.field == field && !one.below && !one.above;
    });
    if (test == query_->tests.end()) return false;
    is_order_fixed_ |= field == query_->order;
    absl::StrAppend(&sql_.text, " AND i.v", fixed_, " = ", Bind(field, test->value));
    return true;
  }

  // SQLite seeks to only one bound of each side, so the place of a later page replaces the tests of its side.
  void Bound() {
    const JsonField& field = table_->fields[fixed_];
    const std::optional<JsonPlace>& after = query_->after;
    const char* const onward = query_->descending ? " <" : " >";
    is_sorted_ = field == query_->order;
    const bool resumes = is_sorted_ && after.has_value();
    if (resumes) {
      const std::string value = Bind(field, after->value);
      sql_.text += SortsKeysAt(after->value)
                       ? absl::StrCat(" AND (i.v", fixed_, ", i.key)", onward, " (", value, ", ",
                                      Bind(after->key), ")")
                       : absl::StrCat(" AND i.v", fixed_, onward, "= ", value);
    }
    for (const JsonTest& test : query_->tests) {
      if (test.field != field) continue;
      const bool is_lower = !test.below || !test.value.has_value();
      const bool is_upper = !test.above;
      if (!is_lower && !is_upper) continue;
      is_bounded_ = true;
      const char* const equal = test.equal || !IsExact(field, test.value) ? "= " : " ";
      if (is_upper && !(resumes && query_->descending))
        absl::StrAppend(&sql_.text, " AND i.v", fixed_, " <", equal, Bind(field, test.value));
      if (resumes && !query_->descending) continue;
      if (is_lower) {
        absl::StrAppend(&sql_.text, " AND i.v", fixed_, " >", equal, Bind(field, test.value));
      } else if (!HasLowerTest(field)) {
        absl::StrAppend(&sql_.text, " AND i.v", fixed_, " > ", kAbsentInIndex);
      }
    }
  }

  bool HasLowerTest(const JsonField& field) const {
    return std::ranges::any_of(
        query_->tests, [&](const JsonTest& test) { return test.field == field && !test.below; });
  }

  const IndexTable* table_;
  const JsonQuery* query_;
  SqlStatement sql_;
  size_t fixed_ = 0;  // the first fields, which have one value each
  bool is_order_fixed_ = false;
  bool is_sorted_ = false;   // the entries come in the order of the query
  bool is_bounded_ = false;  // a test limits the next field
};

}  // namespace

StatusOr<bool> ScanIndex(SqliteDatabase& database, const std::vector<IndexTable>& tables,
                         const JsonQuery& query, JsonScan& scan) {
  std::optional<IndexRange> best;
  for (const IndexTable& table : tables) {
    if (table.filled_to.has_value()) continue;
    IndexRange range(table, query);
    if (range.helps() && (!best.has_value() || best->merit() < range.merit()))
      best = std::move(range);
  }
  if (!best.has_value()) return false;
  const StatusOr<bool> is_wide = best->IsTooWide(database);
  if (!is_wide.ok()) return is_wide.status();
  if (*is_wide) return false;
  if (Status read = best->Read(database, scan); !read.ok()) return read;
  return true;
}

}  // namespace quern::internal
