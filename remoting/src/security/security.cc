#include "quern/remoting/security.h"

#include <algorithm>
#include <array>
#include <utility>

#include <absl/strings/str_split.h>

#include "quern/remoting/internal/client_rule_check.h"
#include "quern/support/url.h"

namespace quern::remoting {
namespace {

constexpr std::string_view kScheme = "quern://";
constexpr std::array<std::string_view, 8> kOperations = {"*",     "tell", "ask",   "find",
                                                         "spawn", "stop", "watch", "stream"};

bool Decode(std::string_view text, std::string* out) {
  *out = support::PercentDecoded(text);
  return support::HasValidEscapes(text) &&
         std::ranges::all_of(text, [](char c) { return c == '%' || support::IsUnreserved(c); });
}

Status Missing(std::string_view option, std::string_view why) {
  return absl::InvalidArgumentError(std::string(option) + " is missing: " + std::string(why));
}

bool ConcernsAllKinds(std::string_view operation) {
  return operation == "find" || operation == "stop" || operation == "watch";
}

}  // namespace

std::string PeerIdentity::ToUri() const {
  using support::PercentEncoded;
  return std::string(kScheme) + PercentEncoded(cluster) + "/" + PercentEncoded(role) +
         (name.empty() ? "" : "/") + PercentEncoded(name);
}

StatusOr<PeerIdentity> PeerIdentity::FromUri(std::string_view uri) {
  const auto invalid = [&] {
    return absl::InvalidArgumentError("\"" + std::string(uri) +
                                      "\" is not of the form quern://CLUSTER/ROLE/NAME");
  };
  if (!uri.starts_with(kScheme)) return invalid();
  std::string_view rest = uri.substr(kScheme.size());
  PeerIdentity identity;
  std::array<std::string*, 3> parts = {&identity.cluster, &identity.role, &identity.name};
  size_t count = 0;
  for (bool more = true; more; ++count) {
    if (count == parts.size()) return invalid();
    const size_t slash = rest.find('/');
    more = slash != std::string_view::npos;
    if (!Decode(rest.substr(0, slash), parts[count]) || parts[count]->empty()) return invalid();
    if (more) rest.remove_prefix(slash + 1);
  }
  if (count < 2) return invalid();
  return identity;
}

StatusOr<ClientRule> ClientRule::Parse(std::string_view text) {
  const std::vector<std::string> words = absl::StrSplit(absl::string_view(text.data(), text.size()),
                                                        absl::ByAnyChar(" \t"), absl::SkipEmpty());
  if (words.size() != 3) {
    return absl::InvalidArgumentError("\"" + std::string(text) +
                                      "\" is not of the form ROLE OPERATION KIND, such as \"web "
                                      "ask cart\" or \"* * *\"");
  }
  if (std::ranges::find(kOperations, words[1]) == kOperations.end()) {
    return absl::InvalidArgumentError("\"" + std::string(text) + "\": there is no operation \"" +
                                      words[1] +
                                      "\"; use tell, ask, find, spawn, stop, watch, stream or *");
  }
  if (ConcernsAllKinds(words[1]) && words[2] != "*") {
    return absl::InvalidArgumentError("\"" + std::string(text) + "\": " + words[1] +
                                      " concerns actors of every kind; write \"" + words[0] + " " +
                                      words[1] + " *\"");
  }
  return ClientRule{.role = words[0], .operation = words[1], .kind = words[2]};
}

Status CheckClientRules(std::span<const ClientRule> rules, const ClientOperation& wanted) {
  const auto matches = [](std::string_view pattern, std::string_view value) {
    return pattern == "*" || pattern == value;
  };
  const auto allows = [&](const ClientRule& rule) {
    return matches(rule.role, wanted.role) && matches(rule.operation, wanted.operation) &&
           matches(rule.kind, wanted.kind);
  };
  if (wanted.role.empty() || std::ranges::any_of(rules, allows)) return absl::OkStatus();
  const std::string role(wanted.role);
  const std::string action = std::string(wanted.operation) + " " + std::string(wanted.kind);
  const std::string rule =
      ConcernsAllKinds(wanted.operation) ? std::string(wanted.operation) + " *" : action;
  return absl::PermissionDeniedError("clients with the role \"" + role + "\" may not " + action +
                                     " here; the node's client_rules would allow it with \"" +
                                     role + " " + rule + "\"");
}

Status SecurityOptions::Validate() const {
  const bool any = !certificate_file.empty() || !private_key_file.empty() || !ca_file.empty();
  if (any && certificate_file.empty()) {
    return Missing("certificate_file", "it has to come with private_key_file and ca_file");
  }
  if (any && private_key_file.empty()) {
    return Missing("private_key_file", "it is the key of certificate_file");
  }
  if (any && ca_file.empty()) {
    return Missing("ca_file", "it has the authorities that peers' certificates come from");
  }
  if (insecure && on()) {
    return absl::InvalidArgumentError(
        "insecure contradicts key_file and certificate_file: use one or the other");
  }
  return absl::OkStatus();
}

}  // namespace quern::remoting
