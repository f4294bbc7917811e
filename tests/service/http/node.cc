// A node with an HTTP port for the tests in this folder. It prints "serving: ADDRESS". The argument chooses a
// hook: "hook", "either" and "proxy" take the name of the caller from the header X-User, and "sessions" from a cookie.
// "nameless" allows all, and names none.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>

#include <google/protobuf/source_context.pb.h>

#include "every_type.h"
#include "quern/cluster_node.h"
#include "quern/http.h"
#include "quern/quern.h"
#include "quern/runtime/header_scope.h"
#include "routes.h"

namespace bank {

struct Add {
  int64_t amount = 1;
};
struct Get {
  static constexpr bool kQuernRead = true;
};
struct Reset {};  // is not exposed
struct Crash {};  // saves, and ends the process when that is stored
struct CounterApi : quern::Protocol<int64_t(Add), int64_t(Get), void(Reset), void(Crash)> {
  static constexpr std::string_view kKind = "counter";
};

struct Changed {
  int64_t total = 0;
};

struct Counter : quern::Grain<CounterApi> {
  quern::StatusOr<int64_t> On(const Add& m, quern::Context& context) {
    if (m.amount > 1'000'000 || m.amount < -*total) return absl::FailedPreconditionError("no");
    const quern::Status saved = total.SaveThen(*total += m.amount).status();
    if (!saved.ok()) return saved;
    context.system()
        .topics()
        .Publish("totals." + quern::TopicLevel(key()), Changed{*total})
        .IgnoreError();
    return *total;
  }
  int64_t On(const Get&) const { return *total; }
  quern::Status On(const Reset&) { return total.Clear(); }
  quern::Status On(const Crash&) {
    quern::Status saved = total.SaveThen(++*total).status();
    saved.Update(total.AwaitSaved());
    if (saved.ok()) std::_Exit(1);
    return saved;
  }
  quern::State<int64_t> total{this};
};

struct Who {};
struct Seen {
  std::string key;
  std::string caller;  // as a filter has seen it
  std::string traceparent;
  int64_t milliseconds_left = 0;
  int activations = 0;  // of all grains of this kind
};
struct Fail {
  int32_t code = 2;
};
struct Throw {};
struct Hold {};     // is answered by Release
struct Release {};  // returns the number of those that waited
struct Flood {
  int32_t count = 0;
};
struct Block {};  // holds up all later messages
struct Blow {
  int32_t bytes = 0;
};
struct Publish {
  int32_t bytes = 0;
};
struct Wide {
  std::array<std::string, 14> texts;
};
struct Wides {
  std::vector<Wide> all;
};
struct Text {
  std::string text;
};
using Generated = google::protobuf::SourceContext;
struct ProbeApi : quern::Protocol<every::Echo(every::Echo), Generated(Generated), Seen(Who),
                                  void(Fail), void(Throw), void(Hold), int(Release), void(Flood),
                                  std::string(std::string)> {
  static constexpr std::string_view kKind = "probe";
};

struct LoadApi : quern::Protocol<void(Block), Text(Blow), void(Publish), void(Text), void(Wides)> {
  static constexpr std::string_view kKind = "load";
};
struct Load : quern::Grain<LoadApi> {
  quern::Status On(const Block&, quern::Context& context) const {
    return context.Sleep(std::chrono::hours(1));
  }
  Text On(const Blow& m) const { return {std::string(static_cast<size_t>(m.bytes), 'x')}; }
  quern::Status On(const Publish& m, quern::Context& context) const {
    return context.system().topics().Publish("texts", On(Blow{m.bytes})).status();
  }
  void On(const Text&) const {}
  void On(const Wides&) const {}
};

struct Watch : quern::GrainFilter {
  quern::Status Around(const quern::GrainCall& call, quern::GrainNext next) override {
    const auto left = call.deadline - quern::SystemClock().Now();
    const quern::HeaderScope seen(
        {{"seen-caller", quern::CurrentHeaders().Find(quern::kCallerHeader)},
         {"seen-left", std::to_string(left / std::chrono::milliseconds(1))}});
    return next();
  }
};

struct Probe : quern::Grain<ProbeApi> {
  explicit Probe(std::atomic<int>* counted) : activations(counted) { ++*activations; }

