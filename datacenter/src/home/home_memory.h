// The latest state of the global control plane that a datacenter has seen: the era, and each home with its
// lease. Keepers store it in the datacenter's own control plane, so that it outlasts their processes. It
// shows that the global control plane has gone back, and has what a recovery writes again. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_HOME_MEMORY_H_
#define QUERN_DATACENTER_SRC_HOME_HOME_MEMORY_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "home/home_context.h"
#include "quern/cluster/internal/typed_records.h"

namespace quern::datacenter {

// Returns the key of the record in Table::kControl of the datacenter's own control plane.
std::string HomeMemoryKey(std::string_view cluster, std::string_view datacenter);

class HomeMemory {
 public:
  // Each has only the latest tenure of the home with its name, and no `lease_us` if only that is known.
  using Leases = std::map<std::string, v1::HomeLease, std::less<>>;

  explicit HomeMemory(HomeContext& context);

  // Reads the stored memory, unless that has succeeded before, and calls `done` in either case.
  void Load(const std::function<void()>& done);
  bool loaded() const { return loaded_; }

  // Begins to store it, unless a write is under way.
  void Save();

  // Each of these keeps what is later.
  void Note(const Era& era) { era_ = std::max(era_, era); }
  void Note(const v1::HomeLease& lease);
  void Note(const HomeInfo& tenure);

  const Era& era() const { return era_; }
  const Leases& leases() const { return leases_; }

 private:
  using Records = cluster::internal::TypedRecords<v1::HomeMemory>;

  void Adopt(const std::optional<Records::State>& stored);

  HomeContext& context_;
  const std::string key_ = HomeMemoryKey(context_.cluster, context_.datacenter);
  std::optional<Records> records_;  // empty if the memory is not stored
  Era era_;
  Leases leases_;
  uint64_t revision_ = 0;
  bool loaded_ = true;
  bool saving_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HOME_MEMORY_H_
