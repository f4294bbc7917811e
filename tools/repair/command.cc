// `quern repair`.

#include <filesystem>
#include <iostream>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/cluster/keys.h"
#include "quern/support/private_files.h"
#include "recovery/closed_record.h"
#include "tools/backup/cluster_arguments.h"
#include "tools/backup/plane_store.h"
#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/files.h"
#include "tools/output/text.h"
#include "tools/repair/damage.h"

namespace quern::tools {
namespace {

constexpr char kRepairHelp[] =
    R"(Finds damaged records of members, locks and schedules, and sets them aside.

Usage: quern repair [options]

Examples
  quern repair                        with the QUERN_ variables of a node; it changes nothing
  quern repair --set-aside damaged    copies each into that folder, and replaces it
  quern repair --cluster shop --global --store tls://nats-1

The list says what each repair costs, and its exit code is 5 if a record is damaged. The nodes may run,
except on SQLite. The states of a program's own grains are not examined.
)";

StatusOr<cluster::StoreIdentity> ReadIdentity(const ExaminedPlane& in) {
  const auto record = quern::internal::ReadControl(
      in.plane, cluster::StoreIncarnationKey(in.cluster), kStoreCallTimeout);
  if (!record.ok()) return record.status();
  cluster::v1::StoreIncarnation stored;
  if (!stored.ParseFromString(record->value)) {
    return absl::DataLossError(record->key +
                               " is damaged, so the order of epochs is unknown: restore a backup "
                               "into an empty control plane");
  }
  return cluster::StoreIdentity{stored.id(), stored.number()};
}

Status ExaminePlane(const ExaminedPlane& in, std::vector<Damage>& found) {
  const size_t before = found.size();
  Status status = FindDamagedView(in, found);
  // The repair of the view frees all locks.
  return status.ok() && found.size() == before ? FindDamagedLocks(in, found) : status;
}

// The name of a record may be too long for a file, and the same record may be damaged again.
StatusOr<std::string> SetAside(const Damage& damage, const std::string& folder) {
  const std::error_code error = support::CreatePrivateFolder(folder);
  if (error) return absl::FailedPreconditionError(folder + ": " + error.message());
  const uint64_t hash = StableHash(GrainId(damage.name, damage.bytes), 0);
  std::string path = absl::StrCat(folder, "/", absl::Hex(hash, absl::kZeroPad16), ".record");
  Status status = WriteFile(path, damage.name + "\n" + damage.bytes, kSecretMode);
  if (status.ok()) status = damage.repair();
  if (!status.ok()) return Status(status.code(), absl::StrCat(damage.name, ": ", status.message()));
  return path;
}

// One repair that fails must not hold up the others.
int ShowAndRepair(const std::vector<Damage>& found, const std::string& folder) {
  int code = kExitOk;
  for (const Damage& damage : found) {
    std::cout << Printable(damage.name) << " is damaged: " << damage.what
              << ".\n  Repair: " << damage.effect << "\n"
              << std::flush;
    if (folder.empty()) continue;
    const StatusOr<std::string> path = SetAside(damage, folder);
    if (path.ok()) std::cout << "  Replaced. The old record is in " << Printable(*path) << ".\n";
    if (!path.ok()) code = Fail(path.status());
  }
  if (found.empty() || !folder.empty()) return code;
  std::cout << "Nothing was changed. To repair them, add: --set-aside FOLDER\n";
  return kExitUnhealthy;
}

int FailSearch(const Status& error) {
  const int code = Fail(error);
  if (absl::IsUnavailable(error)) return kExitUnanswered;
  return absl::IsNotFound(error) ? kExitNotFound : code;
}

int Repair(const ClusterData& data, const std::string& folder, bool members_are_gone) {
  const StatusOr<OpenData> open = OpenData::Open(data, StoreUse::kExisting, StoreUse::kExisting);
  if (!open.ok()) return FailSearch(open.status());
  const std::string& name = data.access.owner.cluster;
  Store& states = open->states();
  std::vector<Damage> found;
  Status status = FindDamagedSchedules(
      states.catalog(), states.plane() == nullptr ? nullptr : &states.plane()->control_plane(),
      name, found);
  std::optional<ExaminedPlane> in;
  if (status.ok() && open->plane() != nullptr) {
    in.emplace(ExaminedPlane{
        open->plane()->control_plane(), name, {}, data.access.lease, members_are_gone});
    const StatusOr<cluster::StoreIdentity> identity = ReadIdentity(*in);
    if (identity.ok()) in->identity = *identity;
    status = identity.ok() ? ExaminePlane(*in, found) : identity.status();
  }
  if (!status.ok()) return FailSearch(status);
  if (found.empty()) {
    std::cout << "No record of " << (in ? "members, locks or " : "") << "schedules is damaged.\n";
  }
  return ShowAndRepair(found, folder);
}

}  // namespace

int RunRepair(std::vector<std::string> arguments) {
  std::string store;
  std::string folder;
  bool members_are_gone = false;
  ClusterArguments cluster;
  CommandLine line("repair", kRepairHelp);
  line.Add("--set-aside", "FOLDER", "copies the damaged records there, and replaces them", &folder);
  line.Add("--store", "STORE", "as --from of quern backup; default: the node's store", &store);
  line.Add("--silent-members-are-gone", "confirms that all nodes have exited", &members_are_gone);
  cluster.AddTo(line, /*copies=*/false);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  const Status valid = cluster.Complete();
  const StatusOr<ClusterData> data = valid.ok() ? cluster.DataIn(store) : valid;
  if (!data.ok()) return line.Refuse(std::string(data.status().message()));
  return Repair(*data, folder, members_are_gone);
}

}  // namespace quern::tools
