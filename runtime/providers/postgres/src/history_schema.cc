#include "history_schema.h"

namespace quern::postgres {
namespace {

// `id` is the order of insertion, and has holes. `position` is null until number_events() has seen the row.
constexpr char kCreateHistoryTables[] = R"(
CREATE TABLE {schema}.grain_event (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  position bigint,
  key text COLLATE "C" NOT NULL,
  number bigint NOT NULL,
  time_ns bigint NOT NULL,
  type text NOT NULL,
  deleted boolean NOT NULL,
  data bytea NOT NULL,
  json jsonb);
CREATE INDEX grain_event_order ON {schema}.grain_event (cluster, kind, position, id);
CREATE UNIQUE INDEX grain_event_alive ON {schema}.grain_event (cluster, kind, key, number)
  WHERE NOT deleted;
CREATE INDEX grain_event_deleted ON {schema}.grain_event (cluster, kind, position) WHERE deleted;
CREATE TABLE {schema}.grain_json (
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  key text COLLATE "C" NOT NULL,
  json jsonb NOT NULL,
  PRIMARY KEY (cluster, kind, key)) WITH (fillfactor = 80);
CREATE TABLE {schema}.event_feed (
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  last bigint NOT NULL,
  PRIMARY KEY (cluster, kind));
CREATE TABLE {schema}.projection_offset (
  cluster text COLLATE "C" NOT NULL,
  kind text COLLATE "C" NOT NULL,
  name text COLLATE "C" NOT NULL,
  revision bigint NOT NULL,
  position bigint NOT NULL,
  stream bigint NOT NULL,
  paused boolean NOT NULL,
  restored boolean NOT NULL,
  PRIMARY KEY (cluster, kind, name));
)";

// number_events() holds the row of the feed until its commit, so positions become visible in their order.
// Each statement of a volatile function has a new snapshot, so it sees the work of the holder before it.
//
// delete_events() takes that lock before it changes an event, as number_events() does. Only events with a
// position are removed, so a projection that comes later notices the gap. amendments.cc replaces it.
constexpr char kCreateFeedFunctions[] = R"(
CREATE FUNCTION {schema}.number_events(place text, of_kind text) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
AS $$
DECLARE
  known bigint;
  added bigint;
BEGIN
  INSERT INTO {schema}.event_feed AS f VALUES (place, of_kind, 0)
  ON CONFLICT (cluster, kind) DO UPDATE SET last = f.last RETURNING f.last INTO known;
  UPDATE {schema}.grain_event e SET position = known + n.rank
  FROM unnest(ARRAY(SELECT id FROM {schema}.grain_event
                    WHERE cluster = place AND kind = of_kind AND position IS NULL
                    ORDER BY position, id LIMIT 10000)) WITH ORDINALITY AS n (id, rank),
       LATERAL (SELECT ctid FROM {schema}.grain_event r WHERE r.id = n.id OFFSET 0) AS f
  WHERE e.ctid = f.ctid;
  GET DIAGNOSTICS added = ROW_COUNT;
  UPDATE {schema}.event_feed SET last = known + added WHERE cluster = place AND kind = of_kind;
  IF current_setting('synchronous_commit') = 'off' THEN SET LOCAL synchronous_commit = on; END IF;
END $$;
CREATE FUNCTION {schema}.purge_events(place text, of_kind text) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off
AS $$
BEGIN
  DELETE FROM {schema}.grain_event WHERE id = ANY (ARRAY(
    SELECT id FROM {schema}.grain_event
    WHERE cluster = place AND kind = of_kind AND deleted AND position <= (
      SELECT coalesce(min(o.position), 9223372036854775807) FROM {schema}.projection_offset o
      WHERE o.cluster = place AND o.kind = of_kind)
    LIMIT 10000 FOR UPDATE SKIP LOCKED));
END $$;
CREATE FUNCTION {schema}.delete_events(place text, of_kind text, of_key text, low bigint, high bigint)
RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off
AS $$
BEGIN
  PERFORM FROM {schema}.grain_event WHERE cluster = place AND kind = of_kind AND key = of_key
    AND number BETWEEN low AND high AND NOT deleted ORDER BY number LIMIT 1;
  IF NOT FOUND THEN RETURN; END IF;
  PERFORM {schema}.number_events(place, of_kind);
  UPDATE {schema}.grain_event SET deleted = true WHERE cluster = place AND kind = of_kind
    AND key = of_key AND number BETWEEN low AND high AND NOT deleted;
  PERFORM {schema}.purge_events(place, of_kind);
END $$;
)";

