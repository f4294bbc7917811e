#include "quern/gossip/nats_discovery.h"

#include <nats/nats.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>
#include <absl/synchronization/mutex.h>

#include "quern/remoting/internal/host_lookup.h"
#include "quern/runtime/check.h"
#include "quern/runtime/random.h"
#include "quern/support/ip_address.h"
#include "quern/support/nats_connect.h"
#include "quern/support/nats_url.h"
#include "quern/support/url.h"

namespace quern::gossip {
namespace {

using Seeds = std::vector<std::string>;

// Each member is in one queue group, and the server passes a question to one member of each. So the
// number of answers does not grow with the cluster.
constexpr uint64_t kQueueGroups = 4;
constexpr int64_t kFirstAnswerWaitMs = 500;
constexpr int64_t kNextAnswerWaitMs = 50;
constexpr int kAddressBytesMax = 255;
constexpr int kPendingMessagesMax = 1024;

// Parses the URL of a control plane, with three differences: blanks separate servers too, servers
// before the first scheme may have credentials of their own, and an unknown scheme is refused.
StatusOr<support::NatsUrls> ParseServers(const std::string& url) {
  std::string list;
  bool follows_scheme = false;
  int number = 0;
  for (const std::string& entry : support::SplitUrlList(absl::StrReplaceAll(url, {{" ", ","}}))) {
    ++number;
    const std::string scheme = support::Url::Split(entry).scheme;
    if (!scheme.empty() && scheme != "nats" && scheme != "tls") {
      return absl::InvalidArgumentError(
          absl::StrCat("url: entry ", number, " begins with neither nats:// nor tls://"));
    }
    follows_scheme |= !scheme.empty();
    absl::StrAppend(&list, follows_scheme ? "" : "nats://", entry, ",");
  }
  StatusOr<support::NatsUrls> servers = support::NatsUrls::Parse(list);
  if (servers.ok() || list.empty() || url.find(' ') == std::string::npos) return servers;
  return absl::InvalidArgumentError(
      absl::StrCat(servers.status().message(), "; a blank counts as a comma, so write it as %20"));
}

// Explains a failed connection. `server` is not a host, because that may be a part of a password.
Status DialError(const std::string& server, natsStatus status, const std::string& cause) {
  const std::string failed = "cannot connect to " + server + ": ";
  switch (status) {
    case NATS_CONNECTION_AUTH_FAILED:
      return absl::PermissionDeniedError(
          failed + "it refuses the login; check the credentials in url or credentials_file");
    case NATS_SECURE_CONNECTION_WANTED:
      return absl::UnavailableError(
          failed +
          "it offers no TLS, which tls:// or ca_file demands; a server with allow_non_tls counts "
          "as such. Beyond loopback credentials demand it too, unless allow_clear_text is set");
    case NATS_SSL_ERROR:
      // The library found no error of OpenSSL, because the socket failed or the time was over.
      if (cause.ends_with("(null)")) {
        return absl::UnavailableError(failed + "it does not continue the TLS handshake");
      }
      return absl::UnavailableError(
          failed + cause +
          "; its certificate has to name the host of url, and come from an authority in ca_file");
    default:
      break;
  }
  if (cause.starts_with("base32")) {
    return absl::UnavailableError(
        failed +
        "the seed in credentials_file is damaged, or its lines end with CR LF; convert them to LF");
  }
  if (cause.starts_with("Expected 'PONG'")) {
    return absl::UnavailableError(
        failed + cause +
        "; it may be at its max_connections, or demand a client certificate, which "
        "discovery cannot present");
  }
  return absl::UnavailableError(failed + cause);
}

// Returns a name as one token of a subject.
std::string TokenOf(std::string_view name) {
  std::string token;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    token += absl::ascii_isalnum(byte) || c == '-'
                 ? std::string(1, c)
                 : absl::StrCat("_", absl::Hex(byte, absl::kZeroPad2));
  }
  return token.empty() ? "_" : token;
}

std::chrono::milliseconds TimeoutOf(const NatsDiscoveryOptions& options) {
  return std::chrono::ceil<std::chrono::milliseconds>(
      std::min<Duration>(options.connect_timeout, std::chrono::minutes(1)));
}

natsStatus Configure(const NatsDiscoveryOptions& options, bool tls, natsOptions* settings) {
  natsStatus status = NATS_OK;
  const auto then = [&](natsStatus next) { status = status == NATS_OK ? next : status; };
  then(natsOptions_SetTimeout(settings, TimeoutOf(options).count()));
  then(natsOptions_SetNoEcho(settings, true));
  then(natsOptions_SetMaxPendingMsgs(settings, kPendingMessagesMax));
  // The client's own handler would print to standard error.
  then(natsOptions_SetErrorHandler(
      settings, [](natsConnection*, natsSubscription*, natsStatus, void*) {}, nullptr));
  if (tls) then(natsOptions_SetSecure(settings, true));
  if (!options.ca_file.empty()) {
    then(natsOptions_LoadCATrustedCertificates(settings, options.ca_file.c_str()));
  }
  if (!options.credentials_file.empty()) {
    then(natsOptions_SetUserCredentialsFromFiles(settings, options.credentials_file.c_str(),
                                                 nullptr));
  }
  return status;
}

// A connection to the server, which answers the questions of others. Its methods block.
class NatsRendezvous {
 public:
  NatsRendezvous(std::string subject, std::string address)
      : subject_(std::move(subject)), address_(std::move(address)) {}

