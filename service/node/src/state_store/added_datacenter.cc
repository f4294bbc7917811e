#include "state_store/added_datacenter.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>

#include "control_plane/census_file.h"
#include "control_plane/consent.h"
#include "homes/home_check.h"
#include "homes/home_check_limits.h"
#include "options/environment.h"
#include "options/settings.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/running_members.h"
#include "quern/cluster/internal/state_store_note.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/store_guard.h"
#include "quern/datacenter/internal/plane_epochs.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/support/url.h"
#include "state_store/database.h"
#include "state_store/store_choice.h"

namespace quern::internal {
namespace {

constexpr Duration kSearchTimeout = std::chrono::seconds(5);  // of one call
constexpr Duration kSearchPause = std::chrono::milliseconds(100);
// The record of a running datacenter changes within so many periods of renewal.
constexpr int kRecordRenewalsWatched = 3;

// Returns another datacenter of the cluster that has left a count of states in the data folder, or "". The folder of a
// running node is shared, and so proves nothing.
std::string DatacenterOfFolder(const ClusterNodeOptions& options) {
  if (options.data.empty()) return "";
  // A node that is still starting has a mark, but holds no lock yet.
  const std::string locks = options.data + "/processes";
  const bool is_embedded =
      options.control_plane.empty() || options.control_plane.starts_with("embedded");
  if (std::error_code ignored; !is_embedded && !std::filesystem::exists(locks, ignored)) return "";
  if (cluster::internal::HasRunningNode(locks)) return "";
  const std::string cluster = cluster::EscapeKeyToken(options.cluster);
  std::error_code error;
  for (std::filesystem::directory_iterator file(options.data, error), end; !error && file != end;
       file.increment(error)) {
    const std::vector<std::string> words = absl::StrSplit(file->path().filename().string(), '.');
    if (words.size() != 4 || words[1] != cluster ||
        words[2] == cluster::EscapeKeyToken(options.datacenter))
      continue;
    const std::string sort = words[0] + "." + words[3];
    if (sort != "control_plane.census" && sort != "state_store.mark") continue;
    const auto census = CensusFile::Open(file->path(), NullLogger());
    if (census.ok() && (*census)->found().records > 0) return words[2];
  }
  return "";
}

// Looks for the states of the cluster from before it had datacenters, or this one. Old records stay after a migration,
// so those beside another datacenter do not count.
class FormerStateSearch {
 public:
  explicit FormerStateSearch(const AddedDatacenter& added) : added_(added) {}

  // Returns what the setting would hide and how to move that, or "".
  StatusOr<std::string> Run() {
    const std::string former_name = DatacenterOfFolder(options_);
    const StatusOr<bool> has_begun = HasBegun();
    if (!has_begun.ok()) return has_begun.status();
    if (*has_begun) return "";
    if (!former_name.empty()) {
      return "the data folder is that of the datacenter " + former_name +
             ", whose state this setting would hide. Keep that name, or stop all nodes and move "
             "the state (docs/operate/changing-datacenters.md); to start without it";
    }
    if (added_.global == nullptr) return "";
    StatusOr<std::string> renamed = FindRenamed();
    if (!renamed.ok()) return renamed;
    if (!renamed->empty()) {
      return "this node's stores have the state of the datacenter " + *renamed +
             ", which does not run, and this setting would hide that. Keep that name, or move the "
             "state (docs/operate/changing-datacenters.md). If this is a further datacenter, "
             "start " +
             *renamed + " first; to start without it";
    }
    StatusOr<std::string> store = FindFormerStore();
    if (!store.ok() || store->empty()) return store;
    return "the cluster has state from before it had datacenters, which this setting would hide. "
           "Stop all nodes, and run: quern migrate --cluster " +
           options_.cluster + " --into-datacenter " + options_.datacenter + " --from " + *store +
           "; if another datacenter has that state, or to start without it";
  }

 private:
  // Returns a stopped datacenter that has grains of its own in this node's stores, or "". The claims of all other
  // grains lead to their state.
  StatusOr<std::string> FindRenamed() const {
    const StatusOr<std::vector<std::string>> kinds = LocalKinds();
    if (!kinds.ok()) return kinds.status();
    for (const std::string& name : kinds->empty() ? *kinds : datacenters_) {
      const StatusOr<bool> has_states = HasStatesHere(name, *kinds);
      if (!has_states.ok()) return has_states.status();
      const StatusOr<bool> is_hidden = *has_states ? IsStopped(name) : false;
      if (!is_hidden.ok()) return is_hidden.status();
      if (*is_hidden) return name;
    }
    return "";
  }

