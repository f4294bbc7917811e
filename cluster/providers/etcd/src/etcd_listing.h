// Reads the records under a prefix in pages, all at one revision. I/O thread only.

#ifndef QUERN_CLUSTER_SRC_ETCD_LISTING_H_
#define QUERN_CLUSTER_SRC_ETCD_LISTING_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd_calls.h"
#include "quern/cluster/control_plane.h"

namespace quern::cluster {

// The keys of one table that begin with a prefix of whole tokens.
class EtcdRange {
 public:
  // `table` is the part of etcd's keys before those of the records, and ends with a slash.
  EtcdRange(std::string table, std::string_view prefix);

  // Return the bounds. They include keys whose last token of the prefix continues with a '-'.
  std::string begin() const { return table_ + prefix_; }
  std::string end() const;

  // Returns the record, or nothing if its key is not in this range.
  std::optional<Record> RecordOf(const etcd::v1::KeyValue& stored) const;

 private:
  std::string table_;
  std::string prefix_;
};

struct EtcdListing {
  std::vector<Record> records;
  int64_t revision = 0;
  std::string next_key = {};  // if only a part was read
};

// Fails with the status of an EtcdAnswer.
void ListEtcdRange(EtcdCalls& calls, EtcdRange range, Time deadline,
                   std::function<void(StatusOr<EtcdListing>)> done);

// Implements ControlPlane::Scan(). The cursor is a key of etcd. In a snapshot, kEtcdSnapshotCursor, the
// revision and a space precede that.
void ScanEtcdRange(EtcdCalls& calls, EtcdRange range, const std::string& cursor, Time deadline,
                   ControlPlane::ScanCallback done);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_LISTING_H_
