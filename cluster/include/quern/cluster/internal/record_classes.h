// The table of all classes of records that a cluster writes. Backups, checks and repairs decide by it what
// a record is. A new class needs a line in record_classes.cc, because `quern backup` reports each record
// that has none, and the tests of backups fail on that report.
//
// Users never include this header. Pure functions.

#ifndef QUERN_CLUSTER_INTERNAL_RECORD_CLASSES_H_
#define QUERN_CLUSTER_INTERNAL_RECORD_CLASSES_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/grain_id.h"

namespace quern::cluster::internal {

// Says where the records of a class are, and how their names contain its type.
enum class RecordPlace : uint8_t {
  kCluster,      // CLUSTER.TYPE or CLUSTER.TYPE.ID in a control plane
  kIncarnation,  // CLUSTER.INCARNATION.TYPE.ID in a control plane, as in a KeySpace
  kKind,         // the kind TYPE in a state store
  kStoreNote,    // the key TYPE of the kind "quern.store" in a state store
  kStream,       // the stream CLUSTER-TYPE-NAME-HASH of JetStream
};

// Says what a backup does with the records of a class.
enum class RecordBackup : uint8_t {
  kLeftOut,     // they describe running processes or this very store, and nodes write them again
  kState,       // they are copied as states
  kHome,        // they are copied as homes
  kRecord,      // they are copied under the same key
  kDatacenter,  // the fields that an operator has set are copied
  kQueue,       // the messages are copied in their order
  kLog,         // the messages are copied with their sequences
  kPositions,   // the last message of each subject is copied
};

// Says what a damaged record of a class stops, which also decides how it is set aside.
enum class RecordRepair : uint8_t { kNone, kLock, kView, kSchedules };

struct RecordClass {
  RecordPlace place;
  std::string_view type;  // one that ends in a dot stands for all that begin with it
  std::string_view what;  // for people, such as "the waiters of a lock"
  RecordBackup backup = RecordBackup::kLeftOut;
  RecordRepair repair = RecordRepair::kNone;
  Table table = Table::kControl;  // for kCluster and kIncarnation
};

std::span<const RecordClass> RecordClasses();

// Returns the class of a type outside control planes, or null.
const RecordClass* FindRecordClass(RecordPlace place, std::string_view type);

// Returns the class of a record of a state store, or null for an unknown one of Quern's own.
const RecordClass* ClassOfState(const GrainId& id);

struct ClassifiedKey {
  const RecordClass* of = nullptr;  // null: the key is unknown, or of another cluster
  uint64_t incarnation_id = 0;      // for kIncarnation
  std::string id = {};              // the tokens after the type, which are still escaped
};

// Classifies a key of a control plane. All states have one class here, which ClassOfState() refines.
ClassifiedKey ClassifyKey(std::string_view cluster, Table table, std::string_view key);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_RECORD_CLASSES_H_
