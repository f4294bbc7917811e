#include "tables.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

namespace quern::postgres {
namespace {

constexpr uint64_t kFormat = 1;

// A row without a schema version has no state: it was claimed but never saved, or it was cleared. The
// free space lets an update stay on its page, so that it does not change the index.
//
// apply() runs calls of one operation (call.h) for different grains, in their order. It returns a row for
// each, except for a write that has succeeded. The server keeps its plans, which must suit a large table
// even if they are made for a small one. The last two settings have to last until the commit.
constexpr char kCreateTables[] = R"(
CREATE TABLE {schema}.store (format bigint NOT NULL, runs bigint NOT NULL);
INSERT INTO {schema}.store VALUES (1, 0);
CREATE TABLE {schema}.grain_state (
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  key text COLLATE "C" NOT NULL,
  revision bigint NOT NULL,
  nonce bigint NOT NULL,
  schema_version bigint,
  epoch bytea NOT NULL,
  marks bytea,
  data bytea,
  PRIMARY KEY (cluster, kind, key)) WITH (fillfactor = 80);
CREATE FUNCTION {schema}.apply(
  place text, operation bigint, kinds text[], keys text[], epochs bytea[], revisions bigint[],
  nonces bigint[], versions bigint[], all_marks bytea[], all_data bytea[])
RETURNS TABLE (number int, ok boolean, o_revision bigint, o_epoch bytea, o_version bigint,
               o_marks bytea, o_data bytea)
LANGUAGE plpgsql
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off
SET lock_timeout = '1s'
AS $$
DECLARE
  done bigint := 0;
BEGIN
  IF operation = 1 THEN
    UPDATE {schema}.grain_state s
    SET epoch = g.epoch, revision = g.revision + 1 + (g.nonce & 65535), nonce = g.nonce,
        schema_version = nullif(g.version, -1), marks = g.marks, data = g.data
    FROM unnest(kinds, keys, epochs, revisions, nonces, versions, all_marks, all_data)
           AS g (kind, key, epoch, revision, nonce, version, marks, data),
         LATERAL (SELECT ctid FROM {schema}.grain_state r
                  WHERE r.cluster = place AND r.kind = g.kind AND r.key = g.key OFFSET 0) AS f
    WHERE s.ctid = f.ctid AND s.epoch <= g.epoch AND s.revision = g.revision;
    GET DIAGNOSTICS done = ROW_COUNT;
  ELSIF operation = 2 THEN
    RETURN QUERY
      INSERT INTO {schema}.grain_state AS s (cluster, kind, key, epoch, revision, nonce)
      SELECT place, g.kind, g.key, g.epoch, 1 + (g.nonce >> 2), g.nonce
      FROM unnest(kinds, keys, epochs, nonces) AS g (kind, key, epoch, nonce)
      ON CONFLICT (cluster, kind, key) DO UPDATE
      SET epoch = excluded.epoch, revision = s.revision + 1 + (excluded.nonce & 65535),
          nonce = excluded.nonce
      WHERE s.epoch <= excluded.epoch
      RETURNING array_position(nonces, s.nonce), true, s.revision, s.epoch, s.schema_version,
                s.marks, s.data;
    GET DIAGNOSTICS done = ROW_COUNT;
  END IF;
  -- The other operations, and batches with a call that is repeated or refused, go row by row.
  FOR i IN 1..CASE WHEN done < cardinality(keys) THEN cardinality(keys) ELSE 0 END LOOP
    IF operation = 1 THEN
      UPDATE {schema}.grain_state
      SET epoch = epochs[i], revision = revisions[i] + 1 + (nonces[i] & 65535), nonce = nonces[i],
          schema_version = nullif(versions[i], -1), marks = all_marks[i], data = all_data[i]
      WHERE cluster = place AND kind = kinds[i] AND key = keys[i] AND epoch <= epochs[i]
        AND (revision = revisions[i] OR nonce = nonces[i]);
      CONTINUE WHEN FOUND;
    END IF;
    IF operation <= 2 THEN
      SELECT epoch, nonce = nonces[i] INTO o_epoch, ok FROM {schema}.grain_state
      WHERE cluster = place AND kind = kinds[i] AND key = keys[i];
      CONTINUE WHEN ok AND operation = 2;
      number := i;
      ok := false;
      RETURN NEXT;
    ELSIF operation = 3 THEN
      DELETE FROM {schema}.grain_state
      WHERE cluster = place AND kind = kinds[i] AND key = keys[i] AND revision = revisions[i]
        AND schema_version IS NULL;
    ELSIF operation = 4 THEN
      RETURN QUERY
        SELECT i, true, revision, epoch, schema_version, marks, data FROM {schema}.grain_state
        WHERE cluster = place AND kind = kinds[i] AND key = keys[i];
    ELSE
      RETURN QUERY
        UPDATE {schema}.store SET runs = runs + 1
        RETURNING i, true, runs, NULL::bytea, NULL::bigint, NULL::bytea, NULL::bytea;
    END IF;
  END LOOP;
  IF current_setting('synchronous_commit') = 'off' THEN SET LOCAL synchronous_commit = on; END IF;
  IF current_setting('client_min_messages') = 'error' THEN
    SET LOCAL client_min_messages = warning;
  END IF;
END $$;
)";

// The catalogs are read, and not the tables, because that needs no privilege.
constexpr char kInspect[] = R"(
SELECT current_setting('server_encoding'), current_setting('fsync') = 'on', quote_ident(current_user),
  EXISTS (SELECT FROM pg_namespace WHERE nspname = $1::text),
  EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
          WHERE nspname = $1::text AND relname = 'grain_state'))";

