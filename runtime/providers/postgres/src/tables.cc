#include "tables.h"

#include <absl/strings/str_replace.h>

namespace quern::postgres {
namespace {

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

}  // namespace

std::string InSchema(const std::string& sql, const std::string& schema) {
  return absl::StrReplaceAll(sql, {{"{schema}", "\"" + schema + "\""}});
}

std::string StateTablesScript() { return kCreateTables; }

}  // namespace quern::postgres
