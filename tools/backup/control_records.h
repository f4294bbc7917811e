// Copies the records of a control plane that are neither states nor homes, as the table of record classes
// says: those of datacenters, and the lists of eager grains. All functions block the thread.

#ifndef QUERN_TOOLS_BACKUP_CONTROL_RECORDS_H_
#define QUERN_TOOLS_BACKUP_CONTROL_RECORDS_H_

#include "tools/backup/plane_store.h"

namespace quern::tools {

// Calls `visit` with a part for each, and reports the records that the table does not know.
Status ReadControlRecords(PlaneStore& plane, const RecordVisitor& visit);

// Returns true if the datacenter of this kDatacenterPart is drained.
bool IsOfDrainedDatacenter(const StoredState& part);

// Writes such a part. A datacenter that has a record keeps the drain and the labels that the part lacks.
Status WriteControlRecord(PlaneStore& plane, const StoredState& part);

// Deletes what nodes have noted of the streams that a restore has replaced, so that they report no loss.
Status ForgetStreams(PlaneStore& plane, bool with_topics);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_CONTROL_RECORDS_H_
