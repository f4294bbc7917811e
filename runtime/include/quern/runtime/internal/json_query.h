// A query on the JSON of states, as a store gets it, and its evaluation in this process. The stores in memory
// and SQLite use that; PostgreSQL has the same rules in SQL (docs/internals/stores.md).
//
// Users never include this header. Plain values; a JsonScan is for a single thread.

#ifndef QUERN_RUNTIME_INTERNAL_JSON_QUERY_H_
#define QUERN_RUNTIME_INTERNAL_JSON_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/state_store.h"

namespace quern::internal {

// The text of a field's value. It is absent if the field is missing or null, or should be a number and
// is none, as NaN. An absent value is the lowest.
using JsonValue = std::optional<std::string>;

// Stands for infinity. It is the text of a number above each double.
inline constexpr char kJsonInfinity[] = "2e308";

struct JsonField {
  bool operator==(const JsonField& other) const {
    return path == other.path && is_number == other.is_number && is_real == other.is_real;
  }

  std::vector<std::string> path = {};  // empty: the value is always absent
  bool is_number = false;              // false: texts are compared by their bytes
  bool is_real = false;                // a number that may be infinite
  bool is_unbounded = false;           // a text of any length
};

// Holds if the field is below, equal to or above the value, as far as that is allowed. If `value` is
// present, an absent field fails.
struct JsonTest {
  bool HoldsFor(std::string_view json) const;

  JsonField field = {};
  JsonValue value = {};
  bool below = false;
  bool equal = false;
  bool above = false;
  bool is_part = false;  // the text must contain the value; the three others are set
};

// The place of a state in the order of a query.
struct JsonPlace {
  JsonValue value = {};
  std::string key = {};
};

struct JsonQuery {
  bool Precedes(const JsonPlace& a, const JsonPlace& b) const;

  std::string kind = {};
  std::vector<JsonTest> tests = {};
  JsonField order = {};
  bool descending = false;
  std::optional<JsonPlace> after = {};
  size_t limit = 1;
};

struct JsonRow {
  JsonPlace place = {};
  StateSnapshot state = {};  // without JSON and events
};

struct JsonRows {
  std::vector<JsonRow> rows = {};
  bool has_more = false;  // then `rows` is not empty
};

// Returns the value of a field in a text that AppendJson() has written.
JsonValue ValueOfField(std::string_view json, const JsonField& field);

// Finds the first places of a query among the states of its kind.
class JsonScan {
 public:
  explicit JsonScan(const JsonQuery& query) : query_(query) {}

  // Takes the states in the order of their keys, descending if the query is. Returns false if further
  // ones cannot change the result.
  bool Add(std::string_view key, std::string_view json);

  // Returns true if it has one more place than the limit.
  bool is_full() const { return heap_.size() > query_.limit; }

  // Returns the rows. `read` returns the StatusOr<StateSnapshot> of a key.
  template <typename Read>
  StatusOr<JsonRows> Finish(size_t bytes_max, const Read& read) {
    JsonRows found;
    size_t bytes = 0;
    for (JsonPlace& place : TakePlaces()) {
      found.has_more = found.rows.size() == query_.limit || bytes >= bytes_max;
      if (found.has_more) break;
      StatusOr<StateSnapshot> state = read(place.key);
      if (!state.ok()) return state.status();
      bytes += state->data.size();
      found.rows.push_back({std::move(place), *std::move(state)});
    }
    return found;
  }

 private:
  std::vector<JsonPlace> TakePlaces();

  const JsonQuery& query_;
  std::vector<JsonPlace> heap_;  // at most one more than the limit; the last place on top
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_JSON_QUERY_H_
