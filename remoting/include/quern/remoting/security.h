// How a node proves its identity to other nodes, and what clients may do.
//
// Connections are encrypted with TLS 1.3. Both sides authenticate with a key that all nodes of a
// cluster have, or with certificates. The program `quern` makes either in one command
// (docs/operate/security.md): `quern keys shop.keys`.
//
//   quern::remoting::SecurityOptions security{.key_file = "shop.keys"};
//   quern::Status valid = security.Validate();
//
// Files are read again when they change, so keys and certificates are replaced without a restart:
// new connections use the new contents, and those of a removed key or CA end within 20 s.
//
// Plain values. Thread-safe.

#ifndef QUERN_REMOTING_SECURITY_H_
#define QUERN_REMOTING_SECURITY_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::remoting {

// The identity that a peer has proved with its key or certificate.
struct PeerIdentity {
  std::string cluster;  // empty for a key, because the key itself stands for the cluster
  std::string role;     // "node", or the role of a client
  std::string name;     // the node's or client's name; empty: any

  // Returns the URI that a certificate carries: "quern://CLUSTER/ROLE/NAME", without "/NAME" if the
  // name is empty. Characters that a URI does not allow are percent-encoded.
  std::string ToUri() const;

  // Parses such a URI.
  //   INVALID_ARGUMENT  `uri` has another form.
  static StatusOr<PeerIdentity> FromUri(std::string_view uri);
};

inline constexpr std::string_view kRoleOfNodes = "node";

// Allows an operation to clients. "*" stands for every role, operation or kind.
struct ClientRule {
  std::string role = "*";
  std::string operation = "*";  // tell, ask, find, spawn, stop, watch, stream
  std::string kind = "*";       // of the grain, actor or stream; find, stop and watch need "*"

  // Parses "ROLE OPERATION KIND", such as "web ask cart" or "* * *".
  //   INVALID_ARGUMENT  `text` has another form, or there is no such operation.
  static StatusOr<ClientRule> Parse(std::string_view text);
};

struct SecurityOptions {
  // A file with one key per line. The first key is used to dial; all of them are accepted. To
  // replace a key without an interruption, add the new one at the end of every node's file, then
  // move it to the top everywhere, then remove the old one.
  std::string key_file{};

  // PEM files: this node's certificate with its chain, its private key, and the authorities that
  // peers' certificates must come from. All three, or none.
  std::string certificate_file{};
  std::string private_key_file{};
  std::string ca_file{};

  // Allows connections beyond this machine without keys or certificates. Anybody who reaches the
  // port can then read and send messages.
  bool insecure = false;

  // With keys or certificates, a client may do only what one of these rules allows.
  std::vector<ClientRule> client_rules{};

  // Returns true if connections are encrypted and authenticated.
  bool on() const { return !key_file.empty() || !certificate_file.empty(); }

  // Returns true if this node may listen and dial beyond this machine.
  bool beyond_loopback() const { return on() || insecure; }

  // INVALID_ARGUMENT names options that do not fit together.
  Status Validate() const;
};

// Returns a new key as a line of a key file, for programs and tests that do without `quern keys`.
//   INVALID_ARGUMENT     `role` has other characters than letters, digits, '-', '_' and '.'.
//   FAILED_PRECONDITION  This program was built without OpenSSL.
StatusOr<std::string> NewKey(std::string_view role = kRoleOfNodes);

// Returns the identity in the first certificate of a PEM file.
//   NOT_FOUND            There is no such file, or the certificate has no URI of this form.
//   FAILED_PRECONDITION  This program was built without OpenSSL.
//   Other codes          The file cannot be read, or has no certificate.
StatusOr<PeerIdentity> IdentityInFile(const std::string& certificate_file);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SECURITY_H_
