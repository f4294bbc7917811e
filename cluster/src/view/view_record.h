// Conversion between the stored view (v1::View) and the View that the rest of the code uses. Code
// that changes the record must edit the parsed message, so that fields of newer versions survive.

#ifndef QUERN_CLUSTER_SRC_VIEW_VIEW_RECORD_H_
#define QUERN_CLUSTER_SRC_VIEW_VIEW_RECORD_H_

#include <string_view>

#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/view.h"
#include "quern/runtime/status.h"

namespace quern::cluster::internal {

// Parses and checks a stored view. DATA_LOSS describes what is wrong with it.
StatusOr<v1::View> ParseViewRecord(std::string_view bytes);
Status CheckViewRecord(const v1::View& record);

// Returns the last view of a store that has lost writes. It is newer than all others and has no members,
// so each member that learns of it stops. No process can join it, because it names no incarnation.
v1::View SealedView(uint32_t partition_count);
bool IsSealed(const v1::View& record);

View ToView(const v1::View& record);

// Copies `member` into the known fields of `record`.
void FillMember(const Member& member, v1::Member* record);

// Copies only the lease length and the peer lease.
void FillLeaseLengths(const Member& member, v1::Member* record);

// Convert a length of a lease or a peer lease. A stored length is limited, so that no sum overflows.
Duration LeaseLengthFrom(uint64_t microseconds);
uint64_t ToMicroseconds(Duration length);

// Returns the member's entry, or nullptr.
v1::Member* FindMember(v1::View* record, const remoting::ProcessId& process);

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_VIEW_VIEW_RECORD_H_
