// `quern backup`, `quern restore` and `quern migrate`.

#include "tools/commands.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "control_plane/region_notes.h"
#include "homes/home_check.h"
#include "quern/cluster/internal/restore_note.h"
#include "quern/runtime/internal/named_kind.h"
#include "tools/backup/cluster_arguments.h"
#include "tools/backup/finished_records.h"
#include "tools/backup/plane_store.h"
#include "tools/backup/region_move.h"
#include "tools/backup/transfer.h"
#include "tools/command_line.h"
#include "tools/files.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kBackupHelp[] =
    R"(Writes the states, homes, jobs and topics of a cluster to a file.

Usage: quern backup FILE [options]

Examples
  quern backup shop.backup                with the QUERN_ variables of a node
  quern backup shop.backup --cluster shop --from /var/lib/shop
  quern backup west.backup --cluster shop --datacenter west --from etcds://etcd-1
  quern backup global.backup --cluster shop --global --from postgres://db/shop --control-plane tls://nats-1

The nodes may run: the states are those of one moment. On NATS that requires that no grain saves meanwhile.
)";

constexpr char kRestoreHelp[] =
    R"(Fills a store from a backup, after it has verified the whole file.

Usage: quern restore FILE [options]

Examples
  quern restore shop.backup               with the QUERN_ variables of a node
  quern restore shop.backup --cluster shop --to postgres://db/shop --replace
  quern restore shop.backup --cluster drill --to drill.db --rename --states-only
  quern restore --serve                   beside that, in place of each node of members://

Stop the nodes first. The file may also be one of ExportStates(). After a failure, repeat the command.
)";

constexpr char kMigrateHelp[] =
    R"(Moves the states, homes, jobs and topics of a stopped cluster to another store.

Usage: quern migrate [options]

Examples
  quern migrate --cluster shop --from nats://nats-1 --to postgres://db/shop
  quern migrate --cluster shop --from /var/lib/shop --to etcds://etcd-1
  quern migrate --cluster shop --global --from tls://old --to tls://new
  quern migrate --cluster shop --into-datacenter eu --from nats://nats-1
  quern migrate --cluster shop --into-region eu=eu-west,eu-north --from tls://global --to tls://eu --home 'account/DE*=eu-west'

Nodes no longer start on the source; for a copy, use backup and restore. --into-region deletes what it has moved instead.
The data pass through a temporary file in TMPDIR or /var/tmp.
)";

constexpr char kStoreHelp[] =
    "postgres://.., nats://.., etcd://.., members://.., local:FOLDER, a SQLite file or its folder; "
    "default: the "
    "node's store";

// The options of the commands that write to a store.
struct TargetArguments {
  void AddTo(CommandLine& line) {
    line.Add("--to", "STORE", kStoreHelp, &store);
    line.Add("--replace", "deletes the states, jobs and topics that the target has",
             &options.replace);
    line.AddRepeated("--datacenter-store", "NAME=STORE",
                     "with --global: clears the working copies of mirrored grains there",
                     &datacenters);
  }

  // `others` are the further stores of the command.
  StatusOr<ClusterData> Complete(const ClusterArguments& cluster,
                                 std::vector<ClusterData> others = {}) {
    StatusOr<std::vector<ClusterData>> own = cluster.DatacentersIn(datacenters);
    if (!own.ok()) return own.status();
    options.datacenters = *std::move(own);
    StatusOr<ClusterData> to = cluster.DataIn(store);
    if (!to.ok()) return to;
    others.push_back(*to);
    others.insert(others.end(), options.datacenters.begin(), options.datacenters.end());
    if (Status used = cluster.CheckCredentialsAreUsed(others); !used.ok()) return used;
    return to;
  }

  std::string store;
  std::vector<std::string> datacenters;
  RestoreOptions options;
};

int FailTransfer(const Status& error) {
  const int code = Fail(error);
  if (absl::IsUnavailable(error)) return kExitUnanswered;
  return absl::IsNotFound(error) ? kExitNotFound : code;
}

// Messages show the name of the file, so a URL with a password must not be taken for one.
Status CheckFileName(const std::string& path) {
  if (path == "-") {
    return absl::InvalidArgumentError(
        "FILE cannot be a pipe, because it is checked before its use");
  }
  if (path.find("://") == std::string::npos) return absl::OkStatus();
  return absl::InvalidArgumentError("FILE is a URL; a store follows --from or --to");
}

