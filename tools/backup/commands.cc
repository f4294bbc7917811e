// `quern backup`, `quern restore` and `quern migrate`.

#include "tools/commands.h"

#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster_node.h"
#include "tools/backup/transfer.h"
#include "tools/command_line.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kBackupHelp[] =
    R"(Writes the states, homes and jobs of a cluster to a file.

Usage: quern backup FILE [options]

Examples
  quern backup shop.backup                with the QUERN_ variables of a node
  quern backup shop.backup --cluster shop --from /var/lib/shop
  quern backup west.backup --cluster shop --datacenter west --from etcd://etcd-1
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

Stop the nodes first. The file may also be one of ExportStates(). After a failure, repeat the command.
)";

constexpr char kMigrateHelp[] =
    R"(Copies the states, homes and jobs of a stopped cluster to another store.

Usage: quern migrate [options]

Examples
  quern migrate --cluster shop --from nats://nats-1 --to postgres://db/shop
  quern migrate --cluster shop --from /var/lib/shop --to etcd://etcd-1
  quern migrate --cluster shop --global --from tls://old --to tls://new

The source keeps its data. The copy passes through a temporary file in TMPDIR or /var/tmp.
)";

constexpr char kStoreHelp[] =
    "postgres://.., nats://.., etcd://.., local:FOLDER, a SQLite file or its folder; default: the "
    "node's store";

// The options that name a cluster and reach its stores. A node's variables and file are their defaults.
class ClusterArguments {
 public:
  void AddTo(CommandLine& line) {
    line.Add("--states-only", "leaves homes and jobs out", &states_only_);
    line.BeginGroup("The cluster");
    line.Add("--cluster", "NAME", "the name of the cluster", &access_.owner.cluster);
    line.Add("--datacenter", "NAME", "for the store of a datacenter", &access_.owner.datacenter);
    line.Add("--global", "for the store that the datacenters share", &access_.owner.global);
    line.Add("--config", "FILE", "the configuration file of a node", &node_.config_file);
    line.Add("--control-plane", "URL", "has the members, homes and jobs beside PostgreSQL",
             &plane_);
    line.Add("--ca-file", "FILE", "authorities of NATS or etcd", &access_.ca_file);
    line.Add("--credentials-file", "FILE", "USER:PASSWORD, a token or a .creds file",
             &access_.credentials_file);
    line.Add("--certificate-file", "FILE", "a certificate, if the servers ask for one",
             &access_.certificate_file);
    line.Add("--private-key-file", "FILE", "its private key", &access_.private_key_file);
    line.RefuseEmptyValues();
  }

  // Applies the defaults, after the command line was parsed.
  Status Complete() {
    StatusOr<ClusterNodeOptions> node = ClusterNode::FromEnvironment(node_);
    if (!node.ok()) return node.status();
    node_ = *std::move(node);
    StoreOwner& owner = access_.owner;
    if (owner.global && !owner.datacenter.empty()) {
      return absl::InvalidArgumentError("give either --datacenter or --global");
    }
    if (owner.cluster.empty()) owner.cluster = node_.cluster;
    if (owner.cluster.empty()) return absl::InvalidArgumentError("give --cluster NAME");
    if (owner.datacenter.empty() && !owner.global) owner.datacenter = node_.datacenter;
    access_.lease = node_.lease;
    access_.replicas = node_.replicas;
    access_.logger = logger_.get();
    own_access_ = access_;
    Default(own_access_, node_.control_plane_ca_file, node_.control_plane_credentials_file,
            node_.control_plane_certificate_file, node_.control_plane_private_key_file);
    if (owner.global) {
      Default(
          access_, node_.global_control_plane_ca_file, node_.global_control_plane_credentials_file,
          node_.global_control_plane_certificate_file, node_.global_control_plane_private_key_file);
      const int replicas = node_.global_control_plane_replicas;
      if (replicas != 0) access_.replicas = replicas;
    }
    Default(access_, own_access_.ca_file, own_access_.credentials_file,
            own_access_.certificate_file, own_access_.private_key_file);
    return absl::OkStatus();
  }