  every::Echo On(const every::Echo& m) const { return m; }
  Generated On(const Generated& m) const { return m; }
  std::string On(const std::string& m) const { return m; }
  Seen On(const Who&, quern::Context& context) {
    return {key(), std::string(context.Header("seen-caller")),
            std::string(context.Header("traceparent")),
            std::stoll(std::string(context.Header("seen-left"))), *activations};
  }
  quern::Status On(const Fail& m) const {
    return {static_cast<absl::StatusCode>(m.code), "<b>\"no\""};
  }
  void On(const Throw&) const { throw std::runtime_error("oops"); }
  void On(const Hold&, quern::Deferred<void> reply) { held.push_back(std::move(reply)); }
  int On(const Release&) {
    for (quern::Deferred<void>& reply : held) reply.Answer({});
    return static_cast<int>(std::exchange(held, {}).size());
  }
  void On(const Flood& m, quern::Context& context) const {
    for (int i = 0; i < m.count; ++i) {
      context.system().topics().Publish("texts", Text{std::string(50'000, 'x')}).IgnoreError();
    }
  }

  std::atomic<int>* const activations;
  std::vector<quern::Deferred<void>> held;
};

quern::StatusOr<std::string> ByHeader(const quern::HttpCall& call) {
  const std::string_view token = call.Header("authorization");
  const std::string user(call.Header("X-User").empty() ? token.substr(token.find(' ') + 1)
                                                       : call.Header("X-User"));
  if (user == "bomb") throw std::runtime_error("a secret");
  if (user.empty()) return absl::UnauthenticatedError("who are you?");
  const bool is_own = call.topic.empty() ? call.grain.key == user || call.grain.key == "shared"
                                         : call.topic == "totals." + user;
  if (!is_own) return absl::PermissionDeniedError("not yours");
  return user;
}

}  // namespace bank

int main(int argc, char** argv) {
  std::atomic<int> activations = 0;
  quern::ClusterNodeOptions options{
      .kinds = {quern::KindOf<bank::Counter>(
                    {.keep_replies = std::chrono::minutes(10), .require_keys = {"Crash"}}),
                quern::KindOf<bank::Probe>({.filters = {std::make_shared<bank::Watch>()}},
                                           &activations),
                quern::KindOf<bank::Load>()},
      .http = {.listen = "0",
               .expose = {quern::Expose<bank::CounterApi, bank::Add, bank::Get, bank::Crash>(),
                          quern::Expose<bank::ProbeApi>(), quern::Expose<bank::LoadApi>(),
                          quern::ExposeRoute<bank::ProbeApi, bank::Generated>(
                              "GET /files/{key}/{file_name...}"),
                          quern::ExposeTopics<bank::Changed>("totals.*"),
                          quern::ExposeTopics<bank::Text>("texts"),
                          quern::ExposeFile("/", "<p>hello")}}};
  const std::string hook = argc > 1 ? argv[1] : "";
  site::AddRoutes(options);
  if (hook == "hook") options.http.authenticate = &bank::ByHeader;
  if (hook == "either") {
    options.http.authenticate_without_token = true;
    options.http.authenticate = [](const quern::HttpCall& call) {
      return call.caller.empty() ? bank::ByHeader(call) : call.caller;
    };
  }
  if (hook == "nameless")
    options.http.authenticate = [](const quern::HttpCall&) { return std::string(); };
  if (hook == "proxy") site::TrustProxy(options);
  if (hook == "sessions") site::UseSessions(options);
  auto node = quern::ClusterNode::Start(options);
  if (!node.ok()) {
    std::cout << "failed: " << node.status() << "\n";
    return 1;
  }
  const std::unique_ptr<quern::ClusterNode> started = *std::move(node);
  quern::System::CatchSignals();  // one may follow the next line at once
  std::cout << "serving: " << started->http_address() << " " << started->admin_address() << "\n"
            << std::flush;
  return started->RunUntilSignal().ok() ? 0 : 1;
}
