// The parts of a backup that are no states. Each has the form of a state, with a kind of its own:
//
//   kind     key                    data
//   home     KIND.KEY, both escaped  the claim, as the global control plane stores it
//   queue    the stream             its configuration in JetStream, as JSON; it precedes its jobs
//   job      the stream             the payload of a job or of a dead letter
//   about    the cluster            the datacenter; the marks `global`, `one_moment` and `has_all_queues` are 0 or 1,
//                                   and `plane_id`, `plane_number` and `view_version` are a PlaneMark
//
// Events, offsets and rows are parts, too (history_archive.h and row_archive.h in quern/runtime/internal).
//
// Plain values.

#ifndef QUERN_TOOLS_BACKUP_PARTS_H_
#define QUERN_TOOLS_BACKUP_PARTS_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/state_catalog.h"
#include "tools/backup/epoch_marks.h"
#include "tools/backup/store_address.h"

namespace quern::tools {

inline constexpr std::string_view kHomePart = "quern.store.home";
inline constexpr std::string_view kQueuePart = "quern.store.queue";
inline constexpr std::string_view kJobPart = "quern.store.job";
inline constexpr std::string_view kAboutPart = "quern.store.about";

// Returns 0 for a mark that is missing.
uint64_t MarkOf(const StoredState& part, const std::string& name);

StoredState Part(std::string_view kind, std::string_view key, std::string data);
StoredState AboutPart(const StoreOwner& owner, const PlaneMark& epochs, bool one_moment,
                      bool has_all_queues);

// Returns false for a part, and for a record that a store keeps about itself.
bool IsState(const StoredState& record);
// Returns true for a state, and for a part with its history or rows.
bool IsOfGrains(const StoredState& record);

// Returns the size of a state with its marks and JSON. No store counts more.
size_t BytesOf(const StoredState& state);

// The summary of a backup.
struct BackupContents {
  // Adds a record. INVALID_ARGUMENT if it is a part that this version does not know.
  Status Add(const StoredState& record);

  // Returns "3 states, 2 homes, 1 job".
  std::string ToString() const;

  bool has_parts() const { return homes + queues > 0; }

  size_t states = 0;  // without the records of cleared global grains
  size_t homes = 0;
  size_t queues = 0;
  size_t jobs = 0;
  size_t events = 0;
  size_t offsets = 0;
  std::string kind_with_history = {};  // one of the kinds that have events, offsets or JSON
  std::optional<GrainId> state_with_rows = {};  // one of those that are not folded
  GrainId largest_state = {};
  size_t largest_state_bytes = 0;
  size_t largest_job_bytes = 0;
  std::optional<StoreOwner> owner = {};  // an export has none
  PlaneMark epochs = {};                 // empty in older files
  bool one_moment = true;                // as far as is known
  bool has_all_queues = false;           // so a queue that it lacks did not exist
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_PARTS_H_
