// Decides whether a request may see metrics and use the API. Health checks and the files of the dashboard
// hold nothing secret, and need no permission. Used on the thread of the HTTP server only.

#ifndef QUERN_ADMIN_SRC_FRONT_ACCESS_H_
#define QUERN_ADMIN_SRC_FRONT_ACCESS_H_

#include <memory>

#include "quern/admin/options.h"
#include "quern/remoting/internal/bearer_tokens.h"
#include "quern/remoting/internal/reloaded.h"
#include "server/http.h"

namespace quern::admin {

inline http::ListenOptions ListenOptionsOf(const Options& options) {
  return {.listen = options.listen,
          .certificate_file = options.certificate_file,
          .private_key_file = options.private_key_file,
          .ca_file = options.ca_file,
          .proxies = options.proxies};
}

class Access {
 public:
  // Reads the token file, and does so again when it changes.
  //   INVALID_ARGUMENT  The options contradict each other, or the file has no token.
  static StatusOr<std::unique_ptr<Access>> Load(const Options& options);

  //   UNAUTHENTICATED    The token or certificate is missing or wrong.
  //   PERMISSION_DENIED  No credentials would help.
  Status Check(const http::HttpRequest& request);

  // Returns what a request lacks that is UNAUTHENTICATED.
  const char* needs() const { return takes_tokens_ ? "token" : "certificate"; }

 private:
  explicit Access(const Options& options);

  remoting::Reloaded<remoting::BearerTokens> tokens_;
  const bool takes_tokens_;
  const bool takes_certificates_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_FRONT_ACCESS_H_
