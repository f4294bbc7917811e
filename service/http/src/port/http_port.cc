#include "quern/admin/http_port.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "port/answers.h"
#include "port/response_counts.h"
#include "port/service_routes.h"
#include "port/topic_feed.h"
#include "quern/http/limits.h"
#include "quern/remoting/internal/socket.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "server/http_rules.h"

namespace quern {
namespace {

Status CheckHttpOptions(const HttpOptions& options, const http::ListenOptions& listener) {
  if (options.expose.empty()) {
    return absl::InvalidArgumentError(
        "http.listen: the program exposes nothing; list its protocols in http.expose");
  }
  if (options.timeout <= Duration::zero() || options.connections_max < 1 || options.calls_max < 1) {
    return absl::InvalidArgumentError(
        "http.timeout, http.connections_max and http.calls_max must be above zero");
  }
  if (options.idle_timeout <= Duration::zero())
    return absl::InvalidArgumentError("http.idle_timeout: it must be above zero");
  if (options.threads < 0 || options.threads > kHttpThreadsMax)
    return absl::InvalidArgumentError("http.threads: it must be from 0 to " +
                                      std::to_string(kHttpThreadsMax));
  if (options.authenticate_without_token && options.authenticate == nullptr)
    return absl::InvalidArgumentError("the HTTP port has authenticate_without_token, but no hook");
  if (options.callers_by_certificate && options.ca_file.empty())
    return absl::InvalidArgumentError("http.callers_by_certificate: it needs http.ca_file");
  if (options.body_bytes_max == 0 || options.body_bytes_max > kJsonMemoryMax) {
    return absl::InvalidArgumentError("http.body_bytes_max: it must be from 1 to " +
                                      std::to_string(kJsonMemoryMax));
  }
  return http::CheckTlsFiles("http", listener);
}

Status CheckHistories(System& system, const http::ExposedApi& api) {
  for (const auto& [kind, history] : api.histories()) {
    const GrainOptions* const hosted = internal::EncodedTarget::OptionsOfKind(system, kind);
    if (hosted != nullptr && !hosted->keep_events)
      return absl::InvalidArgumentError("cannot expose the history of " + kind +
                                        ": host it with keep_events");
  }
  return absl::OkStatus();
}

}  // namespace

class HttpPort::Impl {
 public:
  Impl(System& system, HttpOptions options) : system_(system), options_(std::move(options)) {}

  Status Start();
  void Open();
  void Stop();
  const std::string& address() const { return address_; }

 private:
  Status Prepare();

