// `quern replicas`: raises the replicas of a cluster's streams in NATS.

#include <algorithm>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/channel/internal/jetstream_names.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/cluster/internal/replica_choice.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/support/url.h"
#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/output/text.h"
#include "tools/replicas/jetstream_api.h"

namespace quern::tools {
namespace {

using absl::StrCat;

constexpr char kReplicasHelp[] =
    R"(Raises the replicas of a cluster's streams in NATS, and waits until the servers have copied them.

Usage: quern replicas [options]

Examples
  quern replicas                         with the QUERN_ variables of a node: both control planes
  quern replicas --config quern.toml     with its file
  quern replicas --control-plane tls://nats-1 --cluster shop --credentials-file nats.credentials
  quern replicas --check                 changes nothing; exit code 1 if a replica is missing

The nodes may run meanwhile. It never lowers a number, and can be repeated after an interruption.
)";

constexpr int kCountMax = 5;  // nats-server, server/stream.go, StreamMaxReplicas
constexpr Duration kProgressPause = std::chrono::milliseconds(500);

struct ReplicasOptions {
  std::string config;
  std::string control_plane;
  std::string cluster;
  std::string datacenter;
  cluster::NatsSecurity security;
  int count = cluster::ReplicaChoice::kUsual;
  std::chrono::milliseconds timeout = std::chrono::minutes(10);
  bool check = false;
};

// The streams of one control plane.
struct Plane {
  std::string url;
  std::string place;  // CLUSTER, or CLUSTER.DATACENTER
  cluster::NatsSecurity security;
};

bool IsNats(const std::string& url) {
  const std::string scheme =
      support::Url::Split(std::string(absl::StripAsciiWhitespace(url))).scheme;
  return scheme == "nats" || scheme == "tls";
}

// Returns `files`, with those of `others` that are set in their place.
cluster::NatsSecurity Overlaid(cluster::NatsSecurity files, const cluster::NatsSecurity& others) {
  if (!others.ca_file.empty()) files.ca_file = others.ca_file;
  if (!others.credentials_file.empty()) files.credentials_file = others.credentials_file;
  if (!others.certificate_file.empty() || !others.private_key_file.empty()) {
    files.certificate_file = others.certificate_file;
    files.private_key_file = others.private_key_file;
  }
  return files;
}

// Returns the control planes on NATS that a node with these variables and this file would use. The flag
// --control-plane names a single one instead.
StatusOr<std::vector<Plane>> PlanesOf(const ReplicasOptions& options) {
  ClusterNodeOptions defaults;
  defaults.config_file = options.config;
  const StatusOr<ClusterNodeOptions> node = ClusterNode::FromEnvironment(std::move(defaults));
  if (!node.ok()) return node.status();
  const std::string cluster = options.cluster.empty() ? node->cluster : options.cluster;
  const auto place = [&](const std::string& datacenter) {
    return datacenter.empty() ? cluster : cluster + "." + datacenter;
  };
  const cluster::NatsSecurity own = {
      .ca_file = node->control_plane_ca_file,
      .certificate_file = node->control_plane_certificate_file,
      .private_key_file = node->control_plane_private_key_file,
      .credentials_file = node->control_plane_credentials_file,
      .allow_clear_text = node->insecure || node->allow_clear_text_credentials};
  const cluster::NatsSecurity global =
      Overlaid(own, {.ca_file = node->global_control_plane_ca_file,
                     .certificate_file = node->global_control_plane_certificate_file,
                     .private_key_file = node->global_control_plane_private_key_file,
                     .credentials_file = node->global_control_plane_credentials_file});
  std::vector<Plane> planes;
  if (const std::string& url = options.control_plane; !url.empty()) {
    const bool is_global = options.datacenter.empty() && !node->global_control_plane.empty();
    planes = {{absl::StrContains(url, "://") ? url : "nats://" + url, place(options.datacenter),
               is_global ? global : own}};
  } else {
    const std::string& datacenter =
        options.datacenter.empty() ? node->datacenter : options.datacenter;
    planes = {{node->control_plane, place(datacenter), own},
              {node->global_control_plane, cluster, global}};
  }
  std::erase_if(planes, [](const Plane& plane) { return !IsNats(plane.url); });
  for (Plane& plane : planes) {
    if (absl::StrContains(plane.url, '@')) plane.security.credentials_file.clear();
    plane.security = Overlaid(plane.security, options.security);
  }
  return planes;
}

// Returns the streams of a plane. Its buckets come last, because the warning of `quern check` ends with
// them.
StatusOr<std::vector<std::string>> StreamsOf(JetStreamApi& api, const Plane& plane) {
  const StatusOr<std::vector<std::string>> names = api.StreamNames();
  if (!names.ok()) return names;
  std::vector<std::string> streams;
  std::vector<std::string> others;
  for (const std::string& name : *names) {
    if (jetstream::IsStreamOf(plane.place, name)) streams.push_back(name);
    if (name.starts_with("KV_") && name.ends_with("-control")) others.push_back(name);
  }
  const std::string prefix = "KV_" + cluster::BucketOf(plane.place) + "-";
  for (const char* table : {"state", "lease", "control"}) {
    if (std::ranges::count(*names, prefix + table) > 0) streams.push_back(prefix + table);
  }
  if (!streams.empty()) return streams;
  return absl::NotFoundError(StrCat(
      "the servers have no stream of \"", plane.place, "\": check --cluster and --datacenter",
      others.empty() ? "" : "; they have ", absl::StrJoin(others, ", ")));
}

bool IsComplete(const StreamCopies& copies, const ReplicasOptions& options) {
  return copies.replicas >= options.count && copies.lack.empty();
}

void Report(const std::string& stream, const StreamCopies& copies) {
  std::cout << Printable(StrCat("  ", stream, ": ", CountText(copies.replicas, "replica"), " of ",
                                BytesText(static_cast<double>(copies.bytes)),
                                copies.lack.empty() ? "" : ", but ", copies.lack))
            << std::endl;
}

// Raises one stream, and prints each change of its state until all replicas are complete.
Status Raise(JetStreamApi& api, const std::string& stream, const ReplicasOptions& options) {
  StatusOr<StreamCopies> copies = api.Describe(stream);
  if (!copies.ok()) return copies.status();
  Report(stream, *copies);
  if (copies->replicas < options.count) {
    if (!copies->clustered) {
      return absl::FailedPreconditionError(
          "its server is not part of a NATS cluster: docs/operate/nats.md says how to move to one");
    }
    if (Status set = api.SetReplicas(stream, *copies, options.count); !set.ok()) return set;
  }
  const Time deadline = TimeAfter(SystemClock().Now(), options.timeout);
  // A new replica may look complete just before it begins to copy, so it has to look so twice.
  for (int looks = IsComplete(*copies, options) ? 2 : 0; looks < 2;) {
    if (SystemClock().Now() >= deadline) {
      return absl::DeadlineExceededError(
          "its replicas are not complete yet: the servers continue, so repeat this command");
    }
    cluster::WakeEvent().Wait(kProgressPause);
    const StreamCopies before = *copies;
    copies = api.Describe(stream);
    if (!copies.ok()) return copies.status();
    if (copies->replicas != before.replicas || copies->lack != before.lack) Report(stream, *copies);
    looks = IsComplete(*copies, options) ? looks + 1 : 0;
  }
  return absl::OkStatus();
}

// Returns the number of streams that lack a complete replica at the end.
StatusOr<int> Handle(const Plane& plane, const ReplicasOptions& options) {
  StatusOr<JetStreamApi> api = JetStreamApi::Create(plane.url, plane.security);
  if (!api.ok()) return api.status();
  const StatusOr<std::vector<std::string>> streams = StreamsOf(*api, plane);
  if (!streams.ok()) return streams.status();
  if (!options.check && !cluster::NatsServers::Survey(plane.url).CanReplicate()) {
    return absl::FailedPreconditionError(
        "replicas lose writes before nats-server 2.9.21: upgrade every server first");
  }
  std::cout << Printable(StrCat(plane.place, " has ",
                                CountText(static_cast<double>(streams->size()), "stream"), " at ",
                                support::RemoveSecrets(plane.url)))
            << std::endl;
  int lacking = 0;
  for (const std::string& stream : *streams) {
    Status status;
    if (!options.check) {
      status = Raise(*api, stream, options);
    } else if (const StatusOr<StreamCopies> copies = api->Describe(stream); copies.ok()) {
      Report(stream, *copies);
      lacking += IsComplete(*copies, options) ? 0 : 1;
    } else {
      status = copies.status();
    }
    if (!status.ok()) return Status(status.code(), StrCat(stream, ": ", status.message()));
  }
  return lacking;
}

}  // namespace

