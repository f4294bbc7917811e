// The parts of a backup that are no states. Each has the form of a state, with a kind of its own:
//
//   kind     key                    data
//   home     KIND.KEY, both escaped  the claim, as the global control plane stores it
//   queue    the stream             its configuration in JetStream, as JSON; it precedes its jobs
//   job      the stream             the payload of a job or of a dead letter
//   topics   the stream             as a queue, for a log or its positions; a log has the marks `first` and `last`
//   message  the subject            the payload of a message in a log, with the mark `sequence`
//   position the subject            the payload of a subscriber's position
//   datacenter  its name            the drain, labels and levels of its record (datacenter.proto)
//   record   without the cluster    a record of the global control plane, as that stores it
//   about    the cluster            the datacenter or region; the marks `global`, `one_moment`, `has_all_queues` and `has_all_topics`
//                                   are 0 or 1, and `plane_id`, `plane_number` and `view_version` are a PlaneMark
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
#include <vector>

#include "quern/runtime/state_catalog.h"
#include "state/export_format.h"
#include "tools/backup/epoch_marks.h"
#include "tools/backup/store_address.h"

namespace quern::tools {

inline constexpr std::string_view kHomePart = "quern.store.home";
inline constexpr std::string_view kQueuePart = "quern.store.queue";
inline constexpr std::string_view kJobPart = "quern.store.job";
inline constexpr std::string_view kTopicsPart = "quern.store.topics";
inline constexpr std::string_view kMessagePart = "quern.store.message";
inline constexpr std::string_view kPositionPart = "quern.store.position";
inline constexpr std::string_view kDatacenterPart = "quern.store.datacenter";
inline constexpr std::string_view kRecordPart = "quern.store.record";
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
// Returns true for a part of the durable queues and topics.
bool IsOfStreams(const StoredState& record);
// Returns true for a part of control_records.h.
bool IsControlRecord(const StoredState& record);

// Returns the size of a state with its marks and JSON. No store counts more.
size_t BytesOf(const StoredState& state);

// The summary of a backup.
struct BackupContents {
  // Adds a record. INVALID_ARGUMENT if it is a part that this version does not know.
  Status Add(const StoredState& record);

  // Returns "3 states, 2 homes, 1 job".
  std::string ToString() const;

  // Returns "1 job, 2 topic messages", or "" if queues and topics have nothing.
  std::string StreamsText() const;

  bool has_parts() const { return homes + control_records + queues > 0; }

  quern::internal::RecordsDigest digest = {};
  size_t states = 0;  // without the records of cleared global grains
  size_t homes = 0;
  size_t control_records = 0;
  size_t queues = 0;  // with the streams of topics
  size_t jobs = 0;
  size_t messages = 0;
  size_t positions = 0;
  size_t events = 0;
  size_t offsets = 0;
  std::vector<StoredState> descriptions = {};  // of the kinds
  std::string kind_with_history = {};          // one of the kinds that have events, offsets or JSON
  std::optional<GrainId> state_with_rows = {};  // one of those that are not folded
  GrainId largest_state = {};
  size_t largest_state_bytes = 0;
  size_t largest_job_bytes = 0;
  std::optional<StoreOwner> owner = {};  // an export has none
  PlaneMark epochs = {};                 // empty in older files
  bool one_moment = true;                // as far as is known
  bool has_all_queues = false;           // so a queue that it lacks did not exist
  bool has_all_topics = false;           // likewise; older files have none
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_PARTS_H_
