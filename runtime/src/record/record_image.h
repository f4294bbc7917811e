// A RecordImage is what the parts of a record have last saved, and makes each write from that. Changed rows
// lie in the record until a part has kRecentRowsBytesMax of them, as in the memtable of an LSM tree. So
// small parts and short-lived rows cost the store no rows. It does no I/O. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_RECORD_IMAGE_H_
#define QUERN_RUNTIME_SRC_RECORD_RECORD_IMAGE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_store.h"

namespace quern::internal {

class RecordImage {
 public:
  RecordContent& content() { return content_; }
  const RecordContent& content() const { return content_; }

  bool keeps_rows() const { return keeps_rows_; }
  void set_keeps_rows(bool keeps) { keeps_rows_ = keeps; }

  // Each write repeats the JSON. Events go only into the next one.
  void set_json(std::string json) { json_ = std::move(json); }
  void SetNewEvents(std::vector<StoredEvent> events, uint64_t delete_to);

  // Returns an empty part if the record has none of that name.
  const StoredPart& part(std::string_view name) const;

  // As those of RecordPart. All rows of a part have a time at which they expire, or none has.
  void PutRow(StoredRow row, bool is_new);
  void EraseRow(const std::string& name, std::string key);
  void EraseAllRows(const std::string& name);
  // Deletes expired rows, and at most kRowsPerSweep of those in the store.
  void ExpireRows(const std::string& name, WallTime now);

  // Makes the next write leave no bytes that it replaces, and no row that a recent one hides.
  void Scrub() { scrubs_ = true; }
  // Raises RecordContent::erased.
  void NoteErasure(WallTime now);

  // Returns a page of the store with the recent changes. It may be empty although it has more.
  RowPage WithRecentChanges(const RowRange& range, RowPage stored) const;

  // Makes the next write, and returns whether a tombstone says the same. Unless `keeps_value`, the
  // image gives the bytes and the JSON of the value away.
  //   INVALID_ARGUMENT  The store keeps no rows, and they are too large for a record.
  StatusOr<bool> TakeWrite(bool keeps_value, StateSnapshot& snapshot);

 private:
  // These go only into the next write. Most grains never have any.
  struct Additions {
    std::vector<StoredEvent> events;
    uint64_t delete_events_to = 0;
    std::vector<RowSweep> sweeps;
  };

  Additions& additions();
  // Returns the rows of the next write, and removes the parts that are empty.
  StatusOr<std::optional<RowWrite>> TakeRows();

  RecordContent content_;
  bool keeps_rows_ = false;
  bool scrubs_ = false;
  std::string json_;
  std::unique_ptr<Additions> additions_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_RECORD_IMAGE_H_
