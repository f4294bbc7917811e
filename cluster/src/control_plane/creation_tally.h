// A new record makes up for a lost one in a count. So the census also has tallies: each is an earlier count, plus the
// records that processes have created since (docs/internals/stores.md). A CreationTally has the creations of
// one process until they are in the census.
//
// For a single thread.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_CREATION_TALLY_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_CREATION_TALLY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster::internal {

// Replaces the tallies by one that begins with `count`, or by none.
void RestartTallies(v1::StateCensus& census, const std::optional<RecordCount>& count);

// Begins the next round of the census, in which so many records are deleted.
void BeginRoundOfDeletion(v1::StateCensus& census, size_t deleted);

class CreationTally {
 public:
  // Takes the revision of a write that has added a record to the count.
  void Add(uint64_t revision);
  // Forgets the first `count` creations.
  void Drop(size_t count);
  size_t size() const { return created_.size(); }

  // Returns how many records the table has at least, by the tallies and these creations.
  uint64_t Bound(const v1::StateCensus& census) const;

  // Notes the tallies that the store has now.
  void Observe(const v1::StateCensus& census, Time now);

  // Adds the creations to `census`, and begins a new tally with `count` if that has more records than they explain.
  // Returns true if `census` has changed.
  bool Report(v1::StateCensus& census, const std::optional<RecordCount>& count, Time now) const;

  // Returns true for a moment after the older tally has overtaken the newer one, whose count was therefore too low.
  // No record should be created then, so that the next counts are not raised by unreported ones.
  bool IsDisputed(Time now) const { return disputed_until_ && now < *disputed_until_; }

 private:
  int64_t CreatedAfter(uint64_t revision) const;

  std::vector<uint64_t> created_;
  uint64_t newest_revision_ = 0;  // of the last tally
  Time newest_seen_at_ = {};
  std::optional<Time> disputed_until_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_CREATION_TALLY_H_
