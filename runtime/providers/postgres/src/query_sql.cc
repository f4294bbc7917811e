// Translates a JsonQuery into SQL. Its values are bound parameters.

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "batch.h"
#include "history_sql.h"
#include "json_sql.h"

namespace quern::postgres {
namespace {

using internal::JsonField;

// A later page has two parts, because no index can seek to a condition with OR: the rest of the present or of the
// absent values, and then all of the others.
enum class PagePart : uint8_t { kRest, kOthers };

bool HasOthers(const internal::JsonQuery& query) {
  if (query.order.path.empty() || !query.after.has_value()) return false;
  const auto needs_value = [&](const internal::JsonTest& test) {
    return test.field == query.order && test.value.has_value();
  };
  return query.after->value.has_value()
             ? query.descending && std::ranges::none_of(query.tests, needs_value)
             : !query.descending;
}

// Returns true if an index has only the beginning of the value, which others may share.
bool IsCutInIndex(const JsonField& field, std::string_view value) {
  return field.is_unbounded && value.size() >= kIndexedTextBytes;
}

class QueryText {
 public:
  // Unless it `sorts_long_texts`, it has the order of an index, which is wrong only among those.
  QueryText(const std::string& cluster, const internal::JsonQuery& query, PagePart part,
            bool sorts_long_texts)
      : query_(query) {
    const std::string direction = query.descending ? " DESC NULLS LAST" : " NULLS FIRST";
    const std::string key_order = query.descending ? "key DESC" : "key";
    const bool has_order = !query.order.path.empty();
    const std::string value = has_order ? FieldText(query.order) : "NULL::text";
    const bool has_begin = query.order.is_unbounded;
    const std::string indexed = has_begin ? IndexedText(query.order) : value;
    const auto order = [&](const char* table) {
      std::string text = has_begin ? absl::StrCat(table, "b", direction, ", ") : "";
      if (has_order && (!has_begin || sorts_long_texts))
        absl::StrAppend(&text, table, "v", direction, ", ");
      return text + key_order;
    };
    std::string where = "cluster = " + Bound(cluster);
    where += " AND kind = " + Bound(query.kind);
    std::string tests = where;
    for (const internal::JsonTest& test : query.tests) tests += " AND " + TestText(test);
    if (part == PagePart::kOthers) {
      tests += " AND " + indexed + (query.descending ? " IS NULL" : " IS NOT NULL");
    } else if (query.after.has_value()) {
      tests += " AND " + AfterText(*query.after);
    }
    // The data of the rows beyond the size of a page are null.
    sql_ = absl::StrCat(
        "SELECT key, v::text, epoch, schema_version, marks, CASE WHEN sum(octet_length(data)) OVER "
        "(ORDER BY ",
        order(""), ") - octet_length(data) < ", internal::kHistoryPageBytes,
        " THEN data END FROM (SELECT key, ", value, " AS v",
        has_begin ? ", " + indexed + " AS b" : "", " FROM {schema}.grain_json WHERE ", tests,
        " ORDER BY ", order(""), " LIMIT ", query.limit + 1,
        ") j, LATERAL (SELECT epoch, schema_version, marks, data FROM {schema}.grain_state WHERE ",
        where, " AND key = j.key AND schema_version IS NOT NULL) s ORDER BY ", order("j."));
  }

  const std::string& sql() const { return sql_; }
  const std::vector<std::string>& values() const { return values_; }

 private:
  std::string Bound(std::string text, const char* type = "::text") {
    values_.push_back(std::move(text));
    return absl::StrCat("$", values_.size(), type);
  }

  std::string IndexedValue(const JsonField& field, const std::string& value) {
    if (field.is_unbounded) return Bound(value.substr(0, kIndexedTextBytes), "::bytea");
    return Bound(value, field.is_number ? "::text::numeric" : "::text");
  }

  std::string TestText(const internal::JsonTest& test) {
    if (test.is_part)
      return absl::StrCat("strpos(", FieldText(test.field), ", ", Bound(*test.value), ") > 0");
    const std::string indexed = IndexedText(test.field);
    if (!test.value.has_value()) return indexed + (test.equal ? " IS NULL" : " IS NOT NULL");
    const std::string sides = absl::StrCat(" ", test.below ? "<" : "", test.above ? ">" : "");
    const std::string compares = sides + (test.equal ? "= " : " ");
    if (!IsCutInIndex(test.field, *test.value))
      return indexed + compares + IndexedValue(test.field, *test.value);
    const std::string whole = FieldText(test.field) + compares + Bound(*test.value);
    if (test.below && test.above) return whole;
    return absl::StrCat(whole, " AND ", indexed, sides, "= ",
                        IndexedValue(test.field, *test.value));
  }

