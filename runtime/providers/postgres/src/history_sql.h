// The statements on the events, offsets and JSON of one cluster. Each function has the contract of its
// namesake in HistoryTables or HistoryArchive, blocks the thread, and fails as a Session does.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SQL_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SQL_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/history_archive.h"
#include "session.h"

namespace quern::postgres {

struct EventRead {
  GrainId id;
  EventRange range;
};

// Returns a page for each of the reads, of which there is at least one.
StatusOr<std::vector<std::vector<StoredEvent>>> ReadEvents(Session& session,
                                                           const std::string& cluster,
                                                           const std::vector<EventRead>& reads);
StatusOr<internal::FeedPage> ReadFeed(Session& session, const std::string& cluster,
                                      const internal::ProjectionId& id, size_t count_max);
StatusOr<bool> MoveOffset(Session& session, const std::string& cluster,
                          const internal::OffsetChange& change);
StatusOr<internal::JsonRows> FindStates(Session& session, const std::string& cluster,
                                        const internal::JsonQuery& query);

Status ExportAll(Session& session, const std::string& cluster, std::string_view kind,
                 const StateCatalog::Visitor& visit);
// Runs in a transaction of the caller.
Status ImportParts(Session& session, const std::string& cluster,
                   const std::vector<internal::HistoryPart>& parts);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_HISTORY_SQL_H_