  StatusOr<std::vector<std::string>> LocalKinds() const {
    const std::string prefix = HomeNote::KeyOf(options_.cluster, "");
    const auto records = ListControl(*added_.global, prefix, kSearchTimeout);
    if (!records.ok()) return records.status();
    std::vector<std::string> kinds;
    for (const cluster::Record& record : *records) {
      const auto kind = cluster::UnescapeKeyToken(record.key.substr(record.key.rfind('.') + 1));
      const StatusOr<HomeNote> note = HomeNote::Parse(record.value);
      if (kind.ok() && note.ok() && note->scope == kDatacenterScope && HasCheckedHomes(*kind))
        kinds.push_back(*kind);
    }
    return kinds;
  }

  StatusOr<bool> HasStatesHere(const std::string& datacenter,
                               const std::vector<std::string>& kinds) const {
    const std::string place = options_.cluster + "." + datacenter;
    const auto plane = VisitIfUsed(place);
    if (!plane.ok()) return plane.status();
    StatusOr<StateDatabase> database = absl::NotFoundError("this node has no database");
    if (added_.database != nullptr) database = OpenExisting(place);
    if (!database.ok() && *plane == nullptr) return false;
    for (const std::string& kind : kinds) {
      StatusOr<bool> found = database.ok() ? HasStates(*database->catalog, kSearchTimeout, kind)
                                           : PlaneHasStates(**plane, kind);
      if (found.value_or(true)) return found;
    }
    return false;
  }

  StatusOr<bool> PlaneHasStates(cluster::ControlPlane& plane, const std::string& kind) const {
    const auto states = BlockFor<std::vector<StoredState>>(kHomeListTimeout, [&](auto done) {
      cluster::ListStoredStates(plane, options_.cluster, kind, kHomeListTimeout, done);
    });
    if (!states.ok()) return states.status();
    return !states->empty();
  }

  StatusOr<bool> IsStopped(const std::string& datacenter) const {
    const cluster::Record& before = records_.at(datacenter);
    const Time end =
        TimeAfter(SystemClock().Now(),
                  SaturatingMultiply(LeaseOf(options_.lease).renew_every, kRecordRenewalsWatched));
    for (; SystemClock().Now() < end; PauseThread(kSearchPause)) {
      const auto now = ReadControl(*added_.global, before.key, kSearchTimeout);
      if (!now.ok()) return now.status();
      if (now->revision > before.revision) return false;
    }
    return true;
  }

  StatusOr<StateDatabase> OpenExisting(const std::string& place) const {
    return StateDatabase::Open({.url = options_.state_store,
                                .place = place,
                                .timeout = kSearchTimeout,
                                .logger = &NullLogger(),
                                .creates = false});
  }

  // Returns the store that has hidden states, as `quern migrate` takes it, or "".
  StatusOr<std::string> FindFormerStore() const {
    const auto former = VisitIfUsed(options_.cluster);
    if (!former.ok()) return former.status();
    if (*former != nullptr) return FindThrough(**former);
    if (DatabaseShowsStates()) return "DATABASE_URL";
    return FolderShowsStates() ? "FORMER_URL --to NEW_URL" : "";
  }

  StatusOr<PlaneEpochs::Sight> Read(cluster::ControlPlane& plane, bool is_global) const {
    return PlaneEpochs::Read(
        {plane, options_.cluster, is_global, options_.lease, kSearchTimeout, NullLogger()});
  }

  // Returns true if a node has ever joined there. A global control plane has no view.
  StatusOr<bool> WasUsed(cluster::ControlPlane& plane) const {
    const StatusOr<PlaneEpochs::Sight> sight = Read(plane, /*is_global=*/false);
    if (absl::IsAborted(sight.status()) || absl::IsDataLoss(sight.status())) return true;
    if (!sight.ok()) return sight.status();
    return sight->mark.view_version != 0;
  }

  StatusOr<std::unique_ptr<cluster::ControlPlane>> VisitIfUsed(const std::string& place) const {
    auto plane = added_.source.Visit(place);
    if (!plane.ok() || *plane == nullptr) return plane;
    const StatusOr<bool> used = WasUsed(**plane);
    if (!used.ok()) return used.status();
    if (!*used) plane->reset();
    return plane;
  }

