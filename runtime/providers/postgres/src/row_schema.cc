#include "row_schema.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include "tables.h"

namespace quern::postgres {
namespace {

// An entry of an index has at most 2,704 bytes, of which the longest kind, key, part and row key take 1,443.
// The second indexes are partial, so that no plan uses them to find a grain. A vacuum that truncates the
// wake-ups would lock all saves out.
//
// Each role gets the rights that it has on grain_state, so running nodes can follow another role's step.
constexpr char kCreateRowTables[] = R"(
CREATE TABLE {schema}.grain_row (
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  key text COLLATE "C" NOT NULL,
  part text COLLATE "C" NOT NULL,
  row_key bytea NOT NULL,
  due_ns bigint,
  data bytea NOT NULL,
  PRIMARY KEY (cluster, kind, key, part, row_key)) WITH (fillfactor = 90);
CREATE INDEX grain_row_due ON {schema}.grain_row (cluster, kind, key, part, due_ns)
  WHERE due_ns IS NOT NULL;
CREATE TABLE {schema}.grain_wake_up (
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  key text COLLATE "C" NOT NULL,
  due_ns bigint NOT NULL,
  PRIMARY KEY (cluster, kind, key)) WITH (vacuum_truncate = off);
CREATE INDEX grain_wake_up_due ON {schema}.grain_wake_up (cluster, due_ns, kind, key)
  WHERE due_ns IS NOT NULL;
DO $$
DECLARE
  given record;
BEGIN
  FOR given IN
    SELECT a.* FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
    WHERE c.oid = '{schema}.grain_state'::regclass
  LOOP
    EXECUTE format('GRANT %s ON {schema}.grain_row, {schema}.grain_wake_up TO %s', given.privilege_type,
                   coalesce(nullif(given.grantee, 0)::regrole::text, 'PUBLIC'));
  END LOOP;
END $$;
)";

// The server keeps the plans, which must suit a large table even if they are made for an empty one.
constexpr char kRowPlans[] = R"(LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET plan_cache_mode = force_generic_plan SET jit = off SET lock_timeout = '1s')";

// apply_claims() returns the rows of apply(), and then rows without `ok`: one for each grain that has rows or a
// wake-up, and one with the number 0 if the cluster has JSON or events. These need a statement of their own,
// whose snapshot has the last write of an owner for which the claim has waited.
constexpr char kCreateClaimFunctions[] = R"(
CREATE FUNCTION {schema}.apply_claims(
  place text, kinds text[], keys text[], epochs bytea[], nonces bigint[], probes_history boolean)
RETURNS TABLE (o_number int, ok boolean, o_revision bigint, o_epoch bytea, o_version bigint,
               o_marks bytea, o_data bytea, o_has_rows boolean, o_wake_ns bigint)
{plans}
AS $$
BEGIN
  RETURN QUERY SELECT *, NULL::boolean, NULL::bigint
    FROM {schema}.apply(place, 2, kinds, keys, epochs, NULL, nonces, NULL, NULL, NULL);
  FOR o_number, o_has_rows, o_wake_ns IN
    SELECT * FROM (
      SELECT i, (SELECT true FROM {schema}.grain_row WHERE {grain} LIMIT 1) AS has_rows,
                (SELECT due_ns FROM {schema}.grain_wake_up WHERE {grain}) AS wake_ns
      FROM (SELECT generate_subscripts(keys, 1) AS i) g OFFSET 0) b
    WHERE has_rows OR wake_ns IS NOT NULL
  LOOP
    RETURN NEXT;
  END LOOP;
  IF NOT probes_history THEN RETURN; END IF;
  IF (SELECT true FROM {schema}.grain_json WHERE cluster = place ORDER BY kind LIMIT 1) OR
     (SELECT true FROM {schema}.grain_event WHERE cluster = place ORDER BY kind LIMIT 1) THEN
    o_number := 0;
    RETURN NEXT;
  END IF;
END $$;
CREATE FUNCTION {schema}.apply_retirements(place text, kinds text[], keys text[], revisions bigint[])
RETURNS SETOF int
{plans}
AS $$
BEGIN
  FOR i IN 1..cardinality(keys) LOOP
    DELETE FROM {schema}.grain_state
    WHERE {grain} AND revision = revisions[i] AND schema_version IS NULL;
    CONTINUE WHEN NOT FOUND;
    DELETE FROM {schema}.grain_row WHERE {grain};
    DELETE FROM {schema}.grain_wake_up WHERE {grain};
  END LOOP;
END $$;
)";

