#include "quern/remoting/internal/host_lookup.h"

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "asio/name_lookups.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/support/ip_address.h"
#include "quern/support/url.h"

namespace quern::remoting {
namespace {

constexpr Duration kPatience = std::chrono::seconds(1);

}  // namespace

struct HostLookup::Host {
  std::future<NameLookups::Found> running;  // not valid between lookups
  NameLookups::Found last = absl::UnavailableError("no name server has answered yet");
};

HostLookup::HostLookup() : HostLookup(LookUpHost, kPatience) {}

HostLookup::HostLookup(Function look_up, Duration patience)
    : look_up_(std::move(look_up)), patience_(patience) {}

StatusOr<std::vector<std::string>> HostLookup::Find(const std::string& server) {
  const std::string name = support::Url::Split(server).WrittenHost();
  if (support::LooksLikeIpAddress(name)) return std::vector{server};
  std::shared_ptr<Host>& host = hosts_[name];
  if (host == nullptr) host = std::make_shared<Host>();
  if (!host->running.valid()) {
    const auto result = std::make_shared<std::promise<NameLookups::Found>>();
    std::future<NameLookups::Found> running = result->get_future();
    std::thread thread;
    Status started = quern::internal::StartThread(
        "the lookup of a name", thread,
        [result, name, look_up = look_up_] { result->set_value(look_up(name)); });
    if (!started.ok()) return started;
    thread.detach();
    host->running = std::move(running);
  }
  if (host->running.wait_for(patience_) == std::future_status::ready) {
    host->last = host->running.get();
  }
  if (!host->last.ok()) {
    return absl::UnavailableError("cannot look up the name of its host: " +
                                  std::string(host->last.status().message()));
  }
  std::vector<std::string> servers;
  for (const SocketAddress& address : *host->last) {
    const std::string text = address.ToString();
    servers.push_back(support::Url::Split(text).WrittenHost() + server.substr(name.size()));
  }
  return servers;
}

}  // namespace quern::remoting
