// Decides whether a recorded history of a control plane is linearizable: whether each operation can
// be given one instant between its call and its answer, such that a single copy of each record
// would have given the same answers. A write with an unknown outcome may take effect at any time
// after its call, or never. CasWorkload (cas_workload.h) records such histories.
//
// The search is that of Wing and Gong ("Testing and verifying concurrent objects", 1993) with Lowe's
// cache of visited states ("Testing for linearizability", 2017), one record at a time.
//
// Pure functions.

#ifndef QUERN_TESTING_LINEARIZABILITY_H_
#define QUERN_TESTING_LINEARIZABILITY_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/status.h"

namespace quern::testing {

// One call of a ControlPlane and its answer. A history has the calls of one table, and all of its
// records are missing at its beginning.
struct CasOperation {
  enum class Kind : uint8_t { kCreate, kUpdate, kDelete, kGet };

  std::string ToString() const;

  Kind kind = Kind::kGet;
  std::string key = {};
  std::string value = {};  // written or read
  uint64_t expected = 0;   // kUpdate and kDelete
  // kGet: kApplied if it has found the record or NOT_FOUND, else kUnsent.
  cluster::CasOutcome outcome = cluster::CasOutcome::kApplied;
  uint64_t revision = 0;  // written or read; 0: unknown, or NOT_FOUND
  // Readings of one counter that all clients share, from 1: before the call and after the answer.
  uint64_t began = 0;
  uint64_t ended = 0;
};

struct LinearizabilityOptions {
  // A ControlPlane may answer a Get with any earlier state of the record. False demands the current.
  bool stale_reads = true;
  size_t states_max = 1'000'000;  // of the search, per record
};

// Also checks that no two writes have the same revision, and that revisions grow in real time across
// all records.
//   FAILED_PRECONDITION  The history is not linearizable. The message shows where the longest valid
//                        order ends.
//   RESOURCE_EXHAUSTED   The search has reached states_max.
//   INVALID_ARGUMENT     An operation ends before it begins.
Status CheckLinearizable(std::span<const CasOperation> history,
                         const LinearizabilityOptions& options = {});

}  // namespace quern::testing

#endif  // QUERN_TESTING_LINEARIZABILITY_H_
