#include "transfer_loop.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <utility>

#include "fetch_limits.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::fetch {

Status TransferLoop::Configure(FetchOptions options) {
  const absl::MutexLock lock(&mutex_);
  if (options.connections_per_host_max < 1)
    return absl::InvalidArgumentError("connections_per_host_max must be positive");
  if (is_stopped_ || thread_.joinable())
    return absl::FailedPreconditionError("FetchWith() must precede the first Fetch()");
  options_ = std::make_shared<FetchOptions>(std::move(options));
  return absl::OkStatus();
}

std::shared_ptr<const FetchOptions> TransferLoop::options() {
  const absl::MutexLock lock(&mutex_);
  return options_;
}

Status TransferLoop::Add(std::shared_ptr<Transfer> transfer) {
  const absl::MutexLock lock(&mutex_);
  if (is_stopped_) return absl::UnavailableError("the system has stopped");
  if (Status started = thread_.joinable() ? Status() : Start(); !started.ok()) return started;
  if (added_.empty()) eventfd_write(changed_.get(), 1);
  added_.push_back(std::move(transfer));
  return absl::OkStatus();
}

void TransferLoop::Remove(std::shared_ptr<Transfer> transfer) {
  const absl::MutexLock lock(&mutex_);
  removed_.push_back(std::move(transfer));
  eventfd_write(changed_.get(), 1);
}

void TransferLoop::Stop() {
  absl::ReleasableMutexLock lock(&mutex_);
  is_stopped_ = true;
  if (!thread_.joinable()) return;
  eventfd_write(changed_.get(), 1);
  lock.Release();
  thread_.join();
}

Status TransferLoop::Start() {
  static const CURLcode initialised = [] {
    const CURLcode code = curl_global_init(CURL_GLOBAL_DEFAULT);
    if (code == CURLE_OK) StreamTrace::Enable();
    return code;
  }();
  final_options_ = options_;
  epoll_ = internal::Fd(epoll_create1(EPOLL_CLOEXEC));
  changed_ = internal::Fd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  multi_.reset(initialised == CURLE_OK ? curl_multi_init() : nullptr);
  epoll_event event{EPOLLIN, {.fd = changed_.get()}};
  if (multi_ == nullptr || epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, changed_.get(), &event) != 0)
    return absl::UnavailableError(
        "libcurl cannot start: raise the limit of open files (ulimit -n)");
  curl_multi_setopt(multi_.get(), CURLMOPT_SOCKETFUNCTION, &OnSocket);
  curl_multi_setopt(multi_.get(), CURLMOPT_SOCKETDATA, this);
  curl_multi_setopt(multi_.get(), CURLMOPT_TIMERFUNCTION, &OnTimer);
  curl_multi_setopt(multi_.get(), CURLMOPT_TIMERDATA, this);
  curl_multi_setopt(multi_.get(), CURLMOPT_MAX_HOST_CONNECTIONS,
                    long{options_->connections_per_host_max});
  curl_multi_setopt(multi_.get(), CURLMOPT_MAXCONNECTS, 4L * options_->connections_per_host_max);
  return internal::StartThread("Fetch()", thread_, [this] { Run(); });
}

int TransferLoop::OnSocket(CURL*, curl_socket_t socket, int what, void* self, void*) {
  const int epoll = static_cast<TransferLoop*>(self)->epoll_.get();
  epoll_event event{0, {.fd = socket}};
  if ((what & CURL_POLL_IN) != 0) event.events |= EPOLLIN;
  if ((what & CURL_POLL_OUT) != 0) event.events |= EPOLLOUT;
  if (what == CURL_POLL_REMOVE) {
    epoll_ctl(epoll, EPOLL_CTL_DEL, socket, nullptr);
  } else if (epoll_ctl(epoll, EPOLL_CTL_ADD, socket, &event) != 0) {
    epoll_ctl(epoll, EPOLL_CTL_MOD, socket, &event);
  }
  return 0;
}

int TransferLoop::OnTimer(CURLM*, long milliseconds, void* self) {
  static_cast<TransferLoop*>(self)->timer_ =
      milliseconds < 0 ? kNever
                       : TimeAfter(SystemClock().Now(), std::chrono::milliseconds(milliseconds));
  return 0;
}

void TransferLoop::Run() {
  // With CURLOPT_NOSIGNAL, a TLS library may raise SIGPIPE (libcurl-thread(3)).
  sigset_t pipe;
  sigemptyset(&pipe);
  sigaddset(&pipe, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &pipe, nullptr);
  lookups_.emplace(multi_.get(), *final_options_);
  while (Turn()) connections_.Sweep();
  constexpr std::string_view kStopped = "the system has stopped";
  while (!attempts_.empty()) GiveUp(auto(attempts_.begin()->second->transfer()), kStopped);
  for (const auto& [until, transfer] : std::exchange(wakes_, {})) GiveUp(transfer, kStopped);
  lookups_.reset();
  connections_.Sweep();
  multi_.reset();
}

