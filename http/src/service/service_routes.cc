#include "service/service_routes.h"

#include <exception>
#include <memory>
#include <utility>

#include <absl/strings/match.h>

#include "quern/admin/http_limits.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/system.h"
#include "service/answers.h"
#include "service/openapi.h"

namespace quern {

std::string_view HttpCall::Header(std::string_view name) const {
  for (const auto& header : headers) {
    if (absl::EqualsIgnoreCase(header.first, {name.data(), name.size()})) return header.second;
  }
  return {};
}

namespace admin {
namespace {

HttpResponse WrongMethod(const std::string& method) {
  HttpResponse response = ErrorAnswer(absl::InvalidArgumentError("this path takes " + method), 405);
  response.headers.emplace_back("Allow", method);
  return response;
}

HttpCall CallOf(const HttpRequest& request, const std::optional<Route>& route) {
  HttpCall call{.address = request.client.address, .headers = request.headers};
  call.headers.insert(call.headers.end(), {{"authorization", request.authorization},
                                           {"content-type", request.content_type},
                                           {"host", request.host},
                                           {"origin", request.origin}});
  if (!route.has_value()) return call;
  call.grain = route->grain;
  call.topic = route->topic;
  if (route->message != nullptr) call.message = route->message->name;
  return call;
}

StatusOr<std::string> RunHook(const HttpOptions& options, const HttpCall& call, Logger& logger) {
  std::string what = "an unknown exception";
  try {
    return options.authenticate(call);
  } catch (const std::exception& thrown) {
    what = thrown.what();
  } catch (...) {  // NOLINT(bugprone-empty-catch): it is logged below
  }
  logger.Log(LogLevel::kError, "http.authenticate threw", {{"error", what}});
  return absl::UnknownError("the authentication has failed; the node's log says why");
}

}  // namespace

ServiceRoutes::ServiceRoutes(System& system, const HttpOptions& options, HttpServer& server,
                             ExposedApi api, size_t connections_max)
    : system_(system),
      options_(options),
      server_(server),
      api_(std::move(api)),
      gatekeeper_(options),
      calls_(system, server, static_cast<size_t>(options.calls_max)),
      streams_(server, connections_max * 9 / 10),
      hooks_({.name = "quern-http-hook",
              .threads_max = kHttpHookThreadsMax,
              .waiting_max = static_cast<size_t>(options.calls_max)}) {}

Status ServiceRoutes::Prepare() {
  if (Status loaded = gatekeeper_.Load(); !loaded.ok()) return loaded;
  if (server_.is_on_network() && !gatekeeper_.has_policy()) {
    return absl::FailedPreconditionError(
        "http.listen: other machines can reach " + options_.listen +
        ", and nothing authenticates them: set http.token_file or http.ca_file, give the program a "
        "hook in http.authenticate, or set http.allow_anonymous");
  }
  for (const Exposed& part : api_.topics()) {
    if (Status open = streams_.Subscribe(system_.topics(), *part); !open.ok()) return open;
  }
  return absl::OkStatus();
}

void ServiceRoutes::Handle(HttpRequest request, Respond respond) {
  if (auto cors = gatekeeper_.CorsHeaders(request); !cors.empty()) {
    respond = [cors = std::move(cors), inner = std::move(respond)](HttpResponse response) {
      response.headers.insert(response.headers.end(), cors.begin(), cors.end());
      inner(std::move(response));
    };
  }
  if (request.method == "OPTIONS" && request.Find("access-control-request-method") != nullptr) {
    return respond(gatekeeper_.Preflight(request));
  }
  if (const internal::ExposedPart* file = api_.FindFile(request.path)) {
    return respond(request.method == "GET" ? FileAnswer(*file) : WrongMethod("GET"));
  }
  const Time now = system_.clock().Now();
  if (Status allowed = gatekeeper_.Check(request, now); !allowed.ok()) {
    return respond(ErrorAnswer(allowed));
  }
  std::optional<Route> route;
  if (request.path != "/openapi.json") {
    StatusOr<Route> found = FindRoute(api_, request);
    if (!found.ok()) return respond(ErrorAnswer(found.status()));
    route = *std::move(found);
  }
  const char* const method = route.has_value() && route->message != nullptr ? "POST" : "GET";
  if (request.method != method) return respond(WrongMethod(method));
  Admitted admitted{std::move(request), std::move(route), now, std::move(respond)};
  if (options_.authenticate != nullptr) return Authenticate(std::move(admitted));
  Serve(std::move(admitted), "");
}

void ServiceRoutes::Authenticate(Admitted admitted) {
  // The request moves back to the server's thread, on which its connection must end.
  const auto shared = std::make_shared<Admitted>(std::move(admitted));
  const bool is_posted = hooks_.Post([this, shared] {
    const StatusOr<std::string> caller =
        RunHook(options_, CallOf(shared->request, shared->route), system_.logger());
    server_.Post([this, shared, caller] {
      Admitted own = std::move(*shared);
      shared->respond = nullptr;
      if (caller.ok()) return Serve(std::move(own), *caller);
      // The call has not run, whatever the hook has asked.
      const Status& why = caller.status();
      own.respond(ErrorAnswer(
          Status(absl::IsDeadlineExceeded(why) ? absl::StatusCode::kUnavailable : why.code(),
                 why.message())));
    });
  });
  if (is_posted) return;
  shared->respond(ErrorAnswer(
      absl::ResourceExhaustedError("too many requests wait for their authentication: try again")));
}

void ServiceRoutes::Serve(Admitted admitted, const std::string& caller) {
  if (!admitted.route.has_value()) {
    const auto options_of = [this](const std::string& kind) {
      return internal::EncodedTarget::OptionsOfKind(system_, kind);
    };
    const OpenApiFacts facts{system_.name(), !options_.token_file.empty(), options_of};
    return admitted.respond({.content_type = kJsonType, .body = OpenApiOf(api_, facts)});
  }
  Route& route = *admitted.route;
  if (route.message == nullptr) return admitted.respond(streams_.Open(std::move(route)));
  StatusOr<CallRequest> call =
      ReadCall(std::move(route), admitted.request, caller, options_.timeout);
  if (!call.ok()) return admitted.respond(ErrorAnswer(call.status()));
  calls_.Begin(*std::move(call), admitted.began, std::move(admitted.respond));
}

}  // namespace admin
}  // namespace quern
