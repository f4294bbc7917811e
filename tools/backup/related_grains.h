// Finds the grains that Quern's own records belong to. Pure functions.

#ifndef QUERN_TOOLS_BACKUP_RELATED_GRAINS_H_
#define QUERN_TOOLS_BACKUP_RELATED_GRAINS_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/state_catalog.h"

namespace quern::tools {

inline constexpr std::string_view kSchedulePageKind = "quern.schedules.page";

// The kinds of records that follow the home of the grain with their key.
inline constexpr std::string_view kFollowerPrefixes[] = {quern::internal::kEagerNotePrefix,
                                                         "quern.named.topics-of."};

// The first fields of a stored page of schedules (service/durable/src/schedule/records.h).
struct ReceiversOfPage {
  struct Receiver {
    std::string kind = {};
    std::string key = {};
  };
  struct Entry {
    Receiver id = {};
  };
  std::vector<Entry> entries = {};
};

// Returns the receivers in a page of schedules; none for any other record. DATA_LOSS if it is damaged.
inline StatusOr<std::vector<GrainId>> ReceiversOfSchedules(const StoredState& record) {
  std::vector<GrainId> receivers;
  if (record.id.kind != kSchedulePageKind) return receivers;
  ReceiversOfPage page;
  if (!DerivedCodec<ReceiversOfPage>::Decode(record.snapshot.data, &page).ok())
    return absl::DataLossError(record.id.ToString() + " is damaged: run `quern repair`");
  for (const auto& entry : page.entries) receivers.emplace_back(entry.id.kind, entry.id.key);
  return receivers;
}

// Returns the grain whose home a record follows, or else `id`.
inline GrainId FollowedGrain(GrainId id) {
  for (const std::string_view prefix : kFollowerPrefixes) {
    if (id.kind.starts_with(prefix)) id.kind.erase(0, prefix.size());
  }
  return id;
}

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_RELATED_GRAINS_H_
