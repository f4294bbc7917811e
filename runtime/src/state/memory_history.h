// The events and offsets of a state store in memory. Not thread-safe.

#ifndef QUERN_RUNTIME_SRC_STATE_MEMORY_HISTORY_H_
#define QUERN_RUNTIME_SRC_STATE_MEMORY_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/internal/history_archive.h"

namespace quern::internal {

class MemoryHistory {
 public:
  // Appends the events, and deletes those up to `delete_to`.
  void Write(const GrainId& id, std::vector<StoredEvent> events, uint64_t delete_to);

  // As in HistoryTables and HistoryArchive.
  std::vector<StoredEvent> ReadEvents(const GrainId& id, EventRange range) const;
  FeedPage ReadFeed(const ProjectionId& id, size_t count_max) const;
  bool MoveOffset(const OffsetChange& change);
  void Import(const HistoryPart& part);
  // Appends the records of the feeds to `first`, and all others to `rest`.
  void Export(std::string_view kind, std::vector<StoredState>& first,
              std::vector<StoredState>& rest) const;

 private:
  struct Feed {
    void Add(FeedEvent entry, bool is_deleted);
    void Delete(const std::string& key, EventRange range);
    void Purge();

    uint64_t last = 0;
    std::map<uint64_t, FeedEvent> events;                        // by position
    std::map<std::pair<std::string, uint64_t>, uint64_t> alive;  // positions by key and number
    std::set<uint64_t> deleted;                                  // the other positions
    std::map<std::string, ProjectionOffset> offsets;
  };

  std::map<std::string, Feed> feeds_;  // by kind
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_MEMORY_HISTORY_H_