// A SQLite file does not know its cluster, so only the user can see a mistyped name.
void ReportTransfer(const std::string& done, const ClusterData& data,
                    const BackupContents& contents) {
  std::cout << Printable(done + ", for " + data.access.owner.ToString()) << ".\n";
  if (contents.one_moment) return;
  std::cerr << "quern: warning: grains saved or jobs ended during the backup, so its records are "
               "not those of one "
               "moment, and may disagree\n";
}

Status CheckOwner(const std::string& path, const BackupContents& contents, const ClusterData& to,
                  bool rename) {
  const StoreOwner& owner = to.access.owner;
  if (contents.owner.value_or(owner) == owner) return absl::OkStatus();
  const std::string problem =
      path + " is a backup of " + contents.owner->ToString() + ", not of " + owner.ToString();
  if (contents.owner->global != owner.global) return absl::FailedPreconditionError(problem);
  if (!rename) return absl::FailedPreconditionError(problem + ": correct that, or add --rename");
  if (contents.StreamsText().empty() || to.states_only) return absl::OkStatus();
  return absl::FailedPreconditionError(
      problem + ", and jobs and topics cannot change their cluster: add --states-only");
}

// Returns what a restore writes of a file.
BackupContents WrittenPart(BackupContents contents, const ClusterData& to) {
  if (to.states_only) contents.homes = contents.jobs = contents.messages = contents.positions = 0;
  const bool is_renamed = contents.owner.value_or(to.access.owner) != to.access.owner;
  if (!to.states_only && !is_renamed) return contents;
  contents.queues = 0;
  contents.has_all_queues = false;
  return contents;
}

// Homes and jobs belong to the control plane, which PostgreSQL does not replace.
void KeepPartsInTheirPlane(ClusterData& from, ClusterData& to) {
  const bool to_postgres = to.states.kind == StoreAddress::Kind::kPostgres;
  const bool from_postgres = from.states.kind == StoreAddress::Kind::kPostgres;
  const bool to_own_plane = from_postgres && to.states.is_control_plane() &&
                            from.plane.value_or(to.states).ToString() == to.states.ToString();
  if (!to_postgres && !to_own_plane) return;
  const bool has_plane = from_postgres || from.states.is_control_plane();
  if (has_plane && !from.states_only) std::cout << "Homes and jobs stay in the control plane.\n";
  from.states_only = to.states_only = true;
}

StatusOr<OpenData> OpenSource(const ClusterData& from) {
  StatusOr<OpenData> source = OpenData::Open(
      from, StoreUse::kExisting, from.states_only ? std::nullopt : std::optional(StoreUse::kRead));
  const Status unused = source.ok() ? source->CheckUnused() : source.status();
  if (!unused.ok()) return Unchanged(unused);
  return source;
}

// Keeps nodes with the former setting from serving the outdated states.
Status RetireSource(Store& source, const GrainId& note, const std::string& data) {
  const Status written = source.WriteNote(note, data);
  if (written.ok()) return written;
  return WithRemark(written,
                    "The target is complete, but nodes could still start on the source. "
                    "Before any node starts, repeat this command with --replace.");
}

Status RetireSource(Store& source, const ClusterData& to) {
  return RetireSource(source, cluster::internal::RestoreNoteId(),
                      std::string(cluster::internal::kMovedNoteStart) + to.states.ToString() +
                          " (" + to.access.owner.ToString() + ")");
}

