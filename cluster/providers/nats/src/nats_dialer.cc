#include "nats_dialer.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "forbidden_subject.h"
#include "nats_dial_error.h"
#include "nats_limits.h"
#include "nats_server_info.h"
#include "nearest_servers.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/support/backoff.h"
#include "quern/support/fd.h"
#include "quern/support/ip_address.h"
#include "quern/support/nats_connect.h"
#include "quern/support/url.h"
#include "security_files.h"

namespace quern::cluster {

struct NatsDialer::Shared {
  explicit Shared(Callbacks callbacks_in) : callbacks(std::move(callbacks_in)) {}

  const Callbacks callbacks;
  WakeEvent wake;  // for the dialer's thread
  absl::Mutex mutex;
  bool closing ABSL_GUARDED_BY(mutex) = false;
  bool changes_server ABSL_GUARDED_BY(mutex) = false;
  uint64_t ended ABSL_GUARDED_BY(mutex) = 0;  // number of the last connection that ended
  uint64_t deaf ABSL_GUARDED_BY(mutex) = 0;   // and of the last one that was denied a subscription
  std::string why ABSL_GUARDED_BY(mutex);
  std::vector<std::string> discovered ABSL_GUARDED_BY(mutex);
};

namespace {

// The closure of libnats' callbacks; deleted in the last of them, when the connection has closed.
template <typename Shared>
struct Closure {
  std::shared_ptr<Shared> shared;
  uint64_t id = 0;
};

std::string LastWords(natsConnection* connection) {
  const char* words = nullptr;
  natsConnection_GetLastError(connection, &words);
  return words == nullptr || *words == '\0' ? "the connection was closed" : words;
}

std::vector<std::string> DiscoveredBy(natsConnection* connection) {
  char** servers = nullptr;
  int count = 0;
  if (natsConnection_GetDiscoveredServers(connection, &servers, &count) != NATS_OK) return {};
  std::vector<std::string> urls(servers, servers + count);
  for (int i = 0; i < count; ++i) free(servers[i]);
  free(static_cast<void*>(servers));
  return urls;
}

template <typename Shared>
void OnClosed(natsConnection* connection, void* closure) {
  const std::unique_ptr<Closure<Shared>> mine(static_cast<Closure<Shared>*>(closure));
  std::string why = LastWords(connection);
  std::vector<std::string> discovered = DiscoveredBy(connection);
  {
    absl::MutexLock lock(&mine->shared->mutex);
    mine->shared->ended = mine->id;
    mine->shared->why = std::move(why);
    mine->shared->discovered = std::move(discovered);
  }
  mine->shared->wake.Signal();
}

template <typename Shared>
void OnError(natsConnection*, natsSubscription*, natsStatus status, void* closure) {
  const auto& [shared, id] = *static_cast<Closure<Shared>*>(closure);
  if (status == NATS_SLOW_CONSUMER) shared->callbacks.messages_dropped();
  if (status != NATS_NOT_PERMITTED) return;
  // The connection's text may already be that of the next error. This thread has a copy of the right
  // one (nats.c 3.4.1, _asyncCbsThread).
  const char* const text = nats_GetLastError(nullptr);
  const std::string words = text != nullptr ? text : natsStatus_GetText(status);
  if (IsForbiddenSubscription(words)) {
    absl::MutexLock lock(&shared->mutex);
    shared->deaf = id;
  }
  shared->callbacks.forbidden(words);
}

natsStatus Configure(natsOptions* options) {
  natsStatus s = natsOptions_SetTimeout(options, kNatsDialTimeoutMs);
  if (s == NATS_OK) s = natsOptions_SetWriteDeadline(options, kNatsWriteDeadlineMs);
  if (s == NATS_OK) s = natsOptions_SetPingInterval(options, kNatsPingIntervalMs);
  if (s == NATS_OK) s = natsOptions_SetMaxPingsOut(options, kNatsPingsOutMax);
  if (s == NATS_OK) s = natsOptions_SetSendAsap(options, true);
  if (s == NATS_OK) s = natsOptions_UseGlobalMessageDelivery(options, true);
  return s;
}

// libnats starts its global threads once and has no handler for fork(), so a child would never
// receive a message (nats.c 3.4.1, nats_Open).
Status CheckNotForked() {
  static const pid_t first_user = getpid();
  if (getpid() == first_user) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this process was forked from one that had used NATS, and the client library does not work "
      "after that: fork before the first connection, or call exec in the child");
}

// Blocks all signals except those of a crash in this thread, and so in the threads that the library
// starts from it. The library ends a connection when a signal interrupts poll() (nats.c 3.4.1,
// unix/sock.c, natsSock_WaitReady).
void BlockSignals() {
  sigset_t signals;
  sigfillset(&signals);
  for (const int crash : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGSYS, SIGTRAP}) {
    sigdelset(&signals, crash);
  }
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

// Returns a value that changes only when the wall clock is set.
Duration WallOffset(const Clock& clock) {
  return clock.WallNow().time_since_epoch() - clock.Now().time_since_epoch();
}

bool AnswersPing(natsConnection* connection) {
  return natsConnection_FlushTimeout(connection, kNatsPingsOutMax * kNatsPingIntervalMs) !=
         NATS_TIMEOUT;
}

}  // namespace

