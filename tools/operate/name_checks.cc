#include "tools/operate/name_checks.h"

#include <algorithm>

#include "quern/runtime/internal/named_kind.h"

namespace quern::tools {
namespace {

Status CheckKind(Session& session, const std::string& kind) {
  const std::optional<std::vector<std::string>> kinds = HostedKinds(session);
  if (!kinds || std::ranges::count(*kinds, kind) > 0) return absl::OkStatus();
  if (std::ranges::count(*kinds, std::string(internal::kNamedKindPrefix) + kind) > 0) {
    return absl::OkStatus();
  }
  return absl::NotFoundError("the kind \"" + kind + "\" is not hosted." + DidYouMean(kind, *kinds) +
                             "  See: quern kinds");
}

Status CheckPath(Session& session, const std::string& path) {
  v1::ActorsRequest request;
  request.set_path(path);
  v1::ActorsResponse response;
  const bool is_missing = session.Call("Actors", request, &response).ok() &&
                          response.unanswered().empty() && response.actors().empty();
  if (!is_missing) return absl::OkStatus();
  return absl::NotFoundError("there is no actor at " + path + ".  See: quern actors");
}

}  // namespace

std::optional<std::vector<std::string>> HostedKinds(Session& session) {
  v1::KindsRequest request;
  request.set_limit(Session::kPageRowsMax);
  v1::KindsResponse response;
  if (!session.Call("Kinds", request, &response).ok() || !response.unanswered().empty() ||
      !response.next().empty()) {
    return std::nullopt;
  }
  std::vector<std::string> kinds;
  for (const v1::Kind& hosted : response.kinds()) kinds.push_back(hosted.kind());
  return kinds;
}

Status CheckTarget(Session& session, const std::string& target) {
  if (target.empty() || target == "/") return absl::OkStatus();
  return target.starts_with('/') ? CheckPath(session, target)
                                 : CheckKind(session, target.substr(0, target.find('/')));
}

}  // namespace quern::tools