// The file lets the target be checked against all of the data before it changes.
Status CopyData(const ClusterData& from, const OpenData& source, const ClusterData& to,
                const RestoreOptions& options, const DropOptions& drops) {
  StatusOr<BackupFile> file = BackupFile::CreateTemporary();
  if (!file.ok()) return Unchanged(file.status());
  // States that a database hides may still be moved into it.
  if (to.states.kind != StoreAddress::Kind::kPostgres) {
    if (Status has = source.CheckHasStates(); !has.ok()) return Unchanged(has);
  }
  std::optional<FinishedRecords> finished(std::in_place, from, source, drops);
  if (Status read = finished->Survey(options.datacenters); !read.ok()) return Unchanged(read);
  const StatusOr<BackupContents> contents =
      WriteBackup(from, source, /*must_agree=*/true, *file,
                  [&](const StoredState& record) { return finished->Keeps(record); });
  const std::string dropped = finished->Summary();
  finished.reset();  // the restore opens the stores of the datacenters again
  if (!contents.ok()) return Unchanged(contents.status());
  // The source is another store than the one that was meant, or the cluster has already left it.
  if (contents->states == 0 && contents->StreamsText().empty() && options.replace) {
    return Unchanged(absl::FailedPreconditionError(source.states().name() +
                                                   " has no states that could replace others"));
  }
  if (from.access.owner != to.access.owner && !contents->StreamsText().empty()) {
    return Unchanged(absl::FailedPreconditionError(
        contents->StreamsText() +
        " cannot move into a datacenter: let the cluster handle those, and add --states-only"));
  }
  const StatusOr<std::string> target =
      RestoreBackup(*file, WrittenPart(*contents, to), to, options);
  if (!target.ok()) return target.status();
  ReportTransfer(
      "Copied " + contents->ToString() + " from " + source.states().name() + " to " + *target, to,
      *contents);
  std::cout << dropped;
  return absl::OkStatus();
}

Status MigrateData(const ClusterData& from, const ClusterData& to, const RestoreOptions& options,
                   const DropOptions& drops) {
  const StatusOr<OpenData> source = OpenSource(from);
  const Status copied = source.ok() ? CopyData(from, *source, to, options, drops) : source.status();
  return copied.ok() ? RetireSource(source->states(), to) : copied;
}

// The options that make a cluster a datacenter.
struct DatacenterMove {
  std::string name;
  std::vector<std::string> local_kinds;
};

// A global grain looks for an earlier state only in the datacenter of its first activation.
Status CopyGlobalKinds(ClusterData from, const OpenData& source, const ClusterData& global,
                       const DatacenterMove& move, bool replace) {
  from.states_only = true;
  StatusOr<BackupFile> file = BackupFile::CreateTemporary();
  if (!file.ok()) return file.status();
  const auto is_global = [&](const StoredState& record) {
    const std::string& kind = IsState(record) ? record.id.kind : record.id.key;
    return IsOfGrains(record) && quern::internal::HasCheckedHomes(kind) &&
           std::ranges::count(move.local_kinds, quern::internal::ActorKindOf(kind)) == 0;
  };
  const auto contents = WriteBackup(from, source, /*must_agree=*/true, *file, is_global);
  if (!contents.ok()) return contents.status();
  const auto target =
      RestoreBackup(*file, *contents, global, {.replace = replace, .raises_epochs = false});
  if (target.ok())
    ReportTransfer("Copied " + contents->ToString() + " to " + *target, global, *contents);
  return target.status();
}

Status MoveIntoDatacenter(const ClusterArguments& arguments, ClusterData from, ClusterData to,
                          const DatacenterMove& move, const RestoreOptions& options,
                          const DropOptions& drops) {
  const StatusOr<ClusterData> global = arguments.GlobalData();
  if (!global.ok() && !absl::IsNotFound(global.status())) return Unchanged(global.status());
  from.access.owner.datacenter.clear();
  to.access.owner.datacenter = move.name;
  const StatusOr<OpenData> source = OpenSource(from);
  Status copied = source.ok() ? CopyData(from, *source, to, options, drops) : source.status();
  if (!copied.ok()) return copied;
  // The global store has the name of the former cluster, so on the same server it has its states.
  if (global.ok() && global->states.ToString() == from.states.ToString())
    return RetireSource(source->states(), cluster::internal::BecameGlobalNoteId(), move.name);
  if (global.ok()) copied = CopyGlobalKinds(from, *source, *global, move, options.replace);
  if (copied.ok()) return RetireSource(source->states(), to);
  return {copied.code(), std::string(copied.message()) +
                             " That concerns the global store. The datacenter has its states, so a "
                             "repetition needs --replace."};
}

void NameRegionsLeftOut(const ClusterData& data, const OpenData& source) {
  const auto& owner = data.access.owner;
  if (!owner.global || !owner.region.empty() || source.plane() == nullptr) return;
  const auto notes = quern::internal::RegionNotes{source.plane()->control_plane(), owner.cluster,
                                                  kStoreCallTimeout}
                         .Read();
  if (!notes.ok()) return;
  std::set<std::string> regions = {""};
  for (const auto& [datacenter, region] : *notes) {
    if (regions.insert(region).second)
      std::cerr << Printable(
                       "quern: not copied: the states of a region; make a backup with --region " +
                       region)
                << "\n";
  }
}

