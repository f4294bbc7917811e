#include "quern/cluster/internal/record_classes.h"

#include <algorithm>
#include <charconv>

#include "quern/runtime/internal/state_row.h"

namespace quern::cluster::internal {
namespace record_table {
namespace {

using Place = RecordPlace;
using Backup = RecordBackup;
using Repair = RecordRepair;

// The first line that fits a record counts. The very first is also that of a program's own kinds.
constexpr RecordClass kClasses[] = {
    {Place::kCluster, "state", "the state of a grain", Backup::kState, Repair::kNone,
     Table::kState},
    {Place::kCluster, "claim", "the home of a grain", Backup::kHome, Repair::kNone, Table::kState},
    {Place::kCluster, "census", "the probe of the census", Backup::kLeftOut, Repair::kNone,
     Table::kState},
    {Place::kCluster, "census", "the count of states"},
    {Place::kCluster, "roll", "the witnesses of the states"},
    {Place::kCluster, "roll_request", "the last request to the witnesses", Backup::kLeftOut,
     Repair::kNone, Table::kLease},
    {Place::kCluster, "roll_answer", "the last answer of a witness", Backup::kLeftOut,
     Repair::kNone, Table::kLease},
    {Place::kCluster, "incarnation", "the identity of the control plane"},
    {Place::kCluster, "state_store", "the name of the database"},
    {Place::kCluster, "store_choice", "the state store of the nodes that start first"},
    {Place::kCluster, "first_store", "the first choice of a store for global states"},
    {Place::kCluster, "store_marks", "the last pulses of a state store"},
    {Place::kCluster, "stream", "the last sequence of a queue or log"},
    {Place::kCluster, "global_era", "the era of the global control plane"},
    {Place::kCluster, "homes", "the lease of a datacenter"},
    {Place::kCluster, "crashes", "the crashes of grains"},
    {Place::kCluster, "timeline", "the timeline and the lost nodes"},
    {Place::kCluster, "process", "a running process"},
    {Place::kCluster, "region_of", "the region that stores a datacenter's home", Backup::kRecord},
    {Place::kCluster, "home_rule", "the scope and the home rule of a kind", Backup::kRecord},
    {Place::kCluster, "eager_host", "a host of a home's eager grains", Backup::kRecord},
    {Place::kCluster, "eager", "a list of a home's eager grains", Backup::kRecord},

    {Place::kIncarnation, "view", "the list of members", Backup::kLeftOut, Repair::kView},
    {Place::kIncarnation, "lease", "the lease of a node", Backup::kLeftOut, Repair::kNone,
     Table::kLease},
    {Place::kIncarnation, "eager_host", "a host of eager grains"},
    {Place::kIncarnation, "eager", "a list of eager grains"},
    {Place::kIncarnation, "datacenter", "the record of a datacenter", Backup::kDatacenter},
    {Place::kIncarnation, "home_memory", "a datacenter's memory of homes"},
    {Place::kIncarnation, "global_store", "a datacenter's note of the global control plane"},
    {Place::kIncarnation, "global_mark", "the mark of the global control plane", Backup::kLeftOut,
     Repair::kNone, Table::kLease},
    {Place::kIncarnation, "store_probe", "the probe of a node that starts", Backup::kLeftOut,
     Repair::kNone, Table::kLease},
    {Place::kIncarnation, "lock_session", "the session of a holder of locks"},
    {Place::kIncarnation, "lock", "a lock", Backup::kLeftOut, Repair::kLock},
    {Place::kIncarnation, "lock_queue", "the queue of a lock"},
    {Place::kIncarnation, "lock_lobby", "the lobby of a lock"},
    {Place::kIncarnation, "election", "an election", Backup::kLeftOut, Repair::kLock},
    {Place::kIncarnation, "election_queue", "the queue of an election"},
    {Place::kIncarnation, "election_lobby", "the lobby of an election"},
    {Place::kIncarnation, "global_lock", "a global lock", Backup::kLeftOut, Repair::kLock},
    {Place::kIncarnation, "global_lock_queue", "the queue of a global lock"},
    {Place::kIncarnation, "global_lock_lobby", "the lobby of a global lock"},
    {Place::kIncarnation, "global_election", "a global election", Backup::kLeftOut, Repair::kLock},
    {Place::kIncarnation, "global_election_queue", "the queue of a global election"},
    {Place::kIncarnation, "global_election_lobby", "the lobby of a global election"},

    {Place::kKind, "quern.schedules", "a shard of schedules", Backup::kState, Repair::kSchedules},
    {Place::kKind, "quern.schedules.home", "a shard of a home's schedules", Backup::kState,
     Repair::kSchedules},
    {Place::kKind, "quern.schedules.page", "a page of schedules", Backup::kState,
     Repair::kSchedules},
    {Place::kKind, "quern.named.topics-of.", "the subscriptions of a grain", Backup::kState},
    {Place::kKind, "quern.named.", "a named actor", Backup::kState},
    {Place::kKind, "quern.eager.", "the note of an eager grain", Backup::kState},
    {Place::kKind, "quern.producer", "the messages of a producer", Backup::kState},
    {Place::kKind, "quern.mirror", "the note that grains are mirrored", Backup::kState},
    {Place::kKind, "quern.mirror.erased.", "a datacenter's note of an erasure", Backup::kState},
    {Place::kKind, "quern.mirror.", "the working copy of a mirrored grain", Backup::kState},
    {Place::kKind, "quern.runs", "the count of runs"},

    {Place::kStoreNote, "user", "the cluster that uses the store"},
    {Place::kStoreNote, "\177user.", "the cluster that uses the store of a kind"},
    {Place::kStoreNote, "\177identity", "the identity of the store"},
    {Place::kStoreNote, "\177pulse.", "the pulse of a process"},
    {Place::kStoreNote, "\177kind.", "the description of a kind"},
    {Place::kStoreNote, "\177crashes", "the crashes of grains"},
    {Place::kStoreNote, "\177timeline", "the timeline"},
    {Place::kStoreNote, "\177process", "a running process"},
    {Place::kStoreNote, "restored", "the note of a finished restore"},
    {Place::kStoreNote, "restoring", "the note of an unfinished restore"},
    {Place::kStoreNote, "global", "the note that a cluster's store has become global"},
    {Place::kStoreNote, "work.", "imported grains with waiting work"},

    {Place::kStream, "jobs", "the jobs of a queue", Backup::kQueue},
    {Place::kStream, "dead", "the dead letters of a queue", Backup::kQueue},
    {Place::kStream, "log", "the messages of durable topics", Backup::kLog},
    {Place::kStream, "positions", "the positions of subscribers", Backup::kPositions},
};

std::string_view TakeToken(std::string_view& key) {
  const std::string_view token = key.substr(0, key.find('.'));
  key.remove_prefix(std::min(token.size() + 1, key.size()));
  return token;
}

bool ParseIncarnation(std::string_view token, uint64_t& id) {
  const char* const end = token.data() + token.size();
  return token.size() == 2 * sizeof id && std::from_chars(token.data(), end, id, 16).ptr == end;
}

}  // namespace
}  // namespace record_table

std::span<const RecordClass> RecordClasses() { return record_table::kClasses; }

const RecordClass* FindRecordClass(RecordPlace place, std::string_view type) {
  for (const RecordClass& known : RecordClasses()) {
    const bool fits = known.type.ends_with('.') ? type.starts_with(known.type) : type == known.type;
    if (known.place == place && fits) return &known;
  }
  return nullptr;
}

const RecordClass* ClassOfState(const GrainId& id) {
  if (!id.kind.starts_with("quern.")) return &RecordClasses().front();
  if (id.kind == quern::internal::kStoreKind)
    return FindRecordClass(RecordPlace::kStoreNote, id.key);
  return FindRecordClass(RecordPlace::kKind, id.kind);
}

ClassifiedKey ClassifyKey(std::string_view cluster, Table table, std::string_view key) {
  if (record_table::TakeToken(key) != EscapeKeyToken(cluster)) return {};
  std::string_view type = record_table::TakeToken(key);
  uint64_t incarnation_id = 0;
  const bool has_incarnation = record_table::ParseIncarnation(type, incarnation_id);
  if (has_incarnation) type = record_table::TakeToken(key);
  const RecordPlace place = has_incarnation ? RecordPlace::kIncarnation : RecordPlace::kCluster;
  for (const RecordClass& known : RecordClasses()) {
    if (known.place == place && known.table == table && known.type == type) {
      return {.of = &known, .incarnation_id = incarnation_id, .id = std::string(key)};
    }
  }
  return {};
}

}  // namespace quern::cluster::internal