  std::string AfterText(const internal::JsonPlace& after) {
    const JsonField& field = query_.order;
    const char* const follows = query_.descending ? " <" : " >";
    const std::string key = Bound(after.key);
    if (field.path.empty()) return absl::StrCat("key", follows, key);
    const std::string indexed = IndexedText(field);
    if (!after.value.has_value()) return absl::StrCat(indexed, " IS NULL AND key", follows, key);
    const std::string value = IndexedValue(field, *after.value);
    if (!IsCutInIndex(field, *after.value))
      return absl::StrCat("(", indexed, ", key)", follows, "(", value, ", ", key, ")");
    return absl::StrCat(indexed, follows, "= ", value, " AND (", FieldText(field), ", key)",
                        follows, "(", Bound(*after.value), ", ", key, ")");
  }

  const internal::JsonQuery& query_;
  std::vector<std::string> values_;
  std::string sql_;
};

// The number of senders is bounded, so they are one page.
StatusOr<internal::RowPage> ReadPart(Session& session, const std::string& cluster,
                                     const GrainId& id, const std::string& part) {
  const StatusOr<Rows> rows = session.Run(
      "SELECT row_key, data FROM {schema}.grain_row WHERE (cluster, kind, key, part) = ($1, $2, "
      "$3, $4)",
      {cluster, id.kind, id.key, part});
  if (!rows.ok()) return rows.status();
  internal::RowPage page;
  for (int row = 0; row < rows->size(); ++row) {
    page.rows.push_back({part, std::string(rows->Bytes(row, 0)), std::string(rows->Bytes(row, 1))});
  }
  return page;
}

// An index cannot give the order of long texts, so they are sorted only for a page that has one.
StatusOr<Rows> SelectPart(Session& session, const std::string& cluster,
                          const internal::JsonQuery& query, PagePart part) {
  const QueryText quick(cluster, query, part, /*sorts_long_texts=*/false);
  StatusOr<Rows> rows = session.Run(quick.sql(), quick.values());
  for (int row = 0; rows.ok() && row < rows->size(); ++row) {
    if (!IsCutInIndex(query.order, rows->Bytes(row, 1))) continue;
    const QueryText sorted(cluster, query, part, /*sorts_long_texts=*/true);
    return session.Run(sorted.sql(), sorted.values());
  }
  return rows;
}

Status AddPart(Session& session, const std::string& cluster, const internal::JsonQuery& query,
               PagePart part, internal::JsonRows& found) {
  const StatusOr<Rows> rows = SelectPart(session, cluster, query, part);
  if (!rows.ok()) return rows.status();
  size_t bytes = 0;
  for (const internal::JsonRow& row : found.rows) bytes += row.state.data.size();
  for (int row = 0; row < rows->size(); ++row) {
    found.has_more = found.rows.size() == query.limit || rows->IsNull(row, 5) ||
                     bytes >= internal::kHistoryPageBytes;
    if (found.has_more) break;
    StatusOr<StoredState> state = DecodeState({query.kind, rows->Bytes(row, 0)}, *rows, row, 2);
    if (!state.ok()) return state.status();
    StatusOr<StateSnapshot> whole =
        internal::FoldSenders(std::move(state->snapshot), [&](const internal::RowRange& range) {
          return ReadPart(session, cluster, state->id, range.part);
        });
    if (!whole.ok()) return whole.status();
    bytes += whole->data.size();
    internal::JsonPlace place{.key = std::move(state->id.key)};
    if (!rows->IsNull(row, 1)) place.value.emplace(rows->Bytes(row, 1));
    found.rows.push_back({std::move(place), *std::move(whole)});
  }
  return absl::OkStatus();
}

}  // namespace

StatusOr<internal::JsonRows> FindStates(Session& session, const std::string& cluster,
                                        const internal::JsonQuery& query) {
  if (Status begun = session.Begin("REPEATABLE READ"); !begun.ok()) return session.End(begun);
  internal::JsonRows found;
  Status read = AddPart(session, cluster, query, PagePart::kRest, found);
  if (read.ok() && !found.has_more && HasOthers(query))
    read = AddPart(session, cluster, query, PagePart::kOthers, found);
  if (Status ended = session.End(read); !ended.ok()) return ended;
  return found;
}

}  // namespace quern::postgres