// The options that give a region a store of its own.
struct RegionArguments {
  void AddTo(CommandLine& line) {
    line.Add("--into-region", "NAME=DATACENTER,..",
             "moves their global grains to a store of that region", &region);
    line.AddRepeated("--home", "KIND/KEY=DATACENTER",
                     "with that: an answer of the new home rule; * is any text", &homes);
    line.Add("--homes", "FILE", "has more of those, one per line", &file);
    line.Add("--home-version", "TEXT", "the home_version of the new rule", &version);
  }

  StatusOr<RegionMove> Complete() const {
    StatusOr<std::vector<Region>> regions = ParseRegions("--into-region", {region});
    if (!regions.ok()) return regions.status();
    RegionMove move{.region = regions->front(), .home_version = version};
    Status added;
    for (const std::string& home : homes) added.Update(move.patterns.Add(home));
    const StatusOr<std::string> lines = file.empty() ? "" : ReadFile(file);
    added.Update(lines.ok() ? move.patterns.AddLines(*lines) : lines.status());
    if (!added.ok()) return added;
    return move;
  }

  std::string region;
  std::vector<std::string> homes;
  std::string file;
  std::string version;
};

int RunRegionMove(CommandLine& line, ClusterArguments& cluster, const std::string& store,
                  TargetArguments& target, const RegionArguments& arguments) {
  const StatusOr<RegionMove> move = arguments.Complete();
  cluster.ChooseGlobal();
  const Status valid = move.ok() ? cluster.Complete() : move.status();
  const StatusOr<ClusterData> from = valid.ok() ? cluster.DataIn(store) : valid;
  const StatusOr<ClusterData> to =
      from.ok() ? cluster.RegionData(move->region.name, target.store) : from;
  auto own = to.ok() ? cluster.DatacentersIn(target.datacenters) : to.status();
  if (!own.ok()) return line.Refuse(std::string(own.status().message()));
  target.options.datacenters = *std::move(own);
  const StatusOr<std::string> moved = MoveIntoRegion(*from, *to, *move, target.options);
  if (!moved.ok()) return FailTransfer(moved.status());
  std::cout << Printable(*moved) << "\n";
  return kExitOk;
}

}  // namespace

int RunBackup(std::vector<std::string> arguments) {
  std::string path;
  std::string store;
  bool allows_inconsistent = false;
  ClusterArguments cluster;
  CommandLine line("backup", kBackupHelp);
  line.Add("FILE", &path);
  line.Add("--from", "STORE", kStoreHelp, &store);
  line.Add("--allow-inconsistent",
           "on NATS, accepts states and jobs of different moments; for a new FILE, also a store "
           "that has "
           "lost state",
           &allows_inconsistent);
  cluster.AddTo(line);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  Status valid = CheckFileName(path);
  if (valid.ok()) valid = cluster.Complete();
  StatusOr<ClusterData> from = valid.ok() ? cluster.DataIn(store) : valid;
  valid = from.ok() ? cluster.CheckCredentialsAreUsed({*from}) : from.status();
  if (!valid.ok()) return line.Refuse(std::string(valid.message()));
  if (from->states_only) from->plane.reset();
  from->allows_loss = allows_inconsistent && access(path.c_str(), F_OK) != 0;

  StatusOr<BackupFile> file = BackupFile::Create(path);
  if (!file.ok()) return FailTransfer(Unchanged(file.status()));
  const StatusOr<OpenData> source = OpenData::Open(*from, StoreUse::kRead, StoreUse::kRead);
  if (!source.ok()) return FailTransfer(Unchanged(source.status()));
  if (const Status has = source->CheckHasStates(); !has.ok()) return FailTransfer(Unchanged(has));
  const StatusOr<BackupContents> contents =
      WriteBackup(*from, *source, !allows_inconsistent, *file);
  if (!contents.ok()) return FailTransfer(Unchanged(contents.status()));
  if (const Status published = file->Publish(); !published.ok()) return FailTransfer(published);
  ReportTransfer(
      "Wrote " + contents->ToString() + " from " + source->states().name() + " to " + path, *from,
      *contents);
  NameRegionsLeftOut(*from, *source);
  return kExitOk;
}

