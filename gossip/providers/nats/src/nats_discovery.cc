#include "quern/gossip/nats_discovery.h"

#include <nats/nats.h>
#ifdef QUERN_WITH_OPENSSL
#include <openssl/crypto.h>
#endif

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <absl/synchronization/mutex.h>

#include "quern/remoting/internal/close_on_exec.h"
#include "quern/runtime/random.h"

namespace quern::gossip {
namespace {

#ifdef QUERN_WITH_OPENSSL
// A detached thread of libnats that ends during exit() must not find OpenSSL cleaned up.
[[maybe_unused]] const int kOpenSslOutlivesExit =
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
#endif

using Seeds = std::vector<std::string>;

// Each member is in one queue group, and the server passes a question to one member of each. So the
// number of answers does not grow with the cluster.
constexpr uint64_t kQueueGroups = 4;
constexpr int64_t kFirstAnswerWaitMs = 500;
constexpr int64_t kNextAnswerWaitMs = 50;
constexpr int kAddressBytesMax = 255;
constexpr int kPendingMessagesMax = 1024;

template <typename T, void (*Destroy)(T*)>
struct Destroyer {
  void operator()(T* object) const { Destroy(object); }
};
template <typename T, void (*Destroy)(T*)>
using Owned = std::unique_ptr<T, Destroyer<T, Destroy>>;

Status Failed(std::string_view what, natsStatus status) {
  return absl::UnavailableError("cannot " + std::string(what) + ": " + natsStatus_GetText(status));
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

natsStatus Configure(const NatsDiscoveryOptions& options, natsOptions* settings) {
  const Seeds urls = absl::StrSplit(options.url, absl::ByAnyChar(", "), absl::SkipEmpty());
  std::vector<const char*> servers;
  for (const std::string& url : urls) servers.push_back(url.c_str());
  // Without servers the client would dial a default address.
  if (servers.empty()) return NATS_INVALID_ARG;
  const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(
      std::min<Duration>(options.connect_timeout, std::chrono::minutes(1)));
  natsStatus status =
      natsOptions_SetServers(settings, servers.data(), static_cast<int>(servers.size()));
  const auto then = [&](natsStatus next) { status = status == NATS_OK ? next : status; };
  then(natsOptions_SetTimeout(settings, timeout.count()));
  then(natsOptions_SetNoEcho(settings, true));
  then(natsOptions_SetAllowReconnect(settings, false));  // the next round connects again
  then(natsOptions_SetMaxPendingMsgs(settings, kPendingMessagesMax));
  // The client's own handler would print to standard error.
  then(natsOptions_SetErrorHandler(
      settings, [](natsConnection*, natsSubscription*, natsStatus, void*) {}, nullptr));
  if (options.url.find("tls://") != std::string::npos || !options.ca_file.empty()) {
    then(natsOptions_SetSecure(settings, true));
  }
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
    natsOptions* settings = nullptr;
    natsStatus status = natsOptions_Create(&settings);
    settings_.reset(settings);
    if (status == NATS_OK) status = Configure(options, settings);
    if (status == NATS_OK) return absl::OkStatus();
    return absl::InvalidArgumentError(std::string("check url, ca_file and credentials_file: ") +
                                      natsStatus_GetText(status));
  }

  StatusOr<Seeds> Ask() {
    if (connection_ == nullptr || natsConnection_IsClosed(connection_.get())) {
      if (const natsStatus status = Connect(); status != NATS_OK) {
        connection_.reset();
        return Failed("connect to the server", status);
      }
    }
    const std::string inbox = absl::StrCat("_INBOX.", absl::Hex(SystemRandom().Next()));
    natsSubscription* subscription = nullptr;
    natsStatus status =
        natsConnection_SubscribeSync(&subscription, connection_.get(), inbox.c_str());
    const Owned<natsSubscription, natsSubscription_Destroy> answers(subscription);
    if (status == NATS_OK) {
      status = natsConnection_PublishRequestString(connection_.get(), subject_.c_str(),
                                                   inbox.c_str(), "");
    }
    if (status != NATS_OK) return Failed("ask on " + subject_, status);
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
    return seeds;
  }

 private:
  natsStatus Connect() {
    questions_.reset();
    natsConnection* connection = nullptr;
    natsStatus status = natsConnection_Connect(&connection, settings_.get());
    connection_.reset(connection);
    if (status != NATS_OK) return status;
    // A child that outlives this process would stay in the queue group, and swallow questions.
    remoting::CloseOnExec(connection, natsConnection_GetLocalIPAndPort);
    // The handler may run after this object is destroyed, so the subscription owns its argument.
    auto* const address = new std::string(address_);
    const auto release = [](void* text) { delete static_cast<std::string*>(text); };
    const std::string group = absl::StrCat("group-", SystemRandom().Below(kQueueGroups));
    natsSubscription* subscription = nullptr;
    status = natsConnection_QueueSubscribe(&subscription, connection, subject_.c_str(),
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
  Owned<natsOptions, natsOptions_Destroy> settings_;
  Owned<natsConnection, natsConnection_Destroy> connection_;
  Owned<natsSubscription, natsSubscription_Destroy> questions_;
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
    if (options_.subject.empty() ||
        options_.subject.find_first_of("*> \t\r\n") != std::string::npos) {
      return absl::InvalidArgumentError("write the subject without blanks and wildcards");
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
      mutex_.LockWhen(absl::Condition(+[](Task* task) { return *task != Task::kNone; }, &task_));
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