// apply_writes() takes the records, and then lists of changes (write_lists.cc). A list begins with the numbers
// of its calls, and is null if it is empty. The function returns the refused calls, as apply() does.
//
// A call is `skipped` if it is refused, or repeats a write of another transaction. The lock of a record also
// guards the grain's rows in the other tables. unnest() stands in select lists, where it makes no copy.
constexpr char kCreateApplyWrites[] = R"(
CREATE FUNCTION {schema}.apply_writes(
  place text, kinds text[], keys text[], epochs bytea[], revisions bigint[], nonces bigint[],
  versions bigint[], all_marks bytea[], all_data bytea[],
  json_deleted bigint[], json_changed bigint[], changed_jsons text[],
  json_added bigint[], added_jsons text[],
  wake_deleted bigint[], wake_added bigint[], wake_times bigint[],
  e_calls bigint[], e_numbers bigint[], e_times bigint[], e_types text[], e_data bytea[], e_jsons text[],
  trimmed bigint[], trimmed_to bigint[],
  emptied bigint[], s_calls bigint[], s_parts text[], s_times bigint[], sweep_max bigint,
  d_calls bigint[], d_parts text[], d_keys bytea[],
  r_calls bigint[], r_parts text[], r_keys bytea[], r_times bigint[], r_data bytea[], r_are_new boolean)
RETURNS TABLE (o_number int, ok boolean, o_revision bigint, o_epoch bytea)
{plans}
AS $$
DECLARE
  done bigint;
  skipped bigint[] := '{}';
