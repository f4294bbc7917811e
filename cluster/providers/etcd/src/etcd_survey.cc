#include "etcd_survey.h"

#include <map>
#include <set>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <absl/synchronization/notification.h>

#include "quern/remoting/asio_io.h"

namespace quern::cluster {
namespace {

using EtcdEndpoints = std::map<std::string, EtcdEndpoint>;  // by their addresses

EtcdEndpoints EndpointsOf(const EtcdUrl& url) {
  EtcdEndpoints all;
  for (const EtcdEndpoint& endpoint : url.endpoints) all[endpoint.address] = endpoint;
  return all;
}

// Opens a link to each endpoint, and calls `visit` on one thread whenever a link is ready or has failed. Returns after
// `decided`, when no callback runs any more.
Status SurveyEtcd(const EtcdLink::Options& options, const EtcdEndpoints& endpoints,
                  absl::Notification& decided, const std::function<void(EtcdLink&)>& visit) {
  const auto io = remoting::AsioIo::Start(
      {.name = "quern-etcd", .spin = Duration::zero(), .beyond_loopback = true});
  if (!io.ok()) return io.status();
  std::map<std::string, EtcdLink> links;
  (*io)->Run([&] {
    for (const auto& endpoint : endpoints) {
      EtcdLink::Options one = options;
      one.url.endpoints = {endpoint.second};
      one.logger = &NullLogger();
      one.on_ready = one.on_all_failed = [&] {
        if (!decided.HasBeenNotified()) visit(links.at(endpoint.first));
      };
      links.try_emplace(endpoint.first, **io, std::move(one)).first->second.Open();
    }
  });
  decided.WaitForNotification();
  (*io)->Run([&] {
    for (auto& [address, link] : links) link.Close();
  });
  (*io)->Stop();
  return absl::OkStatus();
}

// See etcd's CHANGELOG-3.4.md and CHANGELOG-3.5.md.
bool EtcdMayLoseWrites(const std::string& version) {
  std::vector<int> numbers;
  for (const absl::string_view part : absl::StrSplit(version, absl::ByAnyChar(".-+"))) {
    if (!absl::SimpleAtoi(part, &numbers.emplace_back())) numbers.back() = 0;
  }
  using Version = std::vector<int>;
  return numbers < Version{3, 4, 21} || (numbers >= Version{3, 5} && numbers < Version{3, 5, 5});
}

}  // namespace

// Only releases since 3.5.28 and 3.6 deny the status to a user without the role root (etcd, issue 21663).
Status CheckEtcdVersions(const EtcdLink::Options& options) {
  const EtcdEndpoints endpoints = EndpointsOf(options.url);
  std::set<std::string> tried;
  bool has_answer = false;
  std::string old;
  absl::Notification decided;
  const auto note = [&](const std::string& address) {
    tried.insert(address);
    if (tried.size() == endpoints.size() && !decided.HasBeenNotified()) decided.Notify();
  };
  Status surveyed = SurveyEtcd(options, endpoints, decided, [&](EtcdLink& link) {
    if (!link.ready()) return note(link.address());
    link.Call("/etcdserverpb.Maintenance/Status", "",
              [&, address = link.address()](const GrpcEnd& end, const std::string& response) {
                etcd::v1::StatusResponse status;
                const bool has_version = end.status.ok() && status.ParseFromString(response);
                has_answer |= has_version || ErrorOf(end) == EtcdError::kForbidden;
                if (has_version && EtcdMayLoseWrites(status.version()))
                  old = "etcd " + status.version() + " at " + address;
                note(address);
              });
  });
  if (!surveyed.ok()) return surveyed;
  if (!has_answer) {
    return absl::UnavailableError(
        "cannot use etcd: no endpoint has told its version: start this node again, or accept any "
        "version with QUERN_ALLOW_UNSYNCED_DATABASE=yes");
  }
  if (old.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(old +
                                       " can lose acknowledged writes in a crash: run 3.4.21, "
                                       "3.5.5 or a later release of each, or accept "
                                       "that with QUERN_ALLOW_UNSYNCED_DATABASE=yes");
}

Status CheckOneEtcdCluster(const EtcdLink::Options& options, const std::string& address,
                           uint64_t cluster_id) {
  EtcdEndpoints others = EndpointsOf(options.url);
  const size_t half = others.size() / 2;
  others.erase(address);
  if (others.empty()) return absl::OkStatus();
  std::set<std::string> tried;
  std::set<std::string> agreeing = {address};
  std::string differing;
  absl::Notification decided;
  Status surveyed = SurveyEtcd(options, others, decided, [&](EtcdLink& link) {
    tried.insert(link.address());
    const uint64_t id = link.history().cluster_id();
    if (id == cluster_id) agreeing.insert(link.address());
    if (id != cluster_id && id != 0) differing = link.address();
    if (agreeing.size() > half || tried.size() == others.size()) decided.Notify();
  });
  if (!surveyed.ok()) return surveyed;
  if (differing.empty() || agreeing.size() > half) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "cannot use etcd: " + address + " and " + differing +
      " belong to different clusters of etcd. Correct the URL; if a member was wiped, stop it, and "
      "add it again with --initial-cluster-state existing");
}

}  // namespace quern::cluster
