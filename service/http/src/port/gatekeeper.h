// Decides who may use the HTTP port: by tokens, certificates and the origins of pages. Each thread of the
// server has its own.

#ifndef QUERN_HTTP_SRC_PORT_GATEKEEPER_H_
#define QUERN_HTTP_SRC_PORT_GATEKEEPER_H_

#include <unistd.h>

#include <string>
#include <vector>

#include "port/key_scope.h"
#include "port/route.h"
#include "quern/http/options.h"
#include "quern/remoting/internal/bearer_tokens.h"
#include "quern/remoting/internal/reloaded.h"
#include "server/http.h"

namespace quern::http {

class Gatekeeper {
 public:
  // `options` must outlive it.
  explicit Gatekeeper(const HttpOptions& options);

  // Reads the tokens and the origins.
  //   INVALID_ARGUMENT  The file has no token, or an origin is malformed.
  Status Load();

  // Returns true if the options say who may use a port beyond this machine.
  bool has_policy() const;
  // Returns true if requests prove their caller by a secret, such as a token, a cookie or a password.
  bool takes_secrets() const;

  // Returns the name of the token or certificate, which may be empty. `route` is null if there is none.
  //   UNAUTHENTICATED    The token or certificate is missing or wrong.
  //   PERMISSION_DENIED  No credentials would help.
  StatusOr<std::string> Check(const HttpRequest& request, const Route* route, Time now);
  // Describes a request that has passed Check() and the hook.
  Admittance AdmittanceOf(const HttpRequest& request, const Route& route) const;

  // Returns the headers that let the page of the request read the response; none if it may not.
  std::vector<std::pair<std::string, std::string>> CorsHeaders(const HttpRequest& request) const;
  // Answers the question of a browser whether a page may send a request
  // (https://fetch.spec.whatwg.org/#cors-preflight-request).
  HttpResponse Preflight(const HttpRequest& request) const;

 private:
  const std::string* NameOfToken(const HttpRequest& request, const Route* route) const;
  Status CheckWithoutCredentials(const HttpRequest& request);
  bool IsOfOwnUser(const HttpRequest& request) const;
  bool Lists(const std::string& origin) const;

  const HttpOptions& options_;
  remoting::Reloaded<remoting::BearerTokens> tokens_;
  bool has_lost_tokens_ = false;
  Time next_refresh_ = Time::min();
  const uid_t own_user_ = ::geteuid();  // saves a system call per request
  std::vector<std::string> origins_;
  std::string own_host_;  // the last header Host that has named this machine
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_GATEKEEPER_H_
