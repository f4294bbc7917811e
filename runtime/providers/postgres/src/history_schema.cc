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

}  // namespace

std::string HistoryTablesScript() {
  return std::string(kCreateHistoryTables) + kCreateFeedFunctions;
}

}  // namespace quern::postgres