NatsDialer::NatsDialer(const Clock& clock, support::NatsUrls urls, NatsSecurity security,
                       Callbacks callbacks, std::string test_stream)
    : clock_(clock),
      shared_(std::make_shared<Shared>(std::move(callbacks))),
      security_(std::move(security)),
      test_stream_(std::move(test_stream)),
      urls_(std::move(urls)),
      thread_([this] { Run(); }) {}

NatsDialer::~NatsDialer() {
  {
    absl::MutexLock lock(&shared_->mutex);
    shared_->closing = true;
  }
  shared_->wake.Signal();
  thread_.join();
}

void NatsDialer::ChangeServer() {
  {
    absl::MutexLock lock(&shared_->mutex);
    shared_->changes_server = true;
  }
  shared_->wake.Signal();
}

void NatsDialer::Run() {
  BlockSignals();
  const Callbacks& callbacks = shared_->callbacks;
  support::Backoff backoff(kNatsRedialPauseMin, kNatsRedialPauseMax);
  for (bool avoids_last = false;;) {
    StatusOr<NatsLink> link = DialAll(avoids_last);
    if (link.ok()) {
      const Time since = clock_.Now();
      callbacks.connected(*link);
      std::string why;
      const bool ended = AwaitEnd(link->get(), &why);
      if (!ended) return;
      link->reset();
      if (why == "maximum subscriptions exceeded") {
        why += "; raise max_subscriptions in the configuration of the server or account";
      }
      callbacks.lost(why);
      avoids_last = has_given_up_ || clock_.Now() - since < kNatsLinkLasting;
      if (clock_.Now() - since >= kNatsLinkLasting) backoff.Reset();
    } else {
      callbacks.failed(link.status());
      // Attempts to reach a dead server are cheap, but a server that refuses writes a log line each
      // time.
      if (!refused_) backoff.Reset();
    }
    if (!Pause(support::Jittered(backoff.Next(), SystemRandom()))) return;
  }
}

std::vector<support::NatsUrl> NatsDialer::ServersInOrder(bool avoids_last) {
  std::vector<support::NatsUrl> order = urls_.InOrder(SystemRandom());
  if (test_stream_.empty() || order.size() < 2) return order;
  const std::string nearer = std::exchange(nearer_, {});
  std::vector<support::NatsUrl> preferred = order;
  std::erase_if(preferred, [&](const support::NatsUrl& url) {
    return nearer.empty() ? avoids_last && url.host_port == server_ : url.host_port != nearer;
  });
  if (preferred.size() > 1) preferred = NearestServers(preferred, lookup_);
  std::ranges::stable_partition(
      order, [&](const auto& url) { return std::ranges::count(preferred, url) > 0; });
  return order;
}

bool NatsDialer::FindNearer(natsConnection* connection) {
  const std::vector<support::NatsUrl> servers = urls_.InOrder(SystemRandom());
  const Time began = clock_.Now();
  if (servers.size() < 2 ||
      natsConnection_FlushTimeout(connection, kNatsDialTimeoutMs) != NATS_OK ||
      clock_.Now() - began < kNatsNearEnough)
    return false;
  const std::vector<support::NatsUrl> nearest = NearestServers(servers, lookup_);
  if (std::ranges::count(nearest, server_, &support::NatsUrl::host_port) > 0) return false;
  if (!nearest.empty() && Serves(nearest.front())) nearer_ = nearest.front().host_port;
  return !nearer_.empty();
}

