// The format of exported states. A number has 8 bytes, little endian; a text is its length as a
// number, then its bytes.
//
//   export  "quern states 1\n", any number of frames with a state, and one with the end
//   frame   a text, then its XXH3 hash as a number
//   state   kind, key and data as texts; the schema version; then each mark: a text and a number
//   end     an empty text in the place of the kind, then the number of states
//
// A backup begins with "quern states 2\n". It also has parts that are no states, in frames of the same
// form whose kinds begin with kPartPrefix (tools/backup/parts.h).
//
// Both may have the parts of histories (quern/runtime/internal/history_archive.h), whose data are:
//
//   feed    the last position
//   offset  the name; revision, position, stream, and 1 if it is paused
//   event   key, type, data and JSON; position, number, nanoseconds since 1970, and 1 if it is deleted
//   json    the JSON of the state in the next frame; only the writer and the reader see this part
//
// A state with many rows follows parts that have those (quern/runtime/internal/row_archive.h):
//
//   rows    the grain's key; then each row: part, key and data; 0, or 1 and its due time in nanoseconds
//
// An older ImportStates() skips unknown parts. So a barrier stands between the rows and their state: an end
// frame with the number 2^64 - 1, which that version refuses.
//
// For a single thread.

#ifndef QUERN_RUNTIME_SRC_STATE_EXPORT_FORMAT_H_
#define QUERN_RUNTIME_SRC_STATE_EXPORT_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

inline constexpr std::string_view kExportMagic = "quern states ";
inline constexpr std::string_view kPartPrefix = "quern.store.";

// Both methods return UNAVAILABLE if the stream has failed.
class ExportWriter {
 public:
  explicit ExportWriter(std::ostream& out, bool has_parts = false);

  // Also fails as LacksRows().
  Status Add(const StoredState& state);
  // Writes the end, flushes, and returns the number of states.
  StatusOr<size_t> Finish();

 private:
  std::ostream& out_;
  size_t frames_ = 0;
  size_t count_ = 0;  // without the parts of histories and rows
  bool follows_rows_ = false;
};

// A fingerprint of records in any order, which tells the repetition of a restore from another one. It is stored.
class RecordsDigest {
 public:
  void Add(const StoredState& record);
  std::string ToString() const;

 private:
  uint64_t sum_ = 0;
};

// Calls `visit` for each state and part, and returns its first error, or one of those of ImportStates().
Status ReadExport(std::istream& in, const StateCatalog::Visitor& visit);

// The part has the marks of its state, by which a catalog in front of the target may ignore both.
StoredState RecordOfRows(const StoredState& state, const std::vector<StoredRow>& rows);
// Returns the grain of the rows. DATA_LOSS if the record is malformed.
StatusOr<GrainId> AppendRowsOfRecord(const StoredState& record, std::vector<StoredRow>& rows);

// Returns FAILED_PRECONDITION, for a state that has come without its rows.
Status LacksRows(const GrainId& id);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_EXPORT_FORMAT_H_