  StatusOr<bool> HasBegun() {
    if (StatusOr<bool> used = WasUsed(added_.own); used.value_or(true)) return used;
    if (Status listed = ListDatacenters(); !listed.ok()) return listed;
    if (std::ranges::count(datacenters_, options_.datacenter) > 0) return true;
    return added_.database != nullptr ? HasStates(*added_.database, kSearchTimeout)
                                      : HasStates(added_.own, options_.cluster, kSearchTimeout);
  }

  Status ListDatacenters() {
    if (added_.global == nullptr) return absl::OkStatus();
    const StatusOr<PlaneEpochs::Sight> global = Read(*added_.global, /*is_global=*/true);
    if (!global.ok() || global->mark.id == 0) return global.status();
    const cluster::KeySpace keys(options_.cluster, global->mark.id);
    const auto records = ListControl(*added_.global, keys.Prefix("datacenter"), kSearchTimeout);
    if (!records.ok()) return records.status();
    for (const cluster::Record& record : *records) {
      const StatusOr<std::string> name = keys.IdOf("datacenter", record.key);
      if (!name.ok()) continue;
      datacenters_.push_back(*name);
      records_[*name] = record;
    }
    return absl::OkStatus();
  }

  StatusOr<std::string> FindThrough(cluster::ControlPlane& former) const {
    for (const std::string& name : datacenters_) {
      const auto other = VisitIfUsed(options_.cluster + "." + name);
      if (!other.ok()) return other.status();
      if (*other != nullptr) return "";
    }
    const StatusOr<cluster::Record> note =
        ReadControl(former, cluster::internal::StateStoreNoteKey(options_.cluster), kSearchTimeout);
    if (!note.ok()) return note.status();
    if (note->revision != 0) return "DATABASE_URL";
    const StatusOr<bool> has_states = HasStates(former, options_.cluster, kSearchTimeout);
    if (!has_states.ok()) return has_states.status();
    if (!*has_states) return "";
    return support::HideSecrets(options_.control_plane) +
           (added_.database != nullptr ? " --to DATABASE_URL" : "");
  }

  // Global states have the same place as the former ones, so a database that may have those proves nothing.
  bool DatabaseShowsStates() const {
    if (added_.database == nullptr || !datacenters_.empty()) return false;
    const StatusOr<StateDatabase> former = OpenExisting(options_.cluster);
    return former.ok() && former->name != added_.global_database &&
           HasStates(*former->catalog, kSearchTimeout).value_or(false);
  }

  bool FolderShowsStates() const {
    if (options_.data.empty()) return false;
    const std::string stem =
        options_.data + "/control_plane." + cluster::EscapeKeyToken(options_.cluster);
    const auto shares_folder = [&](const std::string& name) {
      std::error_code ignored;
      return std::filesystem::exists(stem + "." + cluster::EscapeKeyToken(name) + ".census",
                                     ignored);
    };
    if (std::ranges::any_of(datacenters_, shares_folder)) return false;
    const auto file = CensusFile::Open(stem + ".census", NullLogger());
    return file.ok() && (*file)->found().records > 0;
  }

  const AddedDatacenter& added_;
  const ClusterNodeOptions& options_ = added_.options;
  std::vector<std::string> datacenters_;            // that the global control plane knows
  std::map<std::string, cluster::Record> records_;  // of those
};

}  // namespace

Status AddedDatacenter::Confirm() const {
  if (global == nullptr && DatacenterOfFolder(options).empty()) return absl::OkStatus();
  const Time deadline = TimeAfter(SystemClock().Now(), options.join_timeout);
  StatusOr<std::string> hidden;
  for (;; PauseThread(kSearchPause)) {
    hidden = FormerStateSearch(*this).Run();
    if (hidden.ok()) break;
    if (SystemClock().Now() < deadline) continue;
    return absl::UnavailableError(OptionName("datacenter") +
                                  ": cannot check whether this setting hides state: " +
                                  std::string(hidden.status().message()));
  }
  if (hidden->empty()) return absl::OkStatus();
  return RefuseUnlessAccepted(options, OptionName("datacenter") + ": " + *hidden,
                              {options.datacenter, *hidden});
}

}  // namespace quern::internal