bool TransferLoop::Turn() {
  const Time due = std::min(timer_, wakes_.empty() ? kNever : wakes_.begin()->first);
  const Duration left = std::clamp<Duration>(due - SystemClock().Now(), {}, std::chrono::hours(1));
  std::array<epoll_event, 256> events;
  const int count =
      epoll_wait(epoll_.get(), events.data(), events.size(),
                 static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count()));
  for (int i = 0; i < count; ++i) {
    if (events[i].data.fd == changed_.get()) {
      if (!TakeChanges()) return false;
      continue;
    }
    // Without events, libcurl polls the socket itself. So it reads an early response that has
    // arrived since, and does not lose it by a write that fails. A reset between that poll and the write
    // still hides the response (RFC 9112, 9.6; lib/transfer.c, Curl_readwrite): the outcome is then unknown.
    Act(events[i].data.fd, (events[i].events & EPOLLOUT) != 0 ? 0 : CURL_CSELECT_IN);
  }
  while (!wakes_.empty() && wakes_.begin()->first <= SystemClock().Now())
    Wake(wakes_.extract(wakes_.begin()).mapped());
  if (timer_ > SystemClock().Now()) return true;
  timer_ = kNever;
  Act(CURL_SOCKET_TIMEOUT, 0);
  // libcurl does not repeat a time that it has announced, even if that call came a moment too early.
  if (long next = -1; curl_multi_timeout(multi_.get(), &next) == CURLM_OK)
    OnTimer(nullptr, next, this);
  return true;
}

bool TransferLoop::TakeChanges() {
  eventfd_t ignored = 0;
  eventfd_read(changed_.get(), &ignored);
  absl::ReleasableMutexLock lock(&mutex_);
  const Transfers added = std::exchange(added_, {});
  const Transfers removed = std::exchange(removed_, {});
  const bool is_open = !is_stopped_;
  lock.Release();
  for (const auto& transfer : removed) GiveUp(transfer, "the caller has given up");
  for (const auto& transfer : added) BeginAttempt(transfer);
  return is_open;
}

void TransferLoop::Act(curl_socket_t socket, int events) {
  int left = 0;
  curl_multi_socket_action(multi_.get(), socket, events, &left);
  while (const CURLMsg* const ended = curl_multi_info_read(multi_.get(), &left)) {
    if (attempts_.contains(ended->easy_handle)) {
      EndAttempt(ended->easy_handle, ended->data.result);
      continue;
    }
    for (const auto& transfer : lookups_->End(ended->easy_handle, ended->data.result)) {
      transfer->NoteLookup();
      BeginAttempt(transfer);
    }
  }
}

void TransferLoop::BeginAttempt(const std::shared_ptr<Transfer>& transfer) {
  if (transfer->has_ended()) return;
  if (transfer->TimeLeft() <= Duration::zero())
    return transfer->End(transfer->Failure("no connection was ready in time"));
  auto attempt = std::make_unique<Attempt>(
      transfer, *final_options_, CaFileFor(transfer->origin()), connections_,
      [this, transfer] { WakeAfter(kFetchUploadPatience, transfer); });
  CURL* const handle = attempt->handle();
  if (handle == nullptr || curl_multi_add_handle(multi_.get(), handle) != CURLM_OK)
    return transfer->End(transfer->Failure(curl_easy_strerror(CURLE_FAILED_INIT)));
  attempts_.emplace(handle, std::move(attempt));
  handles_.emplace(transfer.get(), handle);
}

void TransferLoop::EndAttempt(CURL* handle, CURLcode code) {
  curl_multi_remove_handle(multi_.get(), handle);
  const std::unique_ptr<Attempt> attempt = std::move(attempts_.extract(handle).mapped());
  const std::shared_ptr<Transfer>& transfer = attempt->transfer();
  handles_.erase(transfer.get());
  switch (attempt->End(code)) {
    case Attempt::Next::kNothing:
      return;
    case Attempt::Next::kAttempt:
      return BeginAttempt(transfer);
    case Attempt::Next::kPause:
      return WakeAfter(transfer->NextPause(), transfer);
    case Attempt::Next::kLookup:
      return lookups_->Add(transfer);
  }
}

void TransferLoop::WakeAfter(Duration pause, const std::shared_ptr<Transfer>& transfer) {
  wakes_.emplace(TimeAfter(SystemClock().Now(), pause), transfer);
}

// Ends a pause, or checks an upload, which libcurl would continue until its timeout.
void TransferLoop::Wake(const std::shared_ptr<Transfer>& transfer) {
  const auto handle = handles_.find(transfer.get());
  if (handle == handles_.end()) return BeginAttempt(transfer);
  if (attempts_.at(handle->second)->IsUploadInVain())
    return EndAttempt(handle->second, CURLE_SEND_ERROR);
  WakeAfter(kFetchUploadPatience, transfer);
}

void TransferLoop::GiveUp(const std::shared_ptr<Transfer>& transfer, std::string_view why) {
  transfer->End(transfer->Failure(why));
  if (const auto handle = handles_.find(transfer.get()); handle != handles_.end())
    return EndAttempt(handle->second, CURLE_OPERATION_TIMEDOUT);
  lookups_->Remove(transfer);
}

const std::string& TransferLoop::CaFileFor(const Origin& origin) {
  const std::string& own = final_options_->ca_file;
  if (!own.empty() || !origin.url.starts_with("https:")) return own;
  if (!cas_.has_value()) cas_.emplace(DefaultCaFiles());
  return cas_->file();
}

}  // namespace quern::fetch