  System& system_;
  const HttpOptions options_;
  std::string address_;
  std::atomic<bool> is_open_ = false;
  absl::Mutex stopping_;
  http::ExposedApi api_;
  std::optional<http::PortBudgets> budgets_;
  std::optional<http::HttpServer> server_;
  std::deque<http::ServiceRoutes> routes_;  // one per thread of the server
  std::vector<std::unique_ptr<http::TopicFeed>> feeds_;
  std::optional<http::Hooks> hooks_;
};

Status HttpPort::Impl::Start() {
  const http::ListenOptions listener{.listen = options_.listen,
                                     .certificate_file = options_.certificate_file,
                                     .private_key_file = options_.private_key_file,
                                     .ca_file = options_.ca_file,
                                     .proxies = options_.proxies};
  if (Status valid = CheckHttpOptions(options_, listener); !valid.ok()) return valid;
  StatusOr<http::ExposedApi> api = http::ExposedApi::Of(options_.expose);
  if (!api.ok()) return api.status();
  api_ = *std::move(api);
  if (Status valid = CheckHistories(system_, api_); !valid.ok()) return valid;
  const size_t connections_max =
      std::min(static_cast<size_t>(options_.connections_max), remoting::DescriptorsMax() / 4 * 3);
  const auto count = [&counts = system_.Service<http::HttpResponseCounts>()](unsigned status) {
    counts.Count(status);
  };
  const auto threads = static_cast<size_t>(
      options_.threads != 0 ? options_.threads : std::clamp(system_.workers(), 1, kHttpThreadsMax));
  budgets_.emplace(static_cast<size_t>(options_.calls_max), connections_max * 9 / 10);
  server_.emplace(http::HttpServerOptions{.name = "the HTTP port",
                                          .prefix = "http",
                                          .body_bytes_max = options_.body_bytes_max,
                                          .connections_max = connections_max,
                                          .buffers = budgets_->buffers,
                                          .idle_timeout = options_.idle_timeout,
                                          .refusal = http::RefusalAnswer,
                                          .on_response = count,
                                          .threads = threads,
                                          .needs_host = true},
                  system_.logger(), [this](http::HttpRequest&& request, http::Respond respond) {
                    http::ServiceRoutes& routes = routes_[request.client.loop];
                    if (is_open_) return routes.Handle(std::move(request), std::move(respond));
                    system_.Service<http::HttpResponseCounts>().CountRefusal();
                    respond(http::RefusalAnswer(503, "this node is starting: try another one"));
                  });
  hooks_.emplace(system_, options_, system_.logger());
  for (size_t i = 0; i < threads; ++i) {
    routes_.emplace_back(http::ServiceRoutes::Port{system_, options_, api_, *budgets_, *hooks_},
                         server_->loop(i));
  }
  StatusOr<std::string> bound = server_->Listen(listener);
  if (!bound.ok()) return bound.status();
  address_ = *std::move(bound);
  if (Status prepared = Prepare(); !prepared.ok()) return prepared;
  return server_->Start();
}

// Reads the tokens, and subscribes to the topics.
Status HttpPort::Impl::Prepare() {
  std::vector<http::TopicStreams*> streams;
  for (http::ServiceRoutes& routes : routes_) {
    if (Status loaded = routes.gatekeeper().Load(); !loaded.ok()) return loaded;
    streams.push_back(&routes.topics());
  }
  if (server_->is_on_network() && !routes_.front().gatekeeper().has_policy()) {
    return absl::FailedPreconditionError(
        "http.listen: other machines can reach " + options_.listen +
        ", and nothing authenticates them: set http.token_file or http.ca_file, give the program a "
        "hook in http.authenticate, or set http.allow_anonymous");
  }
  if (server_->is_on_network() && routes_.front().gatekeeper().takes_secrets() &&
      options_.certificate_file.empty() && options_.proxies.empty()) {
    return absl::FailedPreconditionError("http.listen: tokens and logins would reach " +
                                         options_.listen +
                                         " in clear text: " + http::AdviceOnClearText("http"));
  }
  for (size_t pattern = 0; pattern < api_.topics().size(); ++pattern) {
    auto feed = http::TopicFeed::Start({system_.topics(), *budgets_, streams}, api_, pattern);
    if (!feed.ok()) return feed.status();
    feeds_.push_back(*std::move(feed));
  }
  return absl::OkStatus();
}

void HttpPort::Impl::Open() {
  if (is_open_.exchange(true)) return;
  const char* const scheme = address_.starts_with("unix:")       ? ""
                             : options_.certificate_file.empty() ? "http://"
                                                                 : "https://";
  system_.logger().Log(LogLevel::kInfo, "the HTTP port listens", {{"url", scheme + address_}});
}

// The calls in flight may take half of the time that a stop has left.
void HttpPort::Impl::Stop() {
  const absl::MutexLock lock(&stopping_);
  if (!server_.has_value()) return;
  const Time now = system_.clock().Now();
  const Time last_reply = TimeAfter(TimeAfter(now, options_.timeout), std::chrono::seconds(1));
  server_->Drain(std::min(last_reply - now, (internal::StopDeadlineOf(system_) - now) / 2));
  server_->Stop();
  hooks_.reset();
  for (http::ServiceRoutes& routes : routes_) routes.topics().inbox().Close();
  feeds_.clear();
  routes_.clear();
  server_.reset();
}

StatusOr<std::unique_ptr<HttpPort>> HttpPort::StartClosed(System& system, HttpOptions options) {
  const auto impl = std::make_shared<Impl>(system, std::move(options));
  std::unique_ptr<HttpPort> port(new HttpPort(impl));
  Status started = impl->Start();
  if (!started.ok()) return started;
  started = system.shutdown().On(ShutdownPhase::kBeforeStop, "close the HTTP port",
                                 [weak = std::weak_ptr(impl)] {
                                   if (const auto open = weak.lock()) open->Stop();
                                   return absl::OkStatus();
                                 });
  if (!started.ok()) return started;
  return port;
}

StatusOr<std::unique_ptr<HttpPort>> HttpPort::Start(System& system, HttpOptions options) {
  StatusOr<std::unique_ptr<HttpPort>> port = StartClosed(system, std::move(options));
  if (port.ok()) (*port)->Open();
  return port;
}

HttpPort::HttpPort(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpPort::~HttpPort() { impl_->Stop(); }

void HttpPort::Open() { impl_->Open(); }
const std::string& HttpPort::address() const { return impl_->address(); }

}  // namespace quern
