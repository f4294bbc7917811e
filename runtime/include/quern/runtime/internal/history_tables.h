// HistoryTables are the events, offsets and JSON of one database, as projections and queries use them
// (docs/internals/stores.md). The events of a kind form its feed, in which they have the positions 1, 2, 3
// and so on. A position is given once, and never after a higher one has been read.
//
// Users never include this header. Thread-safe. Nothing blocks; each callback is called once, on any thread.

#ifndef QUERN_RUNTIME_INTERNAL_HISTORY_TABLES_H_
#define QUERN_RUNTIME_INTERNAL_HISTORY_TABLES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/history_store.h"
#include "quern/runtime/internal/json_query.h"
#include "quern/runtime/sql.h"

namespace quern::internal {

// A read of events or states ends when it has reached this size.
inline constexpr size_t kHistoryPageBytes = 4 << 20;
// Stands for all numbers of events; databases have no larger integer.
inline constexpr uint64_t kEventNumberMax = INT64_MAX;

struct FeedEvent {
  uint64_t position = 0;
  std::string key = {};
  StoredEvent event = {};
};

struct ProjectionOffset {
  uint64_t revision = 0;  // a new random number at each change; 0: the projection is unknown
  uint64_t position = 0;  // of the last event that is done
  uint64_t stream = 0;    // for the Marks of a receiver; a new one makes it accept events again
  bool paused = false;
  bool restored = false;  // it comes from a backup, which lacks the tables of projections
};

// The facts of one moment.
struct FeedPage {
  ProjectionOffset offset = {};
  uint64_t last = 0;                   // the highest position so far
  uint64_t unnumbered = 0;             // events that are stored, and have no position yet
  std::vector<FeedEvent> events = {};  // the first ones after the offset; none while it is paused
  Duration cost = {};                  // the time that a server has spent on the read
};

struct ProjectionId {
  std::string kind = {};
  std::string name = {};
};

// The end of an event's statements.
struct OffsetStop {
  size_t statements = 0;  // the number of those before it
  uint64_t position = 0;
};

struct OffsetChange {
  ProjectionId id = {};
  uint64_t expected = 0;                      // the present revision
  std::optional<ProjectionOffset> next = {};  // none: it deletes the offset
  std::vector<SqlStatement> statements = {};
  // Only for a batch of events. A store that must serve other calls may commit at one of these instead.
  std::vector<OffsetStop> stops = {};
};

class HistoryTables : public HistoryStore {
 public:
  std::vector<HistoryTables*> Tables() override { return {this}; }

  virtual bool runs_sql() const = 0;

  virtual void ReadFeed(ProjectionId id, size_t count_max, Duration timeout,
                        std::function<void(StatusOr<FeedPage>)> done) = 0;

  // Commits the offset and the statements together, and removes the deleted events that no projection
  // needs any more. Answers false, and changes nothing, if the offset has another revision. After an
  // error the outcome may be unknown.
  virtual void MoveOffset(OffsetChange change, Duration timeout,
                          std::function<void(StatusOr<bool>)> done) = 0;

  virtual void FindStates(JsonQuery query, Duration timeout,
                          std::function<void(StatusOr<JsonRows>)> done) = 0;
};

// Returns the bytes that the JSON and the events add to a save.
size_t HistoryBytes(const StateSnapshot& snapshot);

inline bool HasHistory(const StateSnapshot& snapshot) {
  return !snapshot.json.empty() || !snapshot.events.empty() || snapshot.delete_events_to != 0;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HISTORY_TABLES_H_