// A server that is cut off from the others of its cluster still greets.
bool NatsDialer::Serves(const support::NatsUrl& url) {
  const StatusOr<std::vector<std::string>> addresses = lookup_.Find(url.host_port);
  if (!addresses.ok()) return false;
  for (const std::string& address : *addresses) {
    StatusOr<SecurityFiles> files = SecurityFiles::Read(SecurityAt(address), clock_.WallNow());
    if (!files.ok()) return false;
    const auto configure = [&](natsOptions* options) {
      const natsStatus s = Configure(options);
      return s == NATS_OK ? files->SetOn(options) : s;
    };
    const support::NatsAttempt attempt =
        support::ConnectToNats(url, address, clock_, kNatsLoginTimeout, configure);
    if (attempt.status != NATS_OK) continue;
    natsMsg* raw = nullptr;
    natsConnection_Request(&raw, attempt.connection.get(),
                           ("$JS.API.STREAM.INFO." + test_stream_).c_str(), nullptr, 0,
                           kNatsSetupTryMs);
    const support::NatsPtr<natsMsg> answer(raw);
    return raw != nullptr && ParseStreamSummary({natsMsg_GetData(raw),
                                                 static_cast<size_t>(natsMsg_GetDataLength(raw))})
                                 .ok();
  }
  return false;
}

StatusOr<NatsLink> NatsDialer::DialAll(bool avoids_last) {
  refused_ = false;
  Status refused;
  Status failed = absl::UnavailableError("no server is named");
  for (const support::NatsUrl& url : ServersInOrder(avoids_last)) {
    StatusOr<NatsLink> link = Dial(url);
    if (link.ok()) {
      urls_.Connected(url);
      server_ = url.host_port;
      absl::MutexLock lock(&shared_->mutex);
      shared_->changes_server = false;
      return link;
    }
    (absl::IsPermissionDenied(link.status()) ? refused : failed) = link.status();
    if (IsClosing()) break;
  }
  return refused.ok() ? failed : refused;
}

StatusOr<NatsLink> NatsDialer::Dial(const support::NatsUrl& url) {
  if (Status checked = CheckNotForked(); !checked.ok()) return checked;
  const StatusOr<std::vector<std::string>> addresses = lookup_.Find(url.host_port);
  if (!addresses.ok()) {
    return Status(addresses.status().code(),
                  url.host_port + ": " + std::string(addresses.status().message()));
  }
  // The library would report the server as absent.
  if (const support::Fd spare(eventfd(0, EFD_CLOEXEC)); spare.get() < 0 && errno == EMFILE) {
    return absl::UnavailableError(url.host_port +
                                  ": this process has no file descriptor left (ulimit -n)");
  }
  const Status absent =
      ExplainFailedDial({.server = url.host_port, .status = NATS_NO_SERVER, .words = {}});
  Status failure = absent;
  for (const std::string& address : *addresses) {
    StatusOr<NatsLink> link = DialAt(url, address);
    if (link.ok() || IsClosing()) return link;
    if (failure == absent) failure = link.status();
  }
  return failure;
}

StatusOr<NatsLink> NatsDialer::DialAt(const support::NatsUrl& url, const std::string& address) {
  const NatsSecurity security = SecurityAt(address);
  StatusOr<SecurityFiles> files = SecurityFiles::Read(security, clock_.WallNow());
  if (!files.ok()) return files.status();
  auto closure = std::make_unique<Closure<Shared>>(Closure<Shared>{shared_, ++last_id_});
  const auto configure = [&](natsOptions* options) {
    natsStatus s = Configure(options);
    if (s == NATS_OK) s = files->SetOn(options);
    if (s == NATS_OK) s = natsOptions_SetErrorHandler(options, &OnError<Shared>, closure.get());
    return s == NATS_OK ? natsOptions_SetClosedCB(options, &OnClosed<Shared>, closure.get()) : s;
  };
  const Time began = clock_.Now();
  support::NatsAttempt attempt =
      support::ConnectToNats(url, address, clock_, kNatsLoginTimeout, configure);
  if (attempt.status == NATS_OK) {
    closure.release();  // OnClosed is only called for established connections
    return NatsLink(std::move(attempt.connection));
  }
  refused_ |= attempt.status != NATS_NO_SERVER;
  if (attempt.lacks_thread) return quern::internal::NoThreadFor("the client library of NATS");
  FailedDial dial{.server = url.host_port,
                  .status = attempt.status,
                  .words = attempt.words,
                  .alert = attempt.alert,
                  .has_certificate = !security_.certificate_file.empty(),
                  .credentials = Credentials(),
                  .is_beyond_loopback = security.tls != security_.tls};
  // A refusal comes at once. A server that hangs is not waited for a second time.
  const bool prompt = clock_.Now() - began < std::chrono::milliseconds(kNatsDialTimeoutMs / 2);
  if (prompt && MayHideRefusal(dial)) dial.refusal = ReadRefusal(address, kNatsGreetingTimeout);
  return ExplainFailedDial(dial);
}