  // Returns the data in `store`, or in the node's store if that is empty.
  StatusOr<ClusterData> DataIn(std::string store) const {
    const bool global = access_.owner.global;
    const std::string& own_plane = global ? node_.global_control_plane : node_.control_plane;
    const std::string& plane = plane_.empty() ? own_plane : plane_;
    if (store.empty()) store = global ? node_.global_state_store : node_.state_store;
    if (store.empty()) store = plane.empty() ? "embedded" : plane;
    const StatusOr<StoreAddress> states = Parse(store);
    if (!states.ok()) return states.status();
    ClusterData data{.access = access_, .states = *states, .states_only = states_only_};
    if (states->kind != StoreAddress::Kind::kPostgres) return data;
    const StatusOr<StoreAddress> beside = Parse(plane.empty() ? "embedded" : plane);
    if (beside.ok() && beside->is_control_plane()) {
      data.plane = *beside;
    } else if (!plane_.empty() && plane_ != "embedded") {
      return absl::InvalidArgumentError("--control-plane takes nats://.., etcd://.. or local");
    }
    return data;
  }

  // Returns the data of each NAME=STORE.
  StatusOr<std::vector<ClusterData>> DatacentersIn(const std::vector<std::string>& stores) const {
    std::vector<ClusterData> datacenters;
    for (const std::string& pair : stores) {
      const size_t equals = pair.find_first_of("=:@");
      if (!access_.owner.global || equals == 0 || equals == pair.npos || pair[equals] != '=') {
        return absl::InvalidArgumentError(
            "--datacenter-store takes NAME=STORE, and needs --global");
      }
      const StatusOr<StoreAddress> states = Parse(pair.substr(equals + 1));
      if (!states.ok()) return states.status();
      datacenters.push_back({.access = own_access_, .states = *states});
      datacenters.back().access.owner = {access_.owner.cluster, pair.substr(0, equals)};
    }
    return datacenters;
  }

 private:
  static void Default(StoreAccess& access, const std::string& ca, const std::string& credentials,
                      const std::string& certificate, const std::string& private_key) {
    if (access.ca_file.empty()) access.ca_file = ca;
    if (access.credentials_file.empty()) access.credentials_file = credentials;
    if (!access.certificate_file.empty() || !access.private_key_file.empty()) return;
    access.certificate_file = certificate;
    access.private_key_file = private_key;
  }

  StatusOr<StoreAddress> Parse(const std::string& store) const {
    return StoreAddress::Parse(store, access_.owner.cluster, node_.data);
  }

  const std::unique_ptr<Logger> logger_ =
      StderrLogger("quern", LogLevel::kWarn, LogFormat::kText, SystemClock());
  ClusterNodeOptions node_;
  StoreAccess access_;
  StoreAccess own_access_;  // with the files for a datacenter's own control plane
  std::string plane_;
  bool states_only_ = false;
};

// The options of the commands that write to a store.
struct TargetArguments {
  void AddTo(CommandLine& line) {
    line.Add("--to", "STORE", kStoreHelp, &store);
    line.Add("--replace", "deletes the states and jobs that the target has", &options.replace);
    line.AddRepeated("--datacenter-store", "NAME=STORE",
                     "with --global: clears the working copies of mirrored grains there",
                     &datacenters);
  }

