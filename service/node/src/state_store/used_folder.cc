#include "state_store/used_folder.h"

#include <filesystem>
#include <set>
#include <string>
#include <system_error>
#include <vector>

#include <absl/strings/str_split.h>

#include "control_plane/census_file.h"
#include "control_plane/consent.h"
#include "options/environment.h"
#include "quern/cluster/internal/store_guards.h"

namespace quern::internal {
namespace {

// A file such as "control_plane.shop.west.census" or "state_store.shop.mark", or the state file.
struct FolderTrace {
  enum class Of : uint8_t { kNothing, kStateFile, kControlPlane, kSeparateStore };

  explicit FolderTrace(const std::string& name) {
    const std::vector<std::string> words = absl::StrSplit(name, '.');
    if (name == "state.db") of = Of::kStateFile;
    if (words.size() < 3) return;
    cluster = words[1];
    if (words[0] == cluster::internal::kOwnStore && words.back() == "census")
      of = Of::kControlPlane;
    if (words[0] == cluster::internal::kOwnDatabase && words.back() == "mark")
      of = Of::kSeparateStore;
  }

  bool IsOf(ChosenStore chosen, const std::string& own_cluster) const {
    if (of == Of::kStateFile) return chosen == ChosenStore::kStateFile;
    return cluster == own_cluster &&
           of == (chosen == ChosenStore::kControlPlane ? Of::kControlPlane : Of::kSeparateStore);
  }

  Of of = Of::kNothing;
  std::string cluster;
};

std::set<std::string> NamesInFolder(const std::string& folder) {
  std::set<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    names.insert(entry->path().filename());
  }
  return names;
}

// The probe of the census is one record.
bool CountsStates(const std::string& path) {
  const auto file = CensusFile::Open(path, NullLogger());
  return !file.ok() || (*file)->found().records > 1;
}

// Returns where the trace says that state is, or "". StoreChoice checks the change between a database and the
// store of the same control plane.
std::string StateShownBy(const std::string& name, const ClusterNodeOptions& options,
                         ChosenStore chosen) {
  using Of = FolderTrace::Of;
  const FolderTrace trace(name);
  const bool is_own = trace.cluster == cluster::EscapeKeyToken(options.cluster);
  const std::string path = options.data + "/" + name;
  if (trace.of == Of::kNothing) return "";
  if (trace.of == Of::kStateFile) return "in " + path;
  if (trace.of == Of::kControlPlane && !CountsStates(path)) return "";
  if (!is_own) return "under the name \"" + trace.cluster + "\" (" + path + ")";
  if (trace.of == Of::kSeparateStore) return "in a database (" + path + ")";
  return chosen == ChosenStore::kDatabase ? "" : "in NATS or etcd (" + path + ")";
}

}  // namespace

Status CheckFolderShowsNoOtherState(const ClusterNodeOptions& options, ChosenStore chosen,
                                    absl::FunctionRef<StatusOr<bool>()> has_states) {
  if (options.data.empty()) return absl::OkStatus();
  const std::set<std::string> names = NamesInFolder(options.data);
  for (const std::string& name : names) {
    if (FolderTrace(name).IsOf(chosen, cluster::EscapeKeyToken(options.cluster)))
      return absl::OkStatus();
  }
  std::string where;
  for (auto name = names.begin(); name != names.end() && where.empty(); ++name)
    where = StateShownBy(*name, options, chosen);
  if (where.empty()) return absl::OkStatus();
  if (const StatusOr<bool> is_filled = has_states(); is_filled.value_or(true))
    return is_filled.status();
  return RefuseUnlessAccepted(
      options,
      OptionName("data") + ": the store of the cluster \"" + options.cluster +
          "\" is empty, but this folder shows that grains have state " + where +
          ". Correct QUERN_CLUSTER, QUERN_CONTROL_PLANE or QUERN_STATE_STORE, move the state with "
          "quern migrate, or use another folder; to start without that state",
      {options.cluster, where, std::to_string(static_cast<int>(chosen))});
}

}  // namespace quern::internal
