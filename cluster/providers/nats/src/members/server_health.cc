#include "server_health.h"

#include <algorithm>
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
constexpr Duration kContactEvery = std::chrono::seconds(1);
constexpr int kContactFailuresMin = 5;
constexpr const char* kHealthSubject = "$SYS.REQ.SERVER.PING.HEALTHZ";

// `options` are further fields of the request, each with a comma behind it.
std::string HealthQuestion(const std::string& name, const std::string& options) {
  std::string question = "{" + options + R"("exact_match":true,"server_name":)";
  quern::internal::AppendQuoted(name, &question);
  return question + "}";
}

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
        question_(HealthQuestion(name, "")),
        deadline_(TimeAfter(clock.Now(), timeout)),
        answered_(clock.Now()) {}

  Status Run(NatsClient::Options login) {
    auto client = NatsClient::Create(std::move(login), [] {});
    if (!client.ok()) return client.status();
    client_ = client->get();
    client_->Post([this] { Ask(); });
    return result_.get_future().get();
  }

 private:
  void Ask() {
    client_->Request(kHealthSubject, {}, question_, kAnswerTimeout,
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
  const std::string question_;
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

StatusOr<std::unique_ptr<ServerContact>> ServerContact::Start(NatsClient::Options login,
                                                              const std::string& name) {
  auto client = NatsClient::Create(std::move(login), [] {});
  if (!client.ok()) return client.status();
  auto contact = std::make_unique<ServerContact>();
  // A check of all streams and consumers costs more, and fails while a busy replica lags.
  contact->question_ = HealthQuestion(name, R"("js-meta-only":true,)");
  contact->client_ = *std::move(client);
  contact->client_->Post([&self = *contact, &loop = *contact->client_] { self.Ask(loop); });
  return contact;
}

void ServerContact::Ask(NatsClient& client) {
  const auto took = [this, &client](const StatusOr<std::string_view>& answer) {
    Note(answer.ok() ? LackOf(*answer)
                     : "it cannot be asked: " + std::string(answer.status().message()));
    client.After(kContactEvery, [this, &client] { Ask(client); });
  };
  client.Request(kHealthSubject, {}, question_, kAnswerTimeout, took);
}

void ServerContact::Note(std::string lack) {
  const absl::MutexLock lock(&mutex_);
  failures_ = lack.empty() ? 0 : std::min(failures_ + 1, kContactFailuresMin);
  lack_ = std::move(lack);
}

Status ServerContact::Check() const {
  const absl::MutexLock lock(&mutex_);
  return failures_ < kContactFailuresMin ? absl::OkStatus() : absl::UnavailableError(lack_);
}

}  // namespace quern::cluster
