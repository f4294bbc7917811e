// The record of a grain as a typed value, and its stored form, a StateSnapshot
// (docs/internals/formats.md). No other file knows the reserved marks and schema versions.
//
// Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_RECORD_FORMAT_H_
#define QUERN_RUNTIME_INTERNAL_RECORD_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/state_store.h"

namespace quern::internal {

// The names of the parts that Quern itself moves into rows.
inline constexpr std::string_view kRepliesPart = "replies";
inline constexpr std::string_view kMarksPart = "marks";      // of set_mark()
inline constexpr std::string_view kSendersPart = "senders";  // of the Marks within the value
inline constexpr std::string_view kOutboxPart = "outbox";    // its head counts its messages in rows
inline constexpr std::string_view kMapPartPrefix = "map.";

// These three structs are stored, so new fields go to their end.
struct StoredValue {
  bool exists = false;
  uint32_t version = 0;    // the schema version of the grain's program
  std::string bytes = {};  // without `exists`: the Marks of a cleared value, if it has kept any

  bool has_bytes() const { return exists || !bytes.empty(); }
};

// A row that lies in the record.
struct InlineRow {
  std::optional<std::string> data = {};  // none: the row is deleted
  std::optional<WallTime> due = {};
  bool shadows = false;  // the store may have an older row with its key
};

struct StoredPart {
  std::string head = {};
  uint64_t count = 0;     // of its rows in both places; only an upper bound with `last_due`
  bool has_rows = false;  // in the store, beside the record
  std::map<std::string, InlineRow> recent = {};
  std::optional<WallTime> last_due = {};  // its rows expire, the last one at this time
};

struct EventNumbers {
  // The values of `based`. Without one, the description of the kind says whether the grain had a State.
  static constexpr uint64_t kOnState =
      1;  // a Journal has begun with a value that no event has made
  static constexpr uint64_t kOnEvents = 2;  // it has been rebuilt since

  uint64_t last = 0;
  uint64_t deleted = 0;
  uint64_t replay = 0;  // the value lacks so many of the last events
  uint64_t based = 0;
};

struct RecordContent {
  // Returns true if a tombstone says the same.
  bool empty() const;

  StoredValue value = {};
  std::map<std::string, uint64_t> marks = {};  // of set_mark()
  EventNumbers events = {};
  std::string replies = {};                // entries that each end with a comma
  std::optional<std::string> outbox = {};  // its encoded lanes
  std::map<std::string, StoredPart, std::less<>> parts = {};
  std::optional<WallTime> wake_at = {};  // without `parts` it is not stored, and is read as 1970
  uint64_t erased = 0;  // rises with each erasure of the grain, so it shows which copies are older
};

// Reads the snapshot of a record that exists. It is not trusted.
//   DATA_LOSS  It is malformed.
StatusOr<RecordContent> DecodeRecord(StateSnapshot snapshot);

// Returns the oldest form that holds `content`, with `value` in place of its own. A program that is too old
// for that form refuses it.
StateSnapshot EncodeRecord(const RecordContent& content, StoredValue value);
inline StateSnapshot EncodeRecord(const RecordContent& content) {
  return EncodeRecord(content, content.value);
}

// Returns true if a mark with this source would be taken for one of the runtime.
bool IsReservedMark(std::string_view source);

// Returns RecordContent::erased.
uint64_t LastErasureOf(const StateSnapshot& snapshot);
// Returns true if the record only says that its grain was erased.
bool HasOnlyErasure(const StateSnapshot& snapshot);

// Returns true if the grain has ever recorded an event.
bool HasEvents(const StateSnapshot& snapshot);
// Returns true if the record is not whole without rows of its store.
bool HasRows(const StateSnapshot& snapshot);
// Returns when the grain has to be woken, or nothing if the record has no waiting work.
std::optional<WallTime> WakeUpOf(const StateSnapshot& snapshot);

size_t CountOutboxMessages(const RecordContent& content);

// Returns a record that is whole by itself, so that every store can hold it. `rows` are all rows of the same
// revision, in any order. The value, marks and replies get the form that they have without rows. JSON stays.
//   DATA_LOSS  The record is malformed, or rows are missing.
StatusOr<StateSnapshot> FoldRows(StateSnapshot snapshot, std::vector<StoredRow> rows);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RECORD_FORMAT_H_