// The library compares this demand with the greeting before it logs in (nats.c 3.4.1, conn.c,
// _checkForSecure).
NatsSecurity NatsDialer::SecurityAt(const std::string& address) const {
  NatsSecurity security = security_;
  const bool has_tls = !security.ca_file.empty() || !security.certificate_file.empty();
  security.tls |= !has_tls && !security.allow_clear_text &&
                  !support::IsLoopbackHost(support::Url::Split(address).host);
  return security;
}

bool NatsDialer::IsClosing() const {
  absl::MutexLock lock(&shared_->mutex);
  return shared_->closing;
}

std::string NatsDialer::Credentials() const {
  if (urls_.has_credentials()) return "the user, password or token of the url";
  if (security_.credentials_file.empty()) return {};
  return "the credentials in " + security_.credentials_file;
}

// The library times its pings by the wall clock (nats.c 3.4.1, natstime.c, nats_Now), so they pause when
// that is set back. From then on this thread sends the pings.
bool NatsDialer::AwaitEnd(natsConnection* connection, std::string* why) {
  constexpr Duration kPingInterval = std::chrono::milliseconds(kNatsPingIntervalMs);
  Duration highest_offset = WallOffset(clock_);
  const Time since = clock_.Now();
  support::Backoff looks(kNatsNearerPauseMin, kNatsNearerPauseMax);
  Time look_at = test_stream_.empty() ? kNever : TimeAfter(since, looks.Next());
  std::string closed_because;
  while (true) {
    bool changes_server = false;
    bool is_deaf = false;
    {
      absl::MutexLock lock(&shared_->mutex);
      if (shared_->closing) return false;
      if (shared_->ended == last_id_) {
        has_given_up_ = !closed_because.empty();
        *why = closed_because.empty() ? shared_->why : closed_because;
        urls_.Discovered(shared_->discovered);
        return true;
      }
      changes_server = std::exchange(shared_->changes_server, false);
      is_deaf = shared_->deaf == last_id_;
    }
    const Duration offset = WallOffset(clock_);
    highest_offset = std::max(highest_offset, offset);
    urls_.Discovered(DiscoveredBy(connection));
    if (changes_server && urls_.AvoidLast()) {
      closed_because = server_ + " serves no requests, and may be cut off from the other servers";
    } else if (is_deaf && clock_.Now() - since >= kNatsLinkLasting) {
      // Until then the other subscriptions work, and the next connection follows at once.
      closed_because = server_ + " has denied a subscription, which a new connection repeats";
    } else if (highest_offset - offset > kPingInterval && !AnswersPing(connection)) {
      closed_because = server_ + " does not answer pings";
    } else if (closed_because.empty() && clock_.Now() >= look_at) {
      if (FindNearer(connection)) closed_because = nearer_ + " is nearer than " + server_;
      look_at = TimeAfter(clock_.Now(), looks.Next());
    }
    if (!closed_because.empty()) natsConnection_Close(connection);
    shared_->wake.Wait(kPingInterval);
  }
}

bool NatsDialer::Pause(Duration pause) {
  const Time until = TimeAfter(clock_.Now(), pause);
  while (true) {
    if (IsClosing()) return false;
    const Duration left = until - clock_.Now();
    if (left <= Duration::zero()) return true;
    shared_->wake.Wait(left);
  }
}

}  // namespace quern::cluster