BEGIN
  UPDATE {schema}.grain_state s
  SET epoch = g.epoch, revision = g.revision + 1 + (g.nonce & 65535), nonce = g.nonce,
      schema_version = nullif(g.version, -1), marks = g.marks, data = g.data
  FROM (SELECT unnest(kinds), unnest(keys), unnest(epochs), unnest(revisions), unnest(nonces),
               unnest(versions), unnest(all_marks), unnest(all_data))
         AS g (kind, key, epoch, revision, nonce, version, marks, data),
       LATERAL (SELECT ctid FROM {schema}.grain_state r
                WHERE r.cluster = place AND r.kind = g.kind AND r.key = g.key OFFSET 0) AS f
  WHERE s.ctid = f.ctid AND s.epoch <= g.epoch AND s.revision = g.revision;
  GET DIAGNOSTICS done = ROW_COUNT;
  IF done < cardinality(keys) THEN
    skipped := ARRAY(
      SELECT i FROM generate_subscripts(keys, 1) i
      WHERE (SELECT revision = revisions[i] AND epoch <= epochs[i] OR
                    nonce = nonces[i] AND xmin::text::bigint = txid_current() & 4294967295
             FROM {schema}.grain_state WHERE {grain} FOR UPDATE) IS NOT TRUE);
    RETURN QUERY SELECT a.number, a.ok, a.o_revision, a.o_epoch
      FROM {schema}.apply(place, 1, kinds, keys, epochs, revisions, nonces, versions, all_marks,
                          all_data) a;
  END IF;

  IF json_deleted IS NOT NULL THEN
    DELETE FROM {schema}.grain_json WHERE ctid = ANY (ARRAY(
      SELECT (SELECT ctid FROM {schema}.grain_json WHERE {grain})
      FROM (SELECT unnest(json_deleted)) g (i) WHERE i <> ALL (skipped)));
  END IF;
  IF json_changed IS NOT NULL THEN
    UPDATE {schema}.grain_json j SET json = g.json::jsonb
    FROM (SELECT unnest(json_changed), unnest(changed_jsons)) g (i, json),
         LATERAL (SELECT ctid FROM {schema}.grain_json WHERE {grain} OFFSET 0) f
    WHERE j.ctid = f.ctid AND i <> ALL (skipped);
    GET DIAGNOSTICS done = ROW_COUNT;
    IF done < cardinality(json_changed) THEN  -- another program may have deleted a row
      json_added := json_added || json_changed;
      added_jsons := added_jsons || changed_jsons;
    END IF;
  END IF;
  IF json_added IS NOT NULL THEN
    INSERT INTO {schema}.grain_json
    SELECT place, kinds[i], keys[i], g.json::jsonb
    FROM (SELECT unnest(json_added), unnest(added_jsons)) g (i, json) WHERE i <> ALL (skipped)
    ON CONFLICT (cluster, kind, key) DO UPDATE SET json = excluded.json;
  END IF;

  IF wake_deleted IS NOT NULL THEN
    DELETE FROM {schema}.grain_wake_up WHERE ctid = ANY (ARRAY(
      SELECT (SELECT ctid FROM {schema}.grain_wake_up WHERE {grain})
      FROM (SELECT unnest(wake_deleted)) g (i) WHERE i <> ALL (skipped)));
  END IF;
  IF wake_added IS NOT NULL THEN
    INSERT INTO {schema}.grain_wake_up
    SELECT place, kinds[i], keys[i], due_ns
    FROM (SELECT unnest(wake_added), unnest(wake_times)) g (i, due_ns) WHERE i <> ALL (skipped);
  END IF;

  IF e_calls IS NOT NULL THEN
    PERFORM {schema}.delete_events(place, kinds[i], keys[i], low, 9223372036854775807)
    FROM (SELECT unnest(e_calls), unnest(e_numbers), generate_subscripts(e_calls, 1)) g (i, low, n)
    WHERE i IS DISTINCT FROM e_calls[n - 1] AND i <> ALL (skipped)
      AND (SELECT true FROM {schema}.grain_event WHERE {grain} AND number >= low AND NOT deleted
           ORDER BY number LIMIT 1);
    INSERT INTO {schema}.grain_event (cluster, kind, key, number, time_ns, type, deleted, data, json)
    SELECT place, kinds[i], keys[i], g.number, g.time_ns, g.type, false, g.data, nullif(g.json, '')::jsonb
    FROM (SELECT unnest(e_calls), unnest(e_numbers), unnest(e_times), unnest(e_types), unnest(e_data),
                 unnest(e_jsons)) g (i, number, time_ns, type, data, json)
    WHERE i <> ALL (skipped);
  END IF;
  IF trimmed IS NOT NULL THEN
    PERFORM {schema}.delete_events(place, kinds[i], keys[i], 1, high)
    FROM (SELECT unnest(trimmed), unnest(trimmed_to)) g (i, high)
    WHERE i <> ALL (skipped)
      AND (SELECT true FROM {schema}.grain_event WHERE {grain} AND number <= high AND NOT deleted
           ORDER BY number LIMIT 1);
  END IF;

  IF emptied IS NOT NULL THEN
    DELETE FROM {schema}.grain_row r
    USING (SELECT unnest(emptied)) g (i),
          LATERAL (SELECT ctid FROM {schema}.grain_row WHERE {grain} OFFSET 0) f
    WHERE r.ctid = f.ctid AND i <> ALL (skipped);
  END IF;
  IF s_calls IS NOT NULL THEN
    FOR n IN 1..cardinality(s_calls) LOOP
      DECLARE
        i bigint := s_calls[n];
      BEGIN
        CONTINUE WHEN i = ANY (skipped);
        IF s_times[n] IS NULL THEN
          DELETE FROM {schema}.grain_row WHERE {grain} AND part = s_parts[n];
        ELSIF s_parts[n] = '' THEN
          DELETE FROM {schema}.grain_row WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM {schema}.grain_row WHERE {grain} AND due_ns < s_times[n]
            ORDER BY due_ns LIMIT sweep_max));
        ELSE
          DELETE FROM {schema}.grain_row WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM {schema}.grain_row WHERE {grain} AND part = s_parts[n] AND due_ns < s_times[n]
            ORDER BY due_ns LIMIT sweep_max));
        END IF;
      END;
    END LOOP;
  END IF;
  IF d_calls IS NOT NULL THEN
    DELETE FROM {schema}.grain_row WHERE ctid = ANY (ARRAY(
      SELECT (SELECT ctid FROM {schema}.grain_row WHERE {grain} AND part = g.part AND row_key = g.row_key)
      FROM (SELECT unnest(d_calls), unnest(d_parts), unnest(d_keys)) g (i, part, row_key)
      WHERE i <> ALL (skipped)));
  END IF;
  IF r_calls IS NOT NULL THEN
    IF r_are_new THEN
      {insert_rows};
    ELSE
      {insert_rows}
      ON CONFLICT (cluster, kind, key, part, row_key)
      DO UPDATE SET due_ns = excluded.due_ns, data = excluded.data;
    END IF;
  END IF;

  IF current_setting('synchronous_commit') = 'off' THEN SET LOCAL synchronous_commit = on; END IF;
  IF current_setting('client_min_messages') = 'error' THEN
    SET LOCAL client_min_messages = warning;
  END IF;