  Status SetOptions(const NatsDiscoveryOptions& options) {
    const StatusOr<support::NatsUrls> servers = ParseServers(options.url);
    if (!servers.ok()) return servers.status();
    servers_ = servers->configured();
    // The library opens this file only when it logs in.
    if (const std::string& file = options.credentials_file;
        !file.empty() && access(file.c_str(), R_OK) != 0) {
      const std::string why = std::generic_category().message(errno);
      return absl::InvalidArgumentError("cannot read the credentials_file " + file + ": " + why);
    }
    tls_ = servers->tls() || !options.ca_file.empty();
    protects_credentials_ = !options.allow_clear_text &&
                            (servers->has_credentials() || !options.credentials_file.empty());
    options_ = options;
    natsOptions* trial = nullptr;
    natsStatus status = natsOptions_Create(&trial);
    const support::NatsPtr<natsOptions> owned(trial);
    if (status == NATS_OK) status = Configure(options_, tls_, trial);
    if (status == NATS_OK) return absl::OkStatus();
    return absl::InvalidArgumentError("check url, ca_file and credentials_file: " +
                                      support::NatsWords(status));
  }

  StatusOr<Seeds> Ask() {
    // Only a new connection repeats a subscription that was forbidden.
    if (connection_ == nullptr || natsConnection_IsClosed(connection_.get()) || WasForbidden()) {
      if (Status connected = Connect(); !connected.ok()) {
        connection_.reset();
        return connected;
      }
    }
    const std::string inbox = absl::StrCat("_INBOX.", absl::Hex(SystemRandom().Next()));
    natsSubscription* subscription = nullptr;
    natsStatus status =
        natsConnection_SubscribeSync(&subscription, connection_.get(), inbox.c_str());
    const support::NatsPtr<natsSubscription> answers(subscription);
    if (status == NATS_OK) {
      status = natsConnection_PublishRequestString(connection_.get(), subject_.c_str(),
                                                   inbox.c_str(), "");
    }
    if (status != NATS_OK) {
      return absl::UnavailableError("cannot ask on " + subject_ + ": " +
                                    support::NatsWords(status));
    }
    Seeds seeds;
    for (uint64_t i = 0; i < kQueueGroups; ++i) {
      natsMsg* message = nullptr;
      const int64_t wait_ms = i == 0 ? kFirstAnswerWaitMs : kNextAnswerWaitMs;
      if (natsSubscription_NextMsg(&message, subscription, wait_ms) != NATS_OK) break;
      const int bytes = natsMsg_GetDataLength(message);
      if (bytes > 0 && bytes <= kAddressBytesMax)
        seeds.emplace_back(natsMsg_GetData(message), bytes);
      natsMsg_Destroy(message);
    }
    if (!seeds.empty()) return seeds;
    // The library's own pings take six minutes to notice a server that hangs (nats.c 3.4.1, opts.h).
    if (natsConnection_FlushTimeout(connection_.get(), TimeoutOf(options_).count()) != NATS_OK) {
      // After an -ERR of the server, the library closes the connection (conn.c, natsConn_processErr).
      const char* words = nullptr;
      const bool has_refused = natsConnection_GetLastError(connection_.get(), &words) == NATS_ERR;
      const std::string why = has_refused && words != nullptr
                                  ? "the server says: " + std::string(words)
                                  : "the server does not answer";
      connection_.reset();
      return absl::UnavailableError(why + "; the next round connects again");
    }
    if (!WasForbidden()) return seeds;
    // The server's own words name the inbox, and would make a new problem of each round.
    return absl::PermissionDeniedError(
        "the server forbids a subject; allow this user to publish and subscribe to " + subject_ +
        " and _INBOX.>");
  }

