#include "server_health.h"

#include <chrono>
#include <future>
#include <utility>

#include "../jetstream_wire.h"
#include "../json_fields.h"
#include "quern/runtime/internal/json_text.h"

namespace quern::cluster {
namespace {

constexpr Duration kAskEvery = std::chrono::milliseconds(100);
constexpr Duration kAnswerTimeout = std::chrono::seconds(5);

// Returns what the server lacks, or "" if it is current (nats-server 2.15.2, server/monitor.go, healthz).
std::string LackOf(std::string_view answer) {
  const std::optional<json::object> root = ParseObject(answer);
  const json::object* const data = root.has_value() ? ObjectOf(*root, "data") : nullptr;
  if (data == nullptr) return "its answer is not that of a health check";
  return TextOf(*data, "status") == "ok" ? "" : "it reports: " + TextOf(*data, "error");
}

// Repeats the question on the loop of its client.
class HealthPoll {
 public:
  HealthPoll(const Clock& clock, const std::string& name, Duration timeout)
      : clock_(clock),
        question_(R"({"exact_match":true,"server_name":)"),
        deadline_(TimeAfter(clock.Now(), timeout)),
        answered_(clock.Now()) {
    quern::internal::AppendQuoted(name, &question_);
    question_ += '}';
  }

  Status Run(NatsClient::Options login) {
    auto client = NatsClient::Create(std::move(login), [] {});
    if (!client.ok()) return client.status();
    client_ = client->get();
    client_->Post([this] { Ask(); });
    return result_.get_future().get();
  }

 private:
  void Ask() {
    client_->Request("$SYS.REQ.SERVER.PING.HEALTHZ", {}, question_, kAnswerTimeout,
                     [this](const StatusOr<std::string_view>& answer) { Took(answer); });
  }

  void Took(const StatusOr<std::string_view>& answer) {
    const Time now = clock_.Now();
    if (answer.ok()) {
      answered_ = now;
      const std::string lack = LackOf(*answer);
      if (lack.empty()) return result_.set_value(absl::OkStatus());
      if (now >= deadline_) return result_.set_value(absl::DeadlineExceededError(lack));
    } else if (now - answered_ > kAnswerTimeout) {
      return result_.set_value(
          absl::UnavailableError("it cannot be asked: " + std::string(answer.status().message())));
    }
    client_->After(kAskEvery, [this] { Ask(); });
  }

  const Clock& clock_;
  std::string question_;
  const Time deadline_;
  Time answered_;
  NatsClient* client_ = nullptr;
  std::promise<Status> result_;
};

}  // namespace

Status AwaitCurrentServer(NatsClient::Options login, const std::string& name, Duration timeout) {
  HealthPoll poll(*login.clock, name, timeout);
  return poll.Run(std::move(login));
}

}  // namespace quern::cluster
