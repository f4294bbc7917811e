// The stored record of a grain's state. Parsing and encoding keep unknown fields. Pure functions.

#ifndef QUERN_CLUSTER_SRC_CONTROL_PLANE_GRAIN_STATE_RECORD_H_
#define QUERN_CLUSTER_SRC_CONTROL_PLANE_GRAIN_STATE_RECORD_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/cluster/unknown_write.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/state_store.h"

namespace quern::cluster {

// The kind of the record in which a store counts its runs. It is no grain.
inline constexpr std::string_view kRunsKind = "quern.runs";

// The inverse of StateKey(). DATA_LOSS if `key` is not that of a state in this cluster.
StatusOr<GrainId> IdOfStateKey(std::string_view cluster, const std::string& key);

class GrainStateRecord {
 public:
  // A record that does not exist yet: revision 0.
  GrainStateRecord() = default;

  // Parses a stored record. DATA_LOSS if the bytes are not a GrainState.
  static StatusOr<GrainStateRecord> Parse(std::string_view bytes, uint64_t revision);

  uint64_t revision() const { return revision_; }
  void set_revision(uint64_t revision) { revision_ = revision; }
  uint64_t nonce() const { return state_.nonce(); }
  Epoch epoch() const;
  bool exists() const { return revision_ != 0 && !state_.tombstone(); }
  StateSnapshot snapshot() const;

  ResolvedWrite Resolve(const UnknownWrite& write) const;

  // Returns true if the record was created by the claim that holds it. A claim that takes over an
  // existing record leaves the mark of the write before it.
  bool created_by_its_owner() const { return state_.recent_writes_size() == 0; }

  // Returns the same data for a new owner, with the mark of the write that it replaces.
  GrainStateRecord Claimed() const;

  // Return the record with new data, or as a tombstone without data.
  GrainStateRecord Saved(const StateSnapshot& snapshot) const;
  GrainStateRecord Cleared() const;

  // Names the owner and the write. Every record is stamped before it is written.
  void Stamp(const Epoch& epoch, uint64_t nonce, const std::string& writer);

  // Returns everything that the next write needs, which is all but the data.
  GrainStateRecord WithoutData() const;

  std::string Encode() const { return state_.SerializeAsString(); }

 private:
  uint64_t revision_ = 0;
  v1::GrainState state_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CONTROL_PLANE_GRAIN_STATE_RECORD_H_