 private:
  // Returns true if the server has refused a subject on this connection. It keeps the connection
  // open then (nats.c 3.4.1, conn.c, _processPermissionViolation).
  bool WasForbidden() const {
    const char* words = nullptr;
    return natsConnection_GetLastError(connection_.get(), &words) == NATS_NOT_PERMITTED;
  }

  // Tries each server, from a random one on. The library could do that, but then a server that is
  // down would hide the refusal of another.
  Status Connect() {
    questions_.reset();
    Status failure;
    const size_t first = SystemRandom().Below(servers_.size());
    for (size_t i = 0; i < servers_.size(); ++i) {
      const size_t index = (first + i) % servers_.size();
      const support::NatsUrl& server = servers_[index];
      const std::string shown =
          servers_.size() == 1 ? "the server" : absl::StrCat("server ", index + 1, " of url");
      const StatusOr<std::vector<std::string>> addresses = lookup_.Find(server.host_port);
      if (!addresses.ok()) {
        failure.Update(absl::UnavailableError(
            absl::StrCat("cannot connect to ", shown, ": ", addresses.status().message())));
        continue;
      }
      for (const std::string& address : *addresses) {
        const support::NatsAttempt attempt = ConnectTo(server, address);
        if (attempt.status == NATS_OK) return absl::OkStatus();
        if (failure.ok() || attempt.status != NATS_NO_SERVER) {
          failure = DialError(shown, attempt.status, attempt.words);
        }
      }
    }
    return failure;
  }

  support::NatsAttempt ConnectTo(const support::NatsUrl& server, const std::string& address) {
    const bool tls = tls_ || (protects_credentials_ &&
                              !support::IsLoopbackHost(support::Url::Split(address).host));
    support::NatsAttempt attempt = support::ConnectToNats(
        server, address, SystemClock(), TimeoutOf(options_),
        [&](natsOptions* settings) { return Configure(options_, tls, settings); });
    connection_ = std::move(attempt.connection);
    if (attempt.status != NATS_OK) return attempt;
    attempt.status = Listen();
    attempt.words = support::NatsWords(attempt.status);
    return attempt;
  }

  // Subscribes to the questions of others.
  natsStatus Listen() {
    natsConnection* const connection = connection_.get();
    // The handler may run after this object is destroyed, so the subscription owns its argument.
    auto* const address = new std::string(address_);
    const auto release = [](void* text) { delete static_cast<std::string*>(text); };
    const std::string group = absl::StrCat("group-", SystemRandom().Below(kQueueGroups));
    natsSubscription* subscription = nullptr;
    natsStatus status = natsConnection_QueueSubscribe(&subscription, connection, subject_.c_str(),
                                                      group.c_str(), Answer, address);
    questions_.reset(subscription);
    if (status == NATS_OK)
      status = natsSubscription_SetOnCompleteCB(subscription, release, address);
    if (subscription == nullptr) release(address);
    return status;
  }

