#include "json_sql.h"

#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "array.h"
#include "batch.h"
#include "json_indexes.h"

namespace quern::postgres {
namespace {

constexpr char kReadStates[] = R"(
SELECT key, revision, epoch, schema_version, marks, data,
       (SELECT true FROM {schema}.grain_json j WHERE j.cluster = $1 AND j.kind = $2 AND j.key = s.key)
FROM (SELECT *, sum(octet_length(data)) OVER (ORDER BY key ROWS UNBOUNDED PRECEDING) - octet_length(data) AS before
      FROM (SELECT * FROM {schema}.grain_state
            WHERE cluster = $1 AND kind = $2 AND key > $3 AND schema_version IS NOT NULL ORDER BY key LIMIT $4) first) s
WHERE before < 4194304 ORDER BY key)";

// The lock keeps a save from coming between the check of the revision and the commit.
constexpr char kReplaceJson[] = R"(
WITH unchanged AS MATERIALIZED (
  SELECT * FROM unnest($3::text[], $4::bigint[], $5::text[]) AS g (key, revision, json)
  WHERE (SELECT s.revision = g.revision FROM {schema}.grain_state s
         WHERE s.cluster = $1::text AND s.kind = $2::text AND s.key = g.key FOR SHARE SKIP LOCKED)),
written AS (
  INSERT INTO {schema}.grain_json AS j SELECT $1, $2, key, json::jsonb FROM unchanged
  ON CONFLICT (cluster, kind, key) DO UPDATE SET json = excluded.json WHERE j.json <> excluded.json)
SELECT key FROM unchanged)";

// An index cannot use convert_to(), which is not immutable.
std::string BytesOfText(const std::string& text) {
  return absl::StrCat("decode(replace(", text, ", chr(92), chr(92) || chr(92)), 'escape')");
}

}  // namespace

// See "String Constants with C-Style Escapes" in chapter 4 of PostgreSQL's manual.
std::string TextLiteral(std::string_view text) {
  std::string literal = "E'";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '_' || c == '-' || c == '.') {
      literal += c;
    } else {
      absl::StrAppend(&literal, "\\x", absl::Hex(byte, absl::kZeroPad2));
    }
  }
  return literal + "'";
}

std::string FieldText(const internal::JsonField& field) {
  const auto append = [](std::string* out, const std::string& name) {
    out->append(TextLiteral(name));
  };
  const std::string path =
      absl::StrCat("ARRAY[", absl::StrJoin(field.path, ", ", append), "]::text[]");
  if (!field.is_number) return absl::StrCat("((json #>> ", path, ") COLLATE \"C\")");
  const std::string infinities =
      absl::StrCat(" WHEN json #>> ", path, " = 'Infinity' THEN ", internal::kJsonInfinity,
                   " WHEN json #>> ", path, " = '-Infinity' THEN -", internal::kJsonInfinity);
  return absl::StrCat("(CASE WHEN jsonb_typeof(json #> ", path, ") = 'number' THEN (json #>> ",
                      path, ")::numeric", field.is_real ? infinities : "", " END)");
}

std::string IndexedText(const internal::JsonField& field) {
  if (!field.is_unbounded) return FieldText(field);
  const std::string begin = absl::StrCat("left(", FieldText(field), ", ", kIndexedTextBytes, ")");
  return absl::StrCat("(substr(", BytesOfText(begin), ", 1, ", kIndexedTextBytes, "))");
}

std::string LongTextHash(const internal::JsonField& field) {
  const std::string text = FieldText(field);
  return absl::StrCat("(CASE WHEN octet_length(", text, ") < ", kIndexedTextBytes,
                      " THEN ''::bytea ELSE sha256(", BytesOfText(text), ") END)");
}

StatusOr<std::vector<internal::StoredRevision>> ReadStates(Session& session,
                                                           const std::string& cluster,
                                                           const GrainId& after, size_t count_max) {
  const StatusOr<Rows> rows =
      session.Transact({{.sql = kReadStates,
                         .parameters = {cluster, after.kind, after.key, Bigint(count_max)},
                         .gives_rows = true}});
  if (!rows.ok()) return rows.status();
  std::vector<internal::StoredRevision> page;
  for (int row = 0; row < rows->size(); ++row) {
    StatusOr<StoredState> state = DecodeState({after.kind, rows->Bytes(row, 0)}, *rows, row, 2);
    if (!state.ok()) return state.status();
    page.push_back(
        {state->id.key, rows->Number(row, 1), std::move(state->snapshot), !rows->IsNull(row, 6)});
  }
  return page;
}

StatusOr<std::vector<std::string>> ReplaceJson(Session& session, const std::string& cluster,
                                               const std::string& kind,
                                               const std::vector<internal::NewJson>& rows) {
  Array keys(kText);
  Array revisions(kBigint);
  Array texts(kText);
  std::set<std::string> missed;
  for (const internal::NewJson& row : rows) {
    keys.Add(row.key);
    revisions.Add(row.revision);
    texts.Add(row.json);
    missed.insert(row.key);
  }
  const StatusOr<Rows> written =
      session.Transact({{.sql = kReplaceJson,
                         .parameters = {cluster, kind, keys.Take(), revisions.Take(), texts.Take()},
                         .gives_rows = true}});
  if (const std::string field = RepeatedFieldIn(std::string(written.status().message()));
      !field.empty() && session.failed_with() == kUniqueViolation)
    return absl::AlreadyExistsError(internal::RepeatedValues({{{{field}}}}).message());
  if (!written.ok()) return written.status();
  for (int row = 0; row < written->size(); ++row) missed.erase(std::string(written->Bytes(row, 0)));
  return std::vector(missed.begin(), missed.end());
}

}  // namespace quern::postgres
