#include "operation/admin_host.h"

#include <algorithm>
#include <utility>

#include "options/address_option.h"
#include "options/environment.h"
#include "options/option_errors.h"

namespace quern::internal {

StatusOr<std::unique_ptr<admin::Server>> AdminHost::StartServer(
    System& system, std::vector<admin::Setting> settings) {
  admin::Options options = options_.admin;
  // CheckEachValue() has accepted the address.
  if (!options.listen.empty()) options.listen = *CompleteAddress("", options.listen);
  auto server = admin::Server::Start(
      system, wire_.streams(), *this,
      {.cluster = options_.cluster,
       .datacenter = options_.datacenter,
       .node = options_.node,
       .roles = options_.roles,
       .labels = options_.labels,
       .expected_members = static_cast<size_t>(std::max(options_.expected_members, 0)),
       .settings = std::move(settings),
       .app_version = options_.app_version},
      options);
  const std::string option = LeadingOption(server.status());
  if (!option.starts_with("admin.")) return server;
  return WithLeadingOption(server.status(), OptionName(option));
}

}  // namespace quern::internal