END $$;
)";

constexpr char kInsertRows[] = R"(INSERT INTO {schema}.grain_row
      SELECT place, kinds[i], keys[i], part, row_key, due_ns, data
      FROM (SELECT unnest(r_calls), unnest(r_parts), unnest(r_keys), unnest(r_times), unnest(r_data))
             AS g (i, part, row_key, due_ns, data)
      WHERE i <> ALL (skipped))";

// read_rows() returns the rows of each call in their order, one row without a key if there are none, and
// nothing if the record has another revision. Without `highs`, each call reads the one key in `lows`.
constexpr char kCreateReadFunctions[] = R"(
CREATE FUNCTION {schema}.read_rows(
  place text, kinds text[], keys text[], revisions bigint[], parts text[], lows bytea[],
  highs bytea[], counts bigint[], page_bytes bigint)
RETURNS TABLE (o_number int, o_key bytea, o_due_ns bigint, o_data bytea, o_has_more boolean)
STABLE {plans}
AS $$
BEGIN
  IF highs IS NULL THEN
    RETURN QUERY SELECT i, r.row_key, r.due_ns, r.data, false
      FROM (SELECT generate_subscripts(keys, 1)) g (i) LEFT JOIN LATERAL (
        SELECT row_key, due_ns, data FROM {schema}.grain_row
        WHERE {grain} AND part = parts[i] AND row_key = lows[i] OFFSET 0) r ON true
      WHERE revisions[i] = (SELECT revision FROM {schema}.grain_state WHERE {grain});
    RETURN;
  END IF;
  RETURN QUERY SELECT i, r.row_key, r.due_ns, r.data, r.has_more
    FROM (SELECT generate_subscripts(keys, 1)) g (i) LEFT JOIN LATERAL (
      SELECT row_key, due_ns, data, lead(true) OVER w AS has_more,
             sum(length(row_key) + length(data)) OVER w - length(row_key) - length(data) AS earlier
      FROM {schema}.grain_row
      WHERE {grain} AND part = parts[i] AND row_key BETWEEN lows[i] AND highs[i]
      WINDOW w AS (ORDER BY row_key ROWS UNBOUNDED PRECEDING)
      ORDER BY row_key LIMIT counts[i]) r ON r.earlier < page_bytes
    WHERE revisions[i] = (SELECT revision FROM {schema}.grain_state WHERE {grain});
END $$;
CREATE FUNCTION {schema}.read_wake_ups(
  place text, due_by bigint, after_ns bigint, after_kind text, after_key text, count_max bigint)
RETURNS TABLE (o_due_ns bigint, o_kind text, o_key text)
STABLE {plans}
AS $$
BEGIN
  RETURN QUERY SELECT due_ns, kind, key FROM {schema}.grain_wake_up
    WHERE cluster = place AND due_ns <= due_by AND (due_ns, kind, key) > (after_ns, after_kind, after_key)
    ORDER BY due_ns, kind, key LIMIT count_max;
END $$;
)";

std::string Expanded(const std::string& script) {
  return absl::StrReplaceAll(script,
                             {{"{plans}", kRowPlans},
                              {"{grain}", "cluster = place AND kind = kinds[i] AND key = keys[i]"},
                              {"{insert_rows}", kInsertRows}});
}

}  // namespace

std::string RowTablesScript() {
  return Expanded(absl::StrCat(kCreateRowTables, kCreateClaimFunctions, kCreateApplyWrites,
                               kCreateReadFunctions));
}

// patch() and patch_writes() equal apply() and apply_writes(), except that a null leaves `data` as it is.
std::string PatchFunctionsScript() {
  const std::string first = StateTablesScript();
  return absl::StrReplaceAll(
      Expanded(first.substr(first.find("CREATE FUNCTION")) + kCreateApplyWrites),
      {{"{schema}.apply", "{schema}.patch"},
       {"data = g.data", "data = coalesce(g.data, s.data)"},
       {"data = all_data[i]", "data = coalesce(all_data[i], data)"}});
}

}  // namespace quern::postgres
