#include "tools/help/live_names.h"

#include <absl/strings/match.h>

#include "quern/admin/v1/admin.pb.h"
#include "tools/client/admin_client.h"
#include "tools/client/limits.h"

namespace quern::tools {
namespace {

namespace v1 = admin::v1;
using Names = std::vector<std::string>;

constexpr uint32_t kNamesMax = 200;  // one page

// Returns the response, which is empty after an error.
template <typename Response, typename Request>
Response Read(const NameQuery& query, const std::string& method, Request request = {}) {
  if constexpr (requires { request.set_limit(kNamesMax); }) request.set_limit(kNamesMax);
  request.set_node(query.node);
  Response response;
  const StatusOr<Endpoint> endpoint = query.choice.Choose();
  if (!endpoint.ok()) return response;
  return AdminClient(*endpoint).Call(method, request, &response, kCompletionTimeout).ok()
             ? response
             : Response();
}

// One node knows them all, so a lost datacenter does not delay the answer.
Names Datacenters(NameQuery query) {
  query.node.clear();
  const auto response = Read<v1::DatacentersResponse, v1::DatacentersRequest>(query, "Datacenters");
  Names names;
  for (const v1::Datacenter& datacenter : response.datacenters())
    names.push_back(datacenter.name());
  return names;
}

Names Members(NameQuery query) {
  query.node.clear();
  const auto overview = Read<v1::OverviewResponse, v1::OverviewRequest>(query, "Overview");
  Names names;
  for (const v1::Node& node : overview.nodes()) names.push_back(node.name());
  for (const v1::Unanswered& missing : overview.unanswered()) names.push_back(missing.node());
  return names;
}

Names Kinds(const NameQuery& query, const std::string& suffix) {
  const auto response = Read<v1::KindsResponse, v1::KindsRequest>(query, "Kinds");
  Names names;
  for (const v1::Kind& kind : response.kinds()) {
    const bool is_hidden = query.prefix.empty() && kind.kind().starts_with("quern.");
    if (kind.of_grains() && !is_hidden) names.push_back(kind.kind() + suffix);
  }
  return names;
}

Names Grains(const NameQuery& query) {
  const size_t slash = query.prefix.find('/');
  v1::GrainsRequest request;
  request.set_kind(query.prefix.substr(0, slash));
  request.set_key_prefix(query.prefix.substr(slash + 1));
  const auto response = Read<v1::GrainsResponse>(query, "Grains", request);
  Names names;
  for (const v1::Grain& grain : response.grains())
    names.push_back(grain.kind() + "/" + grain.key());
  // This keeps the shell from inserting a beginning that only the first page has in common.
  if (!response.next().empty()) names.push_back(query.prefix);
  return names;
}

Names Paths(const NameQuery& query) {
  v1::ActorsRequest request;
  request.set_under(query.prefix.substr(0, query.prefix.rfind('/')));
  request.set_children_only(true);
  const auto response = Read<v1::ActorsResponse>(query, "Actors", request);
  Names names;
  for (const v1::Actor& actor : response.actors()) {
    names.push_back(actor.path());
    if (actor.children() > 0) names.push_back(actor.path() + "/");
  }
  if (!response.next().empty()) names.push_back(query.prefix);
  return names;
}

Names Messages(const NameQuery& query) {
  v1::DescribeRequest request;
  request.set_target(query.target);
  const auto response = Read<v1::DescribeResponse>(query, "Describe", request);
  Names names;
  for (const v1::MessageType& type : response.messages()) {
    if (query.command != "describe" && type.has_reply() == (query.command == "tell")) continue;
    const bool fits_whole = type.name().starts_with(query.prefix);
    names.push_back(fits_whole ? type.name() : type.name().substr(type.name().rfind('.') + 1));
  }
  return names;
}

Names Reasons(const NameQuery& query) {
  const auto response = Read<v1::DeadLettersResponse, v1::DeadLettersRequest>(query, "DeadLetters");
  Names names;
  for (const v1::DeadLetterGroup& group : response.groups()) names.push_back(group.reason());
  return names;
}

Names Clusters() {
  Names names;
  for (const LocalNode& node : ListLocalNodes()) {
    if (node.IsUsable()) names.push_back(node.cluster);
  }
  return names;
}

}  // namespace

Names LiveNames(const std::string& placeholder, const NameQuery& query) {
  const bool is_path = query.prefix.starts_with('/');
  const bool has_key = !is_path && absl::StrContains(query.prefix, "/");
  if (placeholder == "CLUSTER") return Clusters();
  if (placeholder == "NODE") return Members(query);
  if (placeholder == "DATACENTER") return Datacenters(query);
  if (placeholder == "KIND") return has_key ? Grains(query) : Kinds(query, "");
  if (placeholder == "KIND/KEY") return has_key ? Grains(query) : Kinds(query, "/");
  if (placeholder == "PATH") return Paths(query);
  if (placeholder == "MESSAGE") return Messages(query);
  if (placeholder == "REASON") return Reasons(query);
  if (placeholder != "TARGET") return {};
  if (is_path) return Paths(query);
  return has_key ? Grains(query) : Kinds(query, query.command == "describe" ? "" : "/");
}

}  // namespace quern::tools
