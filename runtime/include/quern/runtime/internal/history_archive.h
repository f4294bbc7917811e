// A HistoryArchive exports and imports the events and offsets of a store. In an export each is a part: a
// record with a kind that no grain has.
//
// Users never include this header. Thread-safe. All methods block the thread.

#ifndef QUERN_RUNTIME_INTERNAL_HISTORY_ARCHIVE_H_
#define QUERN_RUNTIME_INTERNAL_HISTORY_ARCHIVE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// The key of each of these records is the kind of the grains.
inline constexpr std::string_view kFeedPart = "quern.store.feed";
inline constexpr std::string_view kOffsetPart = "quern.store.offset";
inline constexpr std::string_view kEventPart = "quern.store.event";

// Its import deletes the events and offsets of its kind. With an empty kind it only deletes, those of all.
struct ArchivedFeed {
  uint64_t last = 0;
};
struct ArchivedOffset {
  std::string name = {};
  ProjectionOffset offset = {};
};
struct ArchivedEvent {
  FeedEvent entry = {};
  bool deleted = false;  // by its grain; a projection still needs it
};
struct HistoryPart {
  std::string kind = {};
  std::variant<ArchivedFeed, ArchivedOffset, ArchivedEvent> content = {};
};

bool IsHistoryPart(const StoredState& record);
StoredState RecordOfPart(const HistoryPart& part);
// An offset comes back as `restored`. DATA_LOSS if the record is malformed.
StatusOr<HistoryPart> PartOfRecord(const StoredState& record);

class HistoryArchive {
 public:
  virtual ~HistoryArchive() = default;

  // Returns the archive of a store, or null.
  static HistoryArchive* Of(StateStore& store);

  // Returns an error if it cannot import.
  virtual Status KeepsHistory() const { return {}; }

  // Visits the records of one moment: first the feeds, then the states with their JSON, then the offsets
  // and events. An empty `kind` means all. Each state passes through ExportWithRows() of row_archive.h.
  virtual Status ExportAll(std::string_view kind, Duration timeout,
                           const StateCatalog::Visitor& visit) = 0;

  // Writes the parts in order, in one commit.
  virtual Status ImportParts(const std::vector<HistoryPart>& parts, Duration timeout) = 0;
};

// Saves each state of `source` that exists, deletes the others, and imports its parts, as ImportStates()
// does with `replace`. It does not mark the target as restored. The records have passed JoinRows().
Status WriteRecords(const std::function<Status(const StateCatalog::Visitor&)>& source,
                    StateCatalog& to, Duration timeout);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HISTORY_ARCHIVE_H_