  static void Answer(natsConnection* connection, natsSubscription*, natsMsg* question,
                     void* address) {
    if (const char* const inbox = natsMsg_GetReply(question); inbox != nullptr) {
      natsConnection_PublishString(connection, inbox, static_cast<std::string*>(address)->c_str());
    }
    natsMsg_Destroy(question);
  }

  const std::string subject_;
  const std::string address_;
  std::vector<support::NatsUrl> servers_;
  NatsDiscoveryOptions options_;
  bool tls_ = false;
  bool protects_credentials_ = false;  // by TLS beyond loopback
  remoting::HostLookup lookup_;
  support::NatsPtr<natsConnection> connection_;
  support::NatsPtr<natsSubscription> questions_;
};

class NatsProvider final : public Discovery {
 public:
  explicit NatsProvider(NatsDiscoveryOptions options) : options_(std::move(options)) {}
  ~NatsProvider() override { Stop(); }

  // The URL is not shown, because it may have a password.
  std::string name() const override { return "NATS subject " + options_.subject; }

  Status Start(const Context& context) override {
    if (thread_.joinable())
      return absl::FailedPreconditionError("it serves another member already");
    if (("." + options_.subject + ".").find("..") != std::string::npos ||
        options_.subject.find_first_of("*> \t\r\n") != std::string::npos) {
      return absl::InvalidArgumentError(
          "write the subject as words with single dots between them, without blanks and wildcards");
    }
    rendezvous_ = std::make_unique<NatsRendezvous>(
        options_.subject + "." + TokenOf(context.cluster), context.address);
    if (Status set = rendezvous_->SetOptions(options_); !set.ok()) return set;
    executor_ = &context.executor;
    Order(Task::kNone);
    try {
      thread_ = std::thread([this] { Loop(); });
    } catch (const std::system_error& error) {
      return absl::ResourceExhaustedError(error.what());
    }
    return absl::OkStatus();
  }

  void Find(Found found) override {
    QUERN_DCHECK(executor_ == nullptr || executor_->IsCallerSerialized());
    found_ = std::make_shared<Found>(std::move(found));
    absl::MutexLock lock(&mutex_);
    asker_ = found_;
    task_ = Task::kAsk;
  }

  void Stop() override {
    found_.reset();
    Order(Task::kEnd);
    if (thread_.joinable()) thread_.join();
    rendezvous_.reset();
  }

 private:
  enum class Task : uint8_t { kNone, kAsk, kEnd };

  void Order(Task task) {
    absl::MutexLock lock(&mutex_);
    task_ = task;
  }

  void Loop() {
    while (true) {
      mutex_.Lock();
      mutex_.Await(absl::Condition(+[](Task* task) { return *task != Task::kNone; }, &task_));
      const Task task = std::exchange(task_, Task::kNone);
      const std::weak_ptr<Found> asker = asker_;
      mutex_.Unlock();
      if (task == Task::kEnd) return;
      executor_->Post([asker, seeds = rendezvous_->Ask()] {
        if (const std::shared_ptr<Found> found = asker.lock()) (*found)(seeds);
      });
    }
  }

  const NatsDiscoveryOptions options_;
  Executor* executor_ = nullptr;
  std::unique_ptr<NatsRendezvous> rendezvous_;  // the thread's, while that runs
  std::shared_ptr<Found> found_;  // executor only; an answer that comes after Stop() finds it gone
  absl::Mutex mutex_;
  Task task_ ABSL_GUARDED_BY(mutex_) = Task::kNone;
  std::weak_ptr<Found> asker_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace

std::shared_ptr<Discovery> NatsDiscovery(NatsDiscoveryOptions options) {
  return std::make_shared<NatsProvider>(std::move(options));
}

}  // namespace quern::gossip
