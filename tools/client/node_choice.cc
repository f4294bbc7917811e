#include "tools/client/node_choice.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include "quern/remoting/internal/address.h"
#include "quern/runtime/utf8_text.h"
#include "quern/support/url.h"
#include "tools/command_line.h"
#include "tools/files.h"

namespace quern::tools {
namespace {

constexpr size_t kTokenBytesMax = 4096;

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// Returns QUERN_ADMIN_LISTEN, unless a client cannot use it: with the port 0 the node has chosen
// another one, and with TLS the local socket works without an authority and a name.
std::string ListenVariable(const NodeChoice& choice) {
  const std::string listen = Variable("QUERN_ADMIN_LISTEN");
  const bool has_tls = !Variable("QUERN_ADMIN_CERTIFICATE_FILE").empty();
  const bool any_port = listen == "0" || listen.ends_with(":0");
  return any_port || (has_tls && choice.ca_file.empty()) ? "" : listen;
}

StatusOr<std::string> ReadToken(const std::string& path) {
  const StatusOr<std::string> bytes = ReadFile(path);
  const StatusOr<std::string_view> text = bytes.ok() ? Utf8Text(*bytes) : bytes.status();
  if (!text.ok()) {
    return absl::InvalidArgumentError("cannot read the token: " +
                                      std::string(text.status().message()));
  }
  std::string token(text->substr(0, text->find('\n')));
  absl::StripAsciiWhitespace(&token);
  if (token.empty() || token.size() > kTokenBytesMax ||
      std::ranges::any_of(token, absl::ascii_iscntrl)) {
    return absl::InvalidArgumentError("the first line of " + path + " is no token");
  }
  return token;
}

bool StaysOnThisMachine(const Endpoint& endpoint) {
  if (!endpoint.socket_path.empty()) return true;
  const StatusOr<remoting::Address> address = remoting::Address::Parse(endpoint.Authority());
  return address.ok() && address->IsLoopback();
}

StatusOr<Endpoint> WithCredentials(const NodeChoice& choice, const std::string& address) {
  StatusOr<Endpoint> endpoint = Endpoint::Parse(address);
  if (!endpoint.ok()) return endpoint;
  if (const auto local = LocalNode::Parse(endpoint->socket_path)) return local->endpoint;

  if (!(choice.ca_file + choice.certificate_file + choice.server_name).empty()) {
    if (support::Url::Split(std::string(absl::StripAsciiWhitespace(address))).scheme == "http") {
      return absl::InvalidArgumentError("certificates need https://, not " + address);
    }
    endpoint->tls = true;
    if (endpoint->host.empty()) endpoint->host = "localhost";
  }
  endpoint->ca_file = choice.ca_file;
  endpoint->server_name = choice.server_name;
  endpoint->certificate_file = choice.certificate_file;
  endpoint->private_key_file =
      choice.private_key_file.empty() ? choice.certificate_file : choice.private_key_file;

  std::string token_file = choice.token_file;
  if (token_file.empty() && choice.needs_token) token_file = Variable("QUERN_ADMIN_TOKEN_FILE");
  if (token_file.empty()) return endpoint;
  if (!endpoint->tls && !StaysOnThisMachine(*endpoint)) {
    return absl::InvalidArgumentError(
        "the token would reach " + endpoint->ToString() +
        " in clear text: write https:// and give the node QUERN_ADMIN_CERTIFICATE_FILE, or run "
        "this command on its machine with --cluster");
  }
  StatusOr<std::string> token = ReadToken(token_file);
  if (!token.ok()) return token.status();
  endpoint->token = *std::move(token);
  return endpoint;
}

}  // namespace

void NodeChoice::AddOptions(CommandLine& line) {
  line.BeginGroup("Finding the node");
  line.Add("--cluster", "CLUSTER", "a cluster on this machine, if several run (QUERN_CLUSTER)",
           &cluster);
  line.Add("--admin", "ADDRESS",
           "an admin port: HOST:PORT, a URL, unix:/PATH or @ABSTRACT (QUERN_ADMIN_LISTEN)", &admin);
  line.Add("--token-file", "FILE", "has the token in its first line (QUERN_ADMIN_TOKEN_FILE)",
           &token_file);
  line.Add("--ca-file", "FILE", "the authority of the port's certificate, as PEM", &ca_file);
  line.Add("--server-name", "NAME", "the name in that certificate, if it is not the host",
           &server_name);
  line.Add("--certificate-file", "FILE", "a certificate of this client, as PEM", &certificate_file);
  line.Add("--private-key-file", "FILE", "its key, if that is not in the same file",
           &private_key_file);
}

StatusOr<std::vector<LocalNode>> NodeChoice::Candidates() const {
  if (!admin.empty() && !cluster.empty()) {
    return absl::InvalidArgumentError("--admin and --cluster exclude each other");
  }
  if (certificate_file.empty() && !private_key_file.empty()) {
    return absl::InvalidArgumentError("--private-key-file needs --certificate-file");
  }
  if (!cluster.empty()) return FindLocalNodes(cluster);
  const std::string address = admin.empty() ? ListenVariable(*this) : admin;
  if (address.empty()) return FindLocalNodes(Variable("QUERN_CLUSTER"));
  if (const Status status = Endpoint::Parse(address).status(); !status.ok() && admin.empty()) {
    return absl::InvalidArgumentError("QUERN_ADMIN_LISTEN: " + std::string(status.message()));
  }
  StatusOr<Endpoint> endpoint = WithCredentials(*this, address);
  if (!endpoint.ok()) return endpoint.status();
  return std::vector<LocalNode>{{*std::move(endpoint), 0, ""}};
}

StatusOr<Endpoint> NodeChoice::Choose() const {
  const StatusOr<std::vector<LocalNode>> nodes = Candidates();
  if (!nodes.ok()) return nodes.status();
  const bool was_named = nodes->front().pid == 0;
  return was_named ? nodes->front().endpoint : ChooseNode(*nodes);
}

}  // namespace quern::tools