int RunRestore(std::vector<std::string> arguments) {
  std::string path;
  bool rename = false;
  bool serves = false;
  TargetArguments target;
  ClusterArguments cluster;
  CommandLine line("restore", kRestoreHelp);
  line.AddOptional("FILE", &path);
  target.AddTo(line);
  line.Add("--rename", "accepts the backup of another cluster or datacenter", &rename);
  line.Add("--serve", "only runs the server of a stopped node of members://", &serves);
  cluster.AddTo(line);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  Status valid = CheckFileName(path);
  if (valid.ok()) valid = cluster.Complete();
  const StatusOr<ClusterData> to = valid.ok() ? target.Complete(cluster) : valid;
  if (!to.ok()) return line.Refuse(std::string(to.status().message()));
  if (serves != path.empty())
    return line.Refuse(serves ? "--serve takes no FILE" : "FILE is required");
  if (serves) {
    const StoreAddress plane = to->plane.value_or(to->states);
    if (plane.kind != StoreAddress::Kind::kMembers) return line.Refuse("--serve is for members://");
    const Status served = ServeMember(plane, to->access, cluster.member_server());
    return served.ok() ? kExitOk : FailTransfer(served);
  }

  const StatusOr<BackupFile> file = BackupFile::Open(path);
  if (!file.ok()) return FailTransfer(Unchanged(file.status()));
  const StatusOr<BackupContents> contents = VerifyBackup(*file);
  if (!contents.ok()) return FailTransfer(Unchanged(contents.status()));
  if (const Status own = CheckOwner(path, *contents, *to, rename); !own.ok()) {
    return FailTransfer(Unchanged(own));
  }
  const BackupContents written = WrittenPart(*contents, *to);
  const StatusOr<std::string> store = RestoreBackup(*file, written, *to, target.options);
  if (!store.ok()) return FailTransfer(store.status());
  ReportTransfer("Restored " + written.ToString() + " to " + *store, *to, written);
  return kExitOk;
}

int RunMigrate(std::vector<std::string> arguments) {
  std::string store;
  TargetArguments target;
  ClusterArguments cluster;
  DropOptions drops;
  DatacenterMove move;
  RegionArguments region;
  CommandLine line("migrate", kMigrateHelp);
  line.Add("--from", "STORE", kStoreHelp, &store);
  target.AddTo(line);
  line.Add("--into-datacenter", "NAME", "makes a cluster that datacenter; --to defaults to --from",
           &move.name);
  line.AddRepeated("--local-kind", "KIND", "with that: stays out of the global store",
                   &move.local_kinds);
  region.AddTo(line);
  line.Add("--drop-marks", "drops cleared consumers; no sender elsewhere may repeat a message",
           &drops.marks);
  line.AddRepeated("--drop-subscription", "NAME", "drops the position of that name",
                   &drops.subscriptions);
  cluster.AddTo(line);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  const bool moves = !move.name.empty();
  if (!moves && !move.local_kinds.empty())
    return line.Refuse("--local-kind needs --into-datacenter");
  if (moves && !region.region.empty())
    return line.Refuse("give either --into-datacenter or --into-region");
  if (!region.region.empty()) return RunRegionMove(line, cluster, store, target, region);
  if (!region.homes.empty() || !region.file.empty() || !region.version.empty())
    return line.Refuse("--home, --homes and --home-version need --into-region");
  if (moves && target.store.empty()) target.store = store;
  const Status valid = cluster.Complete();
  StatusOr<ClusterData> from = valid.ok() ? cluster.DataIn(store) : valid;
  StatusOr<ClusterData> to = from.ok() ? target.Complete(cluster, {*from}) : from;
  if (!to.ok()) return line.Refuse(std::string(to.status().message()));
  if (moves && from->access.owner.global)
    return line.Refuse("give either --into-datacenter or --global");
  const bool has_one_place = !moves || to->states.kind == StoreAddress::Kind::kSqlite;
  if (has_one_place && from->states.text == to->states.text)
    return line.Refuse("--from and --to are the same store");

  if (!moves) KeepPartsInTheirPlane(*from, *to);
  const Status migrated = moves
                              ? MoveIntoDatacenter(cluster, *from, *to, move, target.options, drops)
                              : MigrateData(*from, *to, target.options, drops);
  return migrated.ok() ? kExitOk : FailTransfer(migrated);
}

}  // namespace quern::tools
