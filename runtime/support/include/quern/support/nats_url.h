// The servers that a client of NATS may connect to: those in its URL, and those that a server has
// announced since. Only host and port are ever shown, never user, password or token.
//
//   StatusOr<NatsUrls> urls = NatsUrls::Parse("nats://user:pw@a:4222,nats://b:4222");
//   urls->text();                               // "a:4222,b:4222"
//   for (const NatsUrl& url : urls->InOrder(random)) Dial(url);
//
// For a single thread.

#ifndef QUERN_SUPPORT_NATS_URL_H_
#define QUERN_SUPPORT_NATS_URL_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/random.h"
#include "quern/runtime/status.h"

namespace quern::support {

// Returns a user, password or token for the client library, which writes them into JSON without
// escaping them (nats.c 3.4.1, conn.c, _connectProto).
std::string NatsCredential(std::string_view text);

struct NatsUrl {
  std::string url;        // with decoded credentials, for the client library only
  std::string as_typed;   // with the credentials as typed; empty if decoding did not change them
  std::string host_port;  // to connect to, and for messages
  std::string tls_name;   // the host or address that the server's certificate has to name

  bool operator==(const NatsUrl&) const = default;
};

class NatsUrls {
 public:
  // Parses "nats://[user:password@|token@]host[:port]"; several are separated by commas. Credentials
  // may be percent-encoded, and a comma in them has to be. INVALID_ARGUMENT shows no part of `urls`.
  static StatusOr<NatsUrls> Parse(const std::string& urls);

  const std::string& text() const { return text_; }

  // Returns true if a URL begins with "tls://". Then every server must offer TLS, those without a
  // scheme and the discovered ones too, because all get the same credentials and records.
  bool tls() const { return tls_; }

  bool has_credentials() const { return credentials_.has_value(); }

  const std::vector<NatsUrl>& configured() const { return configured_; }

  // Returns "host:port" of each server in the URL.
  std::vector<std::string> Addresses() const;

  // Returns every server once, in the order in which to try them: those of the URL in random order,
  // except that the last connected one follows the others, then the discovered ones, then the withdrawn ones.
  std::vector<NatsUrl> InOrder(Random& random) const;

  // Records the server to which a connection was made.
  void Connected(const NatsUrl& url) {
    last_ = url;
    avoids_last_ = false;
  }

  // Until the next connection, the order is random, with the last connected server behind all others.
  // Returns false if no other server is known.
  bool AvoidLast();

  // Replaces the servers that a cluster has announced, as "nats://host:port". They use the first
  // credentials of the URL. If one is announced by its address only, its certificate has to name
  // the host of the last connected server, like in the other clients of NATS (nats.c 3.4.1, conn.c,
  // _processInfo). Servers that are no longer announced count as withdrawn until a new one appears,
  // because a server that is cut off from its cluster withdraws all others.
  void Discovered(const std::vector<std::string>& urls);

 private:
  std::vector<NatsUrl> configured_;
  std::vector<NatsUrl> discovered_;
  std::vector<NatsUrl> withdrawn_;
  std::optional<std::string> credentials_;  // "user:password" or "token", as typed
  bool tls_ = false;
  std::string text_;
  NatsUrl last_;
  bool avoids_last_ = false;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_NATS_URL_H_