constexpr char kReadFormat[] = R"(
SELECT format, bool_and(has_table_privilege(t, p))
FROM {schema}.store, unnest(ARRAY['{schema}.grain_state']) t,
     unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) p
GROUP BY format)";

constexpr char kInsufficientPrivilege[] = "42501";

// Another process has created the same object: unique_violation, duplicate_schema or duplicate_table.
bool HasLostRace(const Answer& answer) {
  return answer.state == "23505" || answer.state == "42P06" || answer.state == "42P07";
}

Status CheckFormat(const Answer& read, const std::string& schema, const std::string& user) {
  const bool has_format = read.outcome == Answer::Outcome::kCommitted && read.rows.size() == 1;
  if (read.state == kInsufficientPrivilege || (has_format && read.rows.Number(0, 1) == 0)) {
    return absl::PermissionDeniedError(
        InSchema("the user may not use the tables; let an administrator run: GRANT USAGE ON SCHEMA "
                 "{schema} TO ",
                 schema) +
        user +
        InSchema(
            "; GRANT SELECT, INSERT, UPDATE, DELETE ON {schema}.store, {schema}.grain_state TO ",
            schema) +
        user);
  }
  if (read.outcome == Answer::Outcome::kUnknown) return absl::UnavailableError(read.error);
  if (!has_format) {
    return absl::FailedPreconditionError(
        "the schema has a table grain_state, but no valid table `store`: restore all of it, or "
        "name another with ?schema=NAME");
  }
  if (read.rows.Number(0, 0) == kFormat) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the tables have format ", read.rows.Number(0, 0), ", which needs a newer version of Quern"));
}

}  // namespace

std::string InSchema(const std::string& sql, const std::string& schema) {
  return absl::StrReplaceAll(sql, {{"{schema}", "\"" + schema + "\""}});
}

StatusOr<ServerFacts> PrepareTables(Connection& connection, const std::string& schema, bool creates,
                                    Time deadline) {
  const auto patience = [deadline] { return deadline - SystemClock().Now(); };
  const Answer seen = connection.Run(kInspect, {&schema, 1}, patience);
  if (seen.outcome != Answer::Outcome::kCommitted) return absl::UnavailableError(seen.error);
  const std::string encoding(seen.rows.Bytes(0, 0));
  if (encoding != "UTF8" && encoding != "SQL_ASCII") {
    return absl::FailedPreconditionError(
        "the database has the encoding " + encoding +
        ", which cannot hold every key: create one with ENCODING 'UTF8'");
  }
  const std::string user(seen.rows.Bytes(0, 2));
  if (seen.rows.Number(0, 4) == 0) {
    if (!creates) return absl::NotFoundError("it has no tables of Quern");
    const std::string first = seen.rows.Number(0, 3) == 0 ? "CREATE SCHEMA {schema};" : "";
    const Answer made = connection.RunScript(InSchema(first + kCreateTables, schema), patience);
    if (made.state == kInsufficientPrivilege) {
      return absl::PermissionDeniedError(
          "the user may not create the tables; let an administrator run: " +
          InSchema(first.empty() ? "GRANT USAGE, CREATE ON SCHEMA {schema} TO "
                                 : "CREATE SCHEMA {schema} AUTHORIZATION ",
                   schema) +
          user);
    }
    if (made.outcome != Answer::Outcome::kCommitted && !HasLostRace(made)) {
      return absl::UnavailableError("cannot create the tables: " + made.error);
    }
  }
  const Answer read = connection.Run(InSchema(kReadFormat, schema), {}, patience);
  if (Status known = CheckFormat(read, schema, user); !known.ok()) return known;
  return ServerFacts{.syncs = seen.rows.Number(0, 1) != 0};
}

}  // namespace quern::postgres