int RunReplicas(std::vector<std::string> arguments) {
  ReplicasOptions options;
  CommandLine line("replicas", kReplicasHelp);
  line.AddNumber("--count", "replicas per stream", 2, kCountMax, &options.count);
  line.Add("--check", "shows the replicas, and changes nothing", &options.check);
  line.AddDuration("--timeout", "how long the copies of one stream may take",
                   std::chrono::hours(24), &options.timeout);
  line.BeginGroup("The control plane");
  line.Add("--config", "FILE", "the configuration file of a node", &options.config);
  line.Add("--control-plane", "URL", "the servers of one control plane", &options.control_plane);
  line.Add("--cluster", "NAME", "the name of the cluster", &options.cluster);
  line.Add("--datacenter", "NAME", "for the control plane of a datacenter", &options.datacenter);
  line.Add("--ca-file", "FILE", "authorities of the servers", &options.security.ca_file);
  line.Add("--credentials-file", "FILE", "USER:PASSWORD, a token or a .creds file",
           &options.security.credentials_file);
  line.Add("--certificate-file", "FILE", "a certificate, if the servers ask for one",
           &options.security.certificate_file);
  line.Add("--private-key-file", "FILE", "its private key", &options.security.private_key_file);
  line.RefuseEmptyValues();
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;

  const StatusOr<std::vector<Plane>> planes = PlanesOf(options);
  if (!planes.ok()) return Fail(planes.status());
  if (planes->empty()) {
    return line.Refuse(
        "no control plane on NATS is named: give --control-plane nats://HOST and --cluster NAME. "
        "members:// always has three replicas, and etcd one per member");
  }
  int lacking = 0;
  for (const Plane& plane : *planes) {
    const StatusOr<int> result = Handle(plane, options);
    if (!result.ok()) {
      const int code = Fail(result.status());
      if (absl::IsUnavailable(result.status())) return kExitUnanswered;
      return absl::IsNotFound(result.status()) ? kExitNotFound : code;
    }
    lacking += *result;
  }
  if (lacking == 0) {
    std::cout << "Each stream has at least " << options.count << " complete replicas.\n";
  } else {
    std::cout << "Replicas are missing in " << CountText(lacking, "stream") << ".\n";
  }
  return lacking == 0 ? kExitOk : kExitFailure;
}

}  // namespace quern::tools
