#include "lanes/lane_thread.h"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>

#include "quern/runtime/internal/start_thread.h"

namespace quern::remoting {

std::unique_ptr<LaneThread> LaneThread::New() {
  auto port = std::make_shared<LaneThreadPort>(
      LaneThreadPort{.epoll = Fd(::epoll_create1(EPOLL_CLOEXEC)),
                     .ready = Fd(::eventfd(1, EFD_NONBLOCK | EFD_CLOEXEC)),
                     .poller = SocketPoller::New()});
  if (!port->epoll.valid() || !port->ready.valid() || port->poller == nullptr) return nullptr;
  return std::make_unique<LaneThread>(std::move(port));
}

std::shared_ptr<LaneLoop> LaneThread::NewLoop(bool batching, std::function<size_t()> drain) {
  std::shared_ptr<LaneLoop> loop = LaneLoop::New(port_, batching, std::move(drain));
  if (loop != nullptr) loops_.push_back(loop);
  return loop;
}

Status LaneThread::Start(const std::string& name, std::function<std::shared_ptr<void>()> on_start) {
  return quern::internal::StartThread("I/O", thread_, [this, name, on_start = std::move(on_start)] {
    ::pthread_setname_np(::pthread_self(), name.c_str());
    const std::shared_ptr<void> kept = on_start();
    Run();
  });
}

bool LaneThread::Post(std::function<void()> work) {
  if (stopped_.load()) return false;
  {
    const ShortLock::Holder lock(lock_);
    posted_.push_back(std::move(work));
  }
  port_->poller->Wake();
  return true;
}

void LaneThread::RunPosted() {
  std::vector<std::function<void()>> posted;
  {
    const ShortLock::Holder lock(lock_);
    posted.swap(posted_);
  }
  for (const std::function<void()>& work : posted) work();
}

void LaneThread::Stop() {
  if (stopped_.exchange(true)) return;
  for (const std::shared_ptr<LaneLoop>& loop : loops_) loop->Stop();
  port_->poller->Wake();
  if (thread_.joinable()) thread_.join();
}

void LaneThread::Run() {
  std::vector<pollfd> wanted;
  std::optional<Time> tick_at;
  bool has_worked = false;  // after a mere tick, a spin would only take a core from the workers
  while (!stopped_.load()) {
    const Time now = SystemClock().Now();
    if (tick_at.has_value() && now >= *tick_at) {
      for (const std::shared_ptr<LaneLoop>& loop : loops_) loop->OnTick();
      tick_at.reset();
    }
    if (!tick_at.has_value() && std::ranges::any_of(loops_, &LaneLoop::needs_ticks)) {
      tick_at = now + LaneWatch::kTick;
    }
    wanted = {{.fd = port_->epoll.get(), .events = POLLIN, .revents = 0}};
    port_->poller->Wait(wanted, tick_at.has_value() ? std::optional(*tick_at - now) : std::nullopt,
                        has_worked);
    has_worked = wanted.front().revents != 0 && ReadLoops();
    for (const std::shared_ptr<LaneLoop>& loop : loops_) has_worked |= loop->WriteIfWoken();
    RunPosted();
  }
  RunPosted();
}

// Returns true if it has read something.
bool LaneThread::ReadLoops() {
  std::array<epoll_event, 8> events;
  const auto ready = static_cast<size_t>(
      std::max(0, ::epoll_wait(port_->epoll.get(), events.data(), events.size(), 0)));
  bool has_read = false;
  for (const epoll_event& event : std::span(events).first(ready)) {
    LaneLoop& loop = *static_cast<LaneLoop*>(event.data.ptr);
    if (!loop.BeginReadOnThread()) continue;
    ReadySockets sockets;
    has_read |= loop.Poll(&sockets);
    loop.Read(sockets);
  }
  return has_read;
}

}  // namespace quern::remoting
