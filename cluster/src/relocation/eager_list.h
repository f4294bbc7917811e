// An EagerList keeps the eager grains of this process in the control plane, because after a crash no
// other member knows all of them. It writes the parts that have changed, once per kEagerWriteEvery, or at
// once for a caller that waits. Callers that arrive during a write share the next one (group commit).
//
// Executor only.

#ifndef QUERN_CLUSTER_SRC_RELOCATION_EAGER_LIST_H_
#define QUERN_CLUSTER_SRC_RELOCATION_EAGER_LIST_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "quern/cluster/limits.h"
#include "quern/runtime/grain_id.h"
#include "relocation/eager_records.h"

namespace quern::cluster {

class EagerList {
 public:
  // `may_write` returns false while this process has no lease, and its list may be another's business.
  EagerList(EagerRecords records, const remoting::ProcessId& self, uint64_t incarnation,
            std::function<bool()> may_write);

  void Add(const GrainId& id);
  // Like Add(), but writes at once, and calls `done` when the grain is in the stored list. Such grains
  // are kept in small parts, because each of them may cost a write.
  void AddNow(const GrainId& id, std::function<void()> done);
  void Remove(const GrainId& id);
  bool Contains(const GrainId& id) const { return part_of_.contains(id) && !IsReserved(id); }

  // Lists grains that may arrive soon, so that their AddNow() needs no write. Grains that have not
  // arrived are removed after some seconds.
  void Reserve(std::vector<GrainId> grains);
  bool IsReserved(const GrainId& id) const { return reserved_.contains(id); }

  // Writes the changes now, and returns true if there are none and no write is under way.
  bool Flush();

 private:
  struct Stored {
    std::string key;
    uint64_t revision = 0;  // 0: the record does not exist
    bool changed = false;
    bool writing = false;
    // The callers of AddNow() that wait for the next write, and for the one under way.
    std::vector<std::function<void()>> await_next{};
    std::vector<std::function<void()>> await_this{};
  };
  struct Part : Stored {
    std::unordered_set<GrainId, GrainIdHash> grains{};
    size_t bytes = 0;
    size_t bytes_max = 0;
  };

  void AddTo(const GrainId& id, size_t part_bytes_max);
  // Returns a part that is empty and not stored.
  Part& NewPart(size_t bytes_max);
  void Insert(const GrainId& id, Part& part);
  void Changed(Stored& record);
  // Writes the record, or deletes it if there is no value.
  void Write(Stored& record, std::optional<std::string> value);
  void OnWritten(Stored& record);
  void ReadRevision(Stored& record);

  const EagerRecords records_;
  const uint64_t incarnation_;
  const std::function<bool()> may_write_;
  Stored host_;
  std::deque<Part> parts_;
  std::unordered_map<GrainId, Part*, GrainIdHash> part_of_;
  std::unordered_set<GrainId, GrainIdHash> reserved_;
  bool flush_is_due_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_RELOCATION_EAGER_LIST_H_