  StatusOr<ClusterData> Complete(const ClusterArguments& cluster) {
    StatusOr<std::vector<ClusterData>> own = cluster.DatacentersIn(datacenters);
    if (!own.ok()) return own.status();
    options.datacenters = *std::move(own);
    return cluster.DataIn(store);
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
  if (contents.states == 0 && contents.homes != 0) {
    std::cerr << "quern: warning: it has homes, but no states; if those are in PostgreSQL, set "
                 "global_state_store as the nodes do, and make the backup again\n";
  }
  if (contents.one_moment) return;
  std::cerr << "quern: warning: grains saved during the backup, so its states are not those of one "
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
  if (contents.jobs == 0 || to.states_only) return absl::OkStatus();
  return absl::FailedPreconditionError(problem +
                                       ", and jobs cannot change their cluster: add --states-only");
}

// Returns what a restore writes of a file.
BackupContents WrittenPart(BackupContents contents, const ClusterData& to) {
  if (to.states_only) contents.homes = contents.jobs = 0;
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

// The file lets the target be checked against all of the data before it changes.
Status MigrateData(const ClusterData& from, const ClusterData& to, const RestoreOptions& options) {
  StatusOr<BackupFile> file = BackupFile::CreateTemporary();
  if (!file.ok()) return Unchanged(file.status());
  const StatusOr<OpenData> source = OpenData::Open(
      from, StoreUse::kExisting, from.states_only ? std::nullopt : std::optional(StoreUse::kRead));
  if (!source.ok()) return Unchanged(source.status());
  if (Status unused = source->CheckUnused(); !unused.ok()) return Unchanged(unused);
  const StatusOr<BackupContents> contents = WriteBackup(from, *source, /*must_agree=*/true, *file);
  if (!contents.ok()) return Unchanged(contents.status());
  // The source is another store than the one that was meant, or the cluster has already left it.
  if (contents->states + contents->jobs == 0 && options.replace) {
    return Unchanged(absl::FailedPreconditionError(source->states().name() +
                                                   " has no states that could replace others"));
  }
  const StatusOr<std::string> target = RestoreBackup(*file, *contents, to, options);
  if (!target.ok()) return target.status();
  ReportTransfer(
      "Copied " + contents->ToString() + " from " + source->states().name() + " to " + *target, to,
      *contents);
  return absl::OkStatus();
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
  line.Add("--allow-inconsistent", "on NATS, accepts states of different moments",
           &allows_inconsistent);
  cluster.AddTo(line);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  Status valid = CheckFileName(path);
  if (valid.ok()) valid = cluster.Complete();
  StatusOr<ClusterData> from = valid.ok() ? cluster.DataIn(store) : valid;
  if (!from.ok()) return line.Refuse(std::string(from.status().message()));
  if (from->states_only) from->plane.reset();

  StatusOr<BackupFile> file = BackupFile::Create(path);
  if (!file.ok()) return FailTransfer(Unchanged(file.status()));
  const StatusOr<OpenData> source = OpenData::Open(*from, StoreUse::kRead, StoreUse::kRead);
  if (!source.ok()) return FailTransfer(Unchanged(source.status()));
  const StatusOr<BackupContents> contents =
      WriteBackup(*from, *source, !allows_inconsistent, *file);
  if (!contents.ok()) return FailTransfer(Unchanged(contents.status()));
  if (const Status published = file->Publish(); !published.ok()) return FailTransfer(published);
  ReportTransfer(
      "Wrote " + contents->ToString() + " from " + source->states().name() + " to " + path, *from,
      *contents);
  return kExitOk;
}

int RunRestore(std::vector<std::string> arguments) {
  std::string path;
  bool rename = false;
  TargetArguments target;
  ClusterArguments cluster;
  CommandLine line("restore", kRestoreHelp);
  line.Add("FILE", &path);
  target.AddTo(line);
  line.Add("--rename", "accepts the backup of another cluster or datacenter", &rename);
  cluster.AddTo(line);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  Status valid = CheckFileName(path);
  if (valid.ok()) valid = cluster.Complete();
  const StatusOr<ClusterData> to = valid.ok() ? target.Complete(cluster) : valid;
  if (!to.ok()) return line.Refuse(std::string(to.status().message()));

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
  CommandLine line("migrate", kMigrateHelp);
  line.Add("--from", "STORE", kStoreHelp, &store);
  target.AddTo(line);
  cluster.AddTo(line);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  const Status valid = cluster.Complete();
  StatusOr<ClusterData> from = valid.ok() ? cluster.DataIn(store) : valid;
  StatusOr<ClusterData> to = from.ok() ? target.Complete(cluster) : from;
  if (!to.ok()) return line.Refuse(std::string(to.status().message()));
  if (from->states.text == to->states.text)
    return line.Refuse("--from and --to are the same store");

  KeepPartsInTheirPlane(*from, *to);
  const Status migrated = MigrateData(*from, *to, target.options);
  return migrated.ok() ? kExitOk : FailTransfer(migrated);
}

}  // namespace quern::tools
