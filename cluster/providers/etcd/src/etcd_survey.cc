#include "etcd_survey.h"

#include <map>
#include <set>
#include <utility>

#include <absl/synchronization/notification.h>

#include "quern/remoting/asio_io.h"

namespace quern::cluster {

Status CheckOneEtcdCluster(const EtcdLink::Options& options, const std::string& address,
                           uint64_t cluster_id) {
  std::map<std::string, EtcdEndpoint> others;
  for (const EtcdEndpoint& endpoint : options.url.endpoints) others[endpoint.address] = endpoint;
  const size_t half = others.size() / 2;
  others.erase(address);
  if (others.empty()) return absl::OkStatus();
  const auto io = remoting::AsioIo::Start(
      {.name = "quern-etcd", .spin = Duration::zero(), .beyond_loopback = true});
  if (!io.ok()) return io.status();

  // The thread uses these until it has stopped.
  std::map<std::string, EtcdLink> links;
  std::set<std::string> tried;
  std::set<std::string> agreeing = {address};
  std::string differing;
  absl::Notification decided;
  const auto note = [&](const std::string& other) {
    if (decided.HasBeenNotified()) return;
    tried.insert(other);
    const uint64_t id = links.at(other).history().cluster_id();
    if (id == cluster_id) agreeing.insert(other);
    if (id != cluster_id && id != 0) differing = other;
    if (agreeing.size() > half || tried.size() == others.size()) decided.Notify();
  };
  (*io)->Run([&] {
    for (const auto& other : others) {
      EtcdLink::Options one = options;
      one.url.endpoints = {other.second};
      one.logger = &NullLogger();
      one.on_ready = one.on_all_failed = [&] { note(other.first); };
      links.try_emplace(other.first, **io, std::move(one)).first->second.Open();
    }
  });
  decided.WaitForNotification();
  (*io)->Run([&] {
    for (auto& [other, link] : links) link.Close();
  });
  (*io)->Stop();

  if (differing.empty() || agreeing.size() > half) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "cannot use etcd: " + address + " and " + differing +
      " belong to different clusters of etcd. Correct the URL; if a member was wiped, stop it, and "
      "add it again with --initial-cluster-state existing");
}

}  // namespace quern::cluster