// write_all() is apply() for writes with JSON and events. It locks the rows first, to learn which writes
// are fresh: neither refused, nor the repetition of one that has been applied.
constexpr char kCreateWriteFunction[] = R"(
CREATE FUNCTION {schema}.write_all(
  place text, operation bigint, kinds text[], keys text[], epochs bytea[], revisions bigint[],
  nonces bigint[], versions bigint[], all_marks bytea[], all_data bytea[],
  jsons text[], firsts bigint[], deletions bigint[],
  e_calls bigint[], e_numbers bigint[], e_times bigint[], e_types text[], e_data bytea[],
  e_jsons text[])
RETURNS TABLE (o_number int, ok boolean, o_revision bigint, o_epoch bytea, o_version bigint,
               o_marks bytea, o_data bytea)
LANGUAGE plpgsql
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off
SET lock_timeout = '1s'
AS $$
DECLARE
  fresh boolean[];
BEGIN
  fresh := ARRAY(
    SELECT coalesce((SELECT s.revision = g.revision AND s.epoch <= g.epoch
                     FROM {schema}.grain_state s
                     WHERE s.cluster = place AND s.kind = g.kind AND s.key = g.key FOR UPDATE), false)
    FROM unnest(kinds, keys, epochs, revisions) AS g (kind, key, epoch, revision));
  RETURN QUERY SELECT * FROM {schema}.apply(place, operation, kinds, keys, epochs, revisions, nonces,
                                            versions, all_marks, all_data);
  DELETE FROM {schema}.grain_json j
  USING unnest(kinds, keys, jsons, fresh) AS g (kind, key, json, applies),
        LATERAL (SELECT ctid FROM {schema}.grain_json r
                 WHERE r.cluster = place AND r.kind = g.kind AND r.key = g.key OFFSET 0) AS f
  WHERE j.ctid = f.ctid AND g.applies AND g.json = '';
  INSERT INTO {schema}.grain_json
  SELECT place, g.kind, g.key, g.json::jsonb
  FROM unnest(kinds, keys, jsons, fresh) AS g (kind, key, json, applies)
  WHERE g.applies AND g.json <> ''
  ON CONFLICT (cluster, kind, key) DO UPDATE SET json = excluded.json;
  IF cardinality(e_calls) > 0 THEN
    PERFORM {schema}.delete_events(place, g.kind, g.key, g.low, 9223372036854775807)
    FROM unnest(kinds, keys, firsts, fresh) AS g (kind, key, low, applies)
    WHERE g.applies AND g.low > 0;
    INSERT INTO {schema}.grain_event (cluster, kind, key, number, time_ns, type, deleted, data, json)
    SELECT place, kinds[e.i], keys[e.i], e.number, e.time_ns, e.type, false, e.data,
           nullif(e.json, '')::jsonb
    FROM unnest(e_calls::int[], e_numbers, e_times, e_types, e_data, e_jsons)
           AS e (i, number, time_ns, type, data, json)
    WHERE fresh[e.i];
  END IF;
  PERFORM {schema}.delete_events(place, g.kind, g.key, 1, g.high)
  FROM unnest(kinds, keys, deletions, fresh) AS g (kind, key, high, applies)
  WHERE g.applies AND g.high > 0;
END $$;
)";

}  // namespace

std::string HistoryTablesScript() {
  return std::string(kCreateHistoryTables) + kCreateFeedFunctions + kCreateWriteFunction;
}

}  // namespace quern::postgres
