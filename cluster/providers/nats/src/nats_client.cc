#include "quern/cluster/internal/nats_client.h"

#include <map>

#include <absl/base/call_once.h>

#include "default_logger.h"
#include "forbidden_subject.h"
#include "nats_connection.h"
#include "nats_loop.h"
#include "nats_requests.h"
#include "quern/runtime/random.h"
#include "security_files.h"

namespace quern::cluster {
namespace {

constexpr uint64_t kReplies = 0;  // the receiver of answers; inboxes have the ids 1 and up

StatusOr<std::string_view> ToResult(const NatsAnswer& answer) {
  if (answer.kind == NatsAnswer::Kind::kAnswered) return answer.text;
  const std::string why(answer.text);
  switch (answer.kind) {
    case NatsAnswer::Kind::kNobody:
      return absl::NotFoundError(
          "the server has no JetStream (start it with -js), or no such stream, or an election is "
          "under way");
    case NatsAnswer::Kind::kUnsent:
      return absl::UnavailableError(why);
    case NatsAnswer::Kind::kTooLarge:
      return WithReason(absl::InvalidArgumentError(why), Reason::kMessageTooLarge);
    default:
      return absl::DeadlineExceededError(why);
  }
}

std::string_view View(const char* text) { return text == nullptr ? "" : text; }

// Returns true for the requests that create or describe a stream or a consumer, or describe the account.
bool IsSetUp(std::string_view subject) {
  return subject.starts_with("$JS.API.") &&
         (subject.find(".CREATE.") != subject.npos || subject.find(".INFO") != subject.npos);
}

class Client final : public NatsClient {
 public:
  Client(Options options, support::NatsUrls urls, std::function<void()> changed)
      : options_(std::move(options)),
        urls_(std::move(urls)),
        changed_(std::move(changed)),
        loop_(*options_.clock, [this](uint64_t to, natsMsg* message) { OnMessage(to, message); }),
        connection_(loop_, {.on_connected = [this] { OnConnected(); },
                            .on_disconnected = [this](const auto& why) { OnDisconnected(why); },
                            .on_refused = [this](const Status& why) { OnRefused(why); },
                            .on_messages_dropped = [] {},
                            .on_forbidden = [this](const std::string& why) { OnForbidden(why); }}),
        requests_(loop_, connection_, kReplies) {}

  ~Client() override {
    loop_.Post([this] { requests_.Close(); });
    loop_.Stop();
    connection_.Close();
  }

  Status StartLoop() { return loop_.Start("the client of NATS"); }

  void Post(std::function<void()> closure) override {
    absl::call_once(started_, [this] {
      loop_.Post([this] {
        requests_.Open();
        Connect();
      });
    });
    loop_.Post(std::move(closure));
  }

  uint64_t After(Duration delay, std::function<void()> closure) override {
    return loop_.After(delay, std::move(closure));
  }
  void Cancel(uint64_t timer) override { loop_.Cancel(timer); }

  Status state() const override {
    if (requests_.connected()) return absl::OkStatus();
    const std::string text =
        "cannot reach " + urls_.text() + ": " + std::string(refusal_.message());
    return absl::IsPermissionDenied(refusal_) ? absl::PermissionDeniedError(text)
                                              : absl::UnavailableError(text);
  }

  size_t payload_bytes_max() const override { return connection_.payload_bytes_max(); }

  void Request(std::string subject, Headers headers, std::string payload, Duration timeout,
               std::function<void(StatusOr<std::string_view>)> done) override {
    if (IsSetUp(subject)) done = UntilForbidden(subject, std::move(done));
    requests_.Send({std::move(subject), std::move(headers), std::move(payload)}, timeout,
                   [done = std::move(done)](const NatsAnswer& answer) { done(ToResult(answer)); });
  }

  void RequestSecondAnswer(std::string subject, Headers headers, Duration timeout,
                           std::function<void(StatusOr<std::string_view>)> done) override {
    const auto finish = [done = std::move(done)](const NatsAnswer& last) { done(ToResult(last)); };
    requests_.Send({std::move(subject), std::move(headers), ""}, timeout,
                   [this, timeout, finish](const NatsAnswer& first) {
                     if (first.kind != NatsAnswer::Kind::kAnswered) return finish(first);
                     requests_.AwaitAnother(first, timeout, finish);
                   });
  }

  void Publish(const std::string& subject, const std::string& reply,
               std::string_view payload) override {
    std::string why;
    connection_.Publish(subject, reply, {}, payload, &why);
  }

  std::string OpenInbox(std::function<void(const Message&)> on_message) override {
    const uint64_t id = ++last_inbox_;
    std::string subject = inbox_prefix_ + std::to_string(id);
    inboxes_[id] = {std::move(on_message), connection_.Subscribe(subject, id, /*bounded=*/false)};
    return subject;
  }

  void CloseInbox(const std::string& subject) override {
    inboxes_.erase(std::stoull(subject.substr(inbox_prefix_.size())));
  }

  void Listen(std::string subject, Listener on_message) override {
    const uint64_t id = ++last_inbox_;
    inboxes_[id] = {nullptr, connection_.Subscribe(std::move(subject), id, /*bounded=*/false),
                    std::move(on_message)};
  }

