#include "port/gatekeeper.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "port/answers.h"
#include "quern/remoting/internal/peer_users.h"
#include "quern/support/url.h"
#include "server/http_rules.h"
#include "text/text.h"

namespace quern::http {
namespace {

// Looking at the file takes a system call.
constexpr Duration kTokenRefresh = std::chrono::milliseconds(100);

Status ForeignOrigin(const HttpRequest& request) {
  return absl::PermissionDeniedError("pages of " + CleanText(request.origin, 100) +
                                     " may not call: add that origin to http.cors_origins");
}

// A proxy may have replaced the header Host. No page can set Sec-Fetch-Site
// (https://www.w3.org/TR/fetch-metadata/#sec-prefix).
bool IsOfForeignPage(const HttpRequest& request) {
  if (request.origin.empty()) return false;
  const std::string* const site = request.Find("sec-fetch-site");
  return (site == nullptr || *site != "same-origin") && IsCrossOrigin(request);
}

// Returns an origin as browsers send it, or "" (RFC 6454, 6.2).
std::string SerializedOrigin(const std::string& typed) {
  const std::string text = Normalized(typed);
  if (text == "*") return "*";
  const support::Url url = support::Url::Split(text);
  const uint16_t usual_port = url.scheme == "https" ? 443 : 80;
  const std::optional<uint16_t> port = url.PortOr(usual_port);
  if (url.scheme.empty() || url.host.empty() || !port || url.credentials || url.path.size() > 1 ||
      !url.query.empty() || text.find_first_of("* \r\n") != std::string::npos) {
    return "";
  }
  return url.scheme + "://" + url.WrittenHost() +
         (port == usual_port ? "" : ":" + std::to_string(*port));
}

}  // namespace

Gatekeeper::Gatekeeper(const HttpOptions& options)
    : options_(options), tokens_({options.token_file}, [&options] {
        return remoting::BearerTokens::Load("http.token_file", options.token_file);
      }) {}

Status Gatekeeper::Load() {
  for (const std::string& typed : options_.cors_origins) {
    if (!origins_.emplace_back(SerializedOrigin(typed)).empty()) continue;
    return absl::InvalidArgumentError("http.cors_origins: \"" + CleanText(typed, 100) +
                                      "\" is no origin: write https://HOST, with a port if it "
                                      "has one, or * for any");
  }
  return tokens_.Refresh();
}

bool Gatekeeper::has_policy() const {
  return !options_.token_file.empty() || !options_.ca_file.empty() ||
         options_.authenticate != nullptr || options_.allow_anonymous;
}

bool Gatekeeper::takes_secrets() const {
  return !options_.token_file.empty() || options_.authenticate != nullptr;
}

bool Gatekeeper::Lists(const std::string& origin) const {
  return std::ranges::count(origins_, origin) != 0;
}

const std::string* Gatekeeper::NameOfToken(const HttpRequest& request, const Route* route) const {
  if (has_lost_tokens_ || tokens_->empty()) return nullptr;
  if (const std::string* name = tokens_->NameOf(request.authorization)) return name;
  const bool is_stream = route != nullptr ? route->is_stream() : request.method == "GET";
  return is_stream ? tokens_->NameOf(AuthorizationOf(request, is_stream)) : nullptr;
}

StatusOr<std::string> Gatekeeper::Check(const HttpRequest& request, const Route* route, Time now) {
  if (!request.client.is_confidential && takes_secrets()) {
    return absl::PermissionDeniedError("this request has crossed the network in clear text from " +
                                       request.client.address +
                                       ", which is not in QUERN_HTTP_PROXIES");
  }
  if (!options_.token_file.empty() && now >= next_refresh_) {
    has_lost_tokens_ = !tokens_.Refresh().ok();  // emptying the file revokes its tokens
    next_refresh_ = now + kTokenRefresh;
  }
  // Browsers send cookies and certificates by themselves, but not a token.
  if (const std::string* name = NameOfToken(request, route)) return *name;
  if (IsOfForeignPage(request) && !Lists(Normalized(request.origin))) {
    const bool is_visitor = request.client.has_certificate || request.Find("cookie") != nullptr;
    if (is_visitor || !Lists("*")) return ForeignOrigin(request);
  }
  if (request.client.has_certificate)
    return options_.callers_by_certificate ? request.client.common_name : "";
  if (options_.authenticate_without_token ||
      (route != nullptr && route->is_public() && has_policy()))
    return "";
  if (Status allowed = CheckWithoutCredentials(request); !allowed.ok()) return allowed;
  return "";
}

bool Gatekeeper::IsOfOwnUser(const HttpRequest& request) const {
  return request.client.user == own_user_ || remoting::IsOwnUserOrRoot(request.client.user);
}

// A hook alone does not say that strangers call. So a request that the port would also take without the hook
// counts as one of the node's own user.
Admittance Gatekeeper::AdmittanceOf(const HttpRequest& request, const Route& route) const {
  if (options_.authenticate == nullptr || route.is_public())
    return {.admits_strangers = has_policy()};
  const bool is_own = !options_.allow_anonymous && options_.proxies.empty() &&
                      IsOfOwnUser(request) && NamesThisMachine(request.host);
  return {.has_passed_hook = true, .admits_strangers = !is_own};
}

Status Gatekeeper::CheckWithoutCredentials(const HttpRequest& request) {
  if (!options_.token_file.empty()) {
    return absl::UnauthenticatedError(
        has_lost_tokens_ ? "the node cannot read a token from its token file, so it takes none"
        : request.authorization.empty()
            ? "this port needs a token: send the header Authorization: Bearer TOKEN"
            : "the token is wrong");
  }
  if (!options_.ca_file.empty()) {
    return absl::UnauthenticatedError("this port needs a client's certificate");
  }
  if (has_policy() || request.client.listener == HttpClient::Listener::kSocketFile)
    return absl::OkStatus();
  if (!IsOfOwnUser(request)) {
    return absl::PermissionDeniedError(
        "without authentication, only the user of the node may call; for other users or a proxy, "
        "set http.token_file or http.allow_anonymous");
  }
  if (request.host == own_host_) return absl::OkStatus();
  if (!NamesThisMachine(request.host)) {
    return absl::PermissionDeniedError(
        "without authentication, the header Host must name localhost or 127.0.0.1; behind a "
        "proxy, set http.token_file or http.allow_anonymous");
  }
  own_host_ = request.host;
  return absl::OkStatus();
}

std::vector<std::pair<std::string, std::string>> Gatekeeper::CorsHeaders(
    const HttpRequest& request) const {
  if (request.origin.empty()) return {};
  std::string origin = Normalized(request.origin);
  if (Lists(origin) && origin != "*") {
    return {{"Access-Control-Allow-Origin", std::move(origin)},
            {"Access-Control-Allow-Credentials", "true"},
            {"Vary", "Origin"}};
  }
  if (Lists("*")) return {{"Access-Control-Allow-Origin", "*"}};
  return {};
}

HttpResponse Gatekeeper::Preflight(const HttpRequest& request) const {
  if (CorsHeaders(request).empty()) return ErrorAnswer(ForeignOrigin(request));
  HttpResponse response{
      .status = 204,
      .headers = {{"Access-Control-Allow-Methods", "GET, POST, PUT, PATCH, DELETE"},
                  {"Access-Control-Max-Age", "600"}}};
  // The program's own authentication may read any header. The parser has refused line breaks in this one.
  if (const std::string* names = request.Find("access-control-request-headers")) {
    response.headers.emplace_back("Access-Control-Allow-Headers", *names);
  }
  return response;
}

}  // namespace quern::http
