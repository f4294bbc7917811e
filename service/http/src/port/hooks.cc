#include "port/hooks.h"

#include <utility>

#include "port/answers.h"
#include "quern/http/limits.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/system.h"

namespace quern::http {

Hooks::Hooks(System& system, const HttpOptions& options, Logger& logger)
    : system_(system),
      options_(options),
      logger_(logger),
      provider_errors_(logger, system.clock()),
      requests_({.name = "quern-http-hook", .threads_max = kHttpHookThreadsMax}),
      rechecks_({.name = "quern-http-hook", .threads_max = kHttpHookThreadsMax}) {}

StatusOr<std::string> Hooks::Ask(const HttpCall& call) const {
  StatusOr<std::string> caller;
  if (const auto thrown = internal::ThrownBy([&] { caller = options_.authenticate(call); })) {
    logger_.Log(LogLevel::kError, "http.authenticate threw", {{"error", *thrown}});
    return absl::UnknownError("the authentication has failed; the node's log says why");
  }
  if (caller.ok()) return caller->empty() ? call.caller : *caller;
  // The call has not run, whatever the hook has asked.
  const Status& why = caller.status();
  const auto code = absl::IsDeadlineExceeded(why) ? absl::StatusCode::kUnavailable : why.code();
  if (!IsProviderError(why)) return Status(code, why.message());
  // The code stays, because the provider may have judged the client's credentials.
  provider_errors_.Log("http.authenticate", why);
  return Status(code, "another service has not confirmed the authentication");
}

void Hooks::Run(const Route& route, HttpCall call, bool is_recheck, const Done& done) {
  call.system = &system_;
  auto work = [this, topics = route.topics, call = std::move(call), done]() mutable {
    StatusOr<std::string> caller = topics.empty() ? Ask(call) : std::string();
    for (size_t i = 0; i < topics.size() && caller.ok(); ++i) {
      call.topic = topics[i].name;
      caller = Ask(call);
    }
    done(std::move(caller));
  };
  if (!(is_recheck ? rechecks_ : requests_).Post(std::move(work), /*always=*/true))
    done(absl::UnavailableError("the node has no thread for the authentication: try again"));
}

}  // namespace quern::http