 private:
  struct Inbox {
    std::function<void(const Message&)> on_message;
    std::unique_ptr<NatsConnection::Subscription> subscription;
    Listener listener = nullptr;  // instead of on_message
  };

  using Done = std::function<void(StatusOr<std::string_view>)>;

  // Treats the lack of a thread as an outage, which ends when one is free.
  void Connect() {
    const Status started = connection_.Start(urls_, options_.security);
    if (started.ok()) return;
    OnRefused(started);
    loop_.After(NatsConnection::kThreadRetryPause, [this] { Connect(); });
  }

  // Returns a callback that calls `done`, unless OnForbidden() has done so before.
  Done UntilForbidden(const std::string& subject, Done done) {
    const std::pair key(subject, ++last_set_up_);
    set_ups_.emplace(key, std::move(done));
    return [this, key](StatusOr<std::string_view> answer) {
      if (const auto waiting = set_ups_.extract(key)) waiting.mapped()(std::move(answer));
    };
  }

  // The server reports each forbidden request, so one report ends one request.
  void OnForbidden(const std::string& why) {
    Log(LogLevel::kError, ": the account lacks a permission", why);
    const std::string subject = ForbiddenSubject(why);
    const auto oldest = set_ups_.lower_bound({subject, 0});
    if (oldest == set_ups_.end() || oldest->first.first != subject) return;
    set_ups_.extract(oldest).mapped()(absl::PermissionDeniedError(
        "the user may not publish to " + subject + ": allow it in the server's permissions"));
  }

  void OnMessage(uint64_t receiver, natsMsg* message) {
    if (receiver == kReplies) return requests_.Took(message);
    const auto found = inboxes_.find(receiver);
    if (found == inboxes_.end()) return;
    const auto length = static_cast<size_t>(natsMsg_GetDataLength(message));
    if (const Listener& listener = found->second.listener) {
      const char* id = nullptr;
      natsMsgHeader_Get(message, "Nats-Msg-Id", &id);
      return listener(View(id), {natsMsg_GetData(message), length});
    }
    const char* status = nullptr;
    if (length == 0) natsMsgHeader_Get(message, "Status", &status);
    const auto on_message = found->second.on_message;  // it may close the inbox
    on_message({.reply = View(natsMsg_GetReply(message)),
                .payload = {natsMsg_GetData(message), length},
                .status = View(status)});
  }

  void OnConnected() {
    if (!logged_.ok()) Log(LogLevel::kInfo, " is connected", "");
    logged_ = absl::OkStatus();
    changed_();
  }

  void OnDisconnected(const std::string& why) {
    refusal_ = absl::UnavailableError(why);
    logged_ = refusal_;
    Log(LogLevel::kWarn, " is disconnected", why);
    requests_.FailAll(NatsAnswer::Kind::kDisconnected);
    changed_();
  }

  void OnRefused(const Status& why) {
    refusal_ = why;
    if (logged_ != why) {
      logged_ = why;
      Log(LogLevel::kWarn, " cannot be reached: trying again", std::string(why.message()));
    }
    if (absl::IsPermissionDenied(why)) changed_();
  }

  void Log(LogLevel level, const char* what, const std::string& why) const {
    Logger& logger = options_.logger != nullptr ? *options_.logger : DefaultLogger();
    logger.Log(level, options_.role + what, {{"servers", urls_.text()}, {"why", why}});
  }

  const Options options_;
  const support::NatsUrls urls_;
  const std::function<void()> changed_;
  const std::string inbox_prefix_ = "_INBOX." + std::to_string(SystemRandom().Next()) +
                                    std::to_string(SystemRandom().Next()) + ".";
  absl::once_flag started_;
  // The unanswered requests for which IsSetUp() is true, by subject and in the order of sending.
  std::map<std::pair<std::string, uint64_t>, Done> set_ups_;
  uint64_t last_set_up_ = 0;
  NatsLoop loop_;
  NatsConnection connection_;
  NatsRequests requests_;
  std::map<uint64_t, Inbox> inboxes_;
  uint64_t last_inbox_ = 0;
  Status refusal_ = absl::UnavailableError("no server answers");
  Status logged_;  // the reason of the outage that was logged last
};

}  // namespace

StatusOr<std::unique_ptr<NatsClient>> NatsClient::Create(Options options,
                                                         std::function<void()> changed) {
  StatusOr<support::NatsUrls> urls = support::NatsUrls::Parse(options.url);
  if (!urls.ok()) return urls.status();
  if (urls->has_credentials() && !options.security.credentials_file.empty()) {
    return absl::InvalidArgumentError(
        "both the url and credentials_file have credentials: remove one of them");
  }
  const auto files = SecurityFiles::Read(options.security, options.clock->WallNow());
  if (!files.ok()) return files.status();
  options.security.tls |= urls->tls();
  auto client = std::make_unique<Client>(std::move(options), *std::move(urls), std::move(changed));
  if (Status started = client->StartLoop(); !started.ok()) return started;
  return client;
}

}  // namespace quern::cluster
