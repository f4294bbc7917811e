// The servers that several datacenters share: the global control plane with its database, or the store of a region.
//
// They stand at a witness site with the store's name. With Plan::replicated, NATS has two further servers at
// datacenters, as with `quern deploy`. All links to and between the servers lead through the relay. For one thread.

#ifndef QUERN_TOOLS_DEV_SHARED_STORE_H_
#define QUERN_TOOLS_DEV_SHARED_STORE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/nats_server.h"
#include "tools/dev/database.h"
#include "tools/dev/plan.h"
#include "tools/dev/port.h"
#include "tools/dev/relay.h"

namespace quern::tools::dev {

class SharedStore {
 public:
  using AddRoute = std::function<StatusOr<std::string>(Relay::Route)>;  // as Relay::Add()

  // `plan` must outlive it. `users` are its datacenters.
  SharedStore(const Plan& plan, std::string name, std::vector<std::string> users,
              AddRoute add_route)
      : plan_(plan),
        name_(std::move(name)),
        users_(std::move(users)),
        add_route_(std::move(add_route)) {}

  // Start its servers with their files in `folder`, and fail as NatsServer::Start(), or add the routes to
  // a database. Block the thread.
  Status StartNats(const std::string& folder);
  Status Use(const Database& database);

  // Return the URL for a datacenter, or for "" the one without a relay. Empty without such a server.
  std::string NatsUrl(const std::string& from) const { return Find(nats_urls_, from); }
  std::string DatabaseUrl(const std::string& from) const { return Find(database_urls_, from); }

  // Returns the names of the servers at datacenters, with commas between them.
  const std::string& leaders() const { return leaders_; }

 private:
  using Urls = std::map<std::string, std::string>;

  static std::string Find(const Urls& urls, const std::string& from);
  std::vector<std::string> ServerSites() const;
  Status StartReplicas(const std::string& folder, const std::vector<std::string>& sites,
                       const std::string& token);
  StatusOr<std::string> RouteOfClient(const std::string& from, const std::string& site,
                                      const std::string& target) const;

  const Plan& plan_;
  const std::string name_;
  const std::vector<std::string> users_;
  const AddRoute add_route_;
  std::vector<Port> ports_;
  std::vector<std::unique_ptr<cluster::NatsServer>> servers_;
  Urls nats_urls_;
  Urls database_urls_;
  std::string leaders_;
};

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_SHARED_STORE_H_
