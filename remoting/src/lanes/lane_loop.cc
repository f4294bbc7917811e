#include "lanes/lane_loop.h"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <utility>

#include "asio/io_limits.h"
#include "lanes/lane_stream.h"
#include "lanes/worker_sockets.h"
#include "quern/runtime/internal/wake_batch.h"

namespace quern::remoting {
namespace {

constexpr int kWritesForOthersMax = 2;
constexpr size_t kBytesPerEvent = 256;  // a read counts as a few small messages do

bool SetThreadWaits(const LaneThreadPort& thread, int operation, LaneLoop& loop, bool waits) {
  epoll_event event{.events = EPOLLONESHOT | (waits ? EPOLLIN : 0U), .data = {.ptr = &loop}};
  return ::epoll_ctl(thread.epoll.get(), operation, loop.descriptor(), &event) == 0;
}

}  // namespace

std::shared_ptr<LaneLoop> LaneLoop::New(std::shared_ptr<LaneThreadPort> thread, bool batching,
                                        std::function<size_t()> drain) {
  Fd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (!epoll.valid()) return nullptr;
  auto loop =
      std::make_shared<LaneLoop>(std::move(epoll), std::move(thread), batching, std::move(drain));
  return SetThreadWaits(*loop->thread_, EPOLL_CTL_ADD, *loop, true) ? loop : nullptr;
}

LaneLoop::LaneLoop(Fd epoll, std::shared_ptr<LaneThreadPort> thread, bool batching,
                   std::function<size_t()> drain)
    : epoll_(std::move(epoll)),
      thread_(std::move(thread)),
      batching_(batching),
      drain_(std::move(drain)) {}

// ---- Writing

void LaneLoop::OnQueued(Queued what) {
  if (!dirty_.load()) dirty_.store(true);
  WorkerSockets* const worker = WorkerSockets::OfThread();
  if (worker == nullptr) return WakeThread();
  worker->OnSent(*this);
  const bool is_busy = busy();
  if (is_busy && batching_ && what != Queued::kFull) return;
  const bool may_hold_lock = what == Queued::kNotice || worker->reading();
  may_hold_lock || (is_busy && what == Queued::kTell) ? WakeThread() : Write();
}

void LaneLoop::OnHandled() {
  WorkerSockets* const worker = busy() ? WorkerSockets::OfThread() : nullptr;
  if (worker != nullptr) worker->OnSent(*this);
}

void LaneLoop::Write() {
  if (!dirty_.load()) return;
  wanted_.store(true);
  for (int writes = 0; wanted_.load(); ++writes) {
    if (writes > kWritesForOthersMax) return WakeThread();
    if (writing_.exchange(true)) return;
    wanted_.store(false);
    dirty_.store(false);
    size_t messages = 0;
    {
      const ShortLock::Holder lock(lock_);
      if (!stopped_.load()) messages = drain_();
    }
    writing_.store(false);
    Count(messages);
  }
}

void LaneLoop::WakeThread() {
  if (!woken_.load() && !woken_.exchange(true)) thread_->poller->Wake();
}

bool LaneLoop::WriteIfWoken() {
  if (!woken_.load() || !woken_.exchange(false)) return false;
  Write();
  return true;
}

// ---- Watching

// Returns the result of `change`, and brings the LaneThread in line with it.
template <typename Change>
bool LaneLoop::ChangeWatch(Change change) {
  bool result = false;
  bool begins_ticks = false;
  {
    const ShortLock::Holder lock(watch_lock_);
    if (stopped_.load()) return false;
    result = change();
    if (watch_.wants_thread() != thread_waits_) {
      // If the kernel refuses to end the wait, the thread only wakes once in vain.
      const bool waits = !thread_waits_;
      thread_waits_ = SetThreadWaits(*thread_, EPOLL_CTL_MOD, *this, waits) && waits;
      if (thread_waits_ != waits) begins_ticks = !unwatched_.exchange(true);
    }
    if (watch_.busy() != busy()) begins_ticks |= !busy_.exchange(watch_.busy());
  }
  if (begins_ticks) thread_->poller->Wake();
  return result;
}

void LaneLoop::Count(size_t events) {
  const Time now = SystemClock().Now();
  ChangeWatch([&] { return watch_.Count(events, now), true; });
}

LaneWatch::Wait LaneLoop::BeginWait(const LaneWatch::Visit& visit,
                                    const std::shared_ptr<SocketPoller>& poller) {
  LaneWatch::Wait wait = LaneWatch::Wait::kRefused;
  ChangeWatch([&] {
    wait = watch_.BeginWait(visit);
    if (wait == LaneWatch::Wait::kNext) next_ = poller;
    return true;
  });
  return wait;
}

bool LaneLoop::EndWait(const void* worker, bool readable, Time now) {
  return ChangeWatch([&] { return watch_.EndWait(worker, readable, now); });
}

bool LaneLoop::BeginReadBetweenTurns(const LaneWatch::Visit& visit) {
  return ChangeWatch([&] { return watch_.BeginReadBetweenTurns(visit); });
}

bool LaneLoop::BeginReadOnThread() {
  return ChangeWatch([&] {
    thread_waits_ = false;  // EPOLLONESHOT
    return watch_.BeginReadOnThread();
  });
}

void LaneLoop::Leave(const void* worker) {
  ChangeWatch([&] { return watch_.Leave(worker), true; });
}

void LaneLoop::OnTick() {
  if (unwatched_.load() && unwatched_.exchange(false) && BeginReadOnThread()) {
    ReadySockets sockets;
    Poll(&sockets);
    Read(sockets);  // its end asks the kernel again
  }
  if (!busy()) return;
  ChangeWatch([&] { return watch_.OnTick(), true; });
  Write();
}

// ---- Reading

bool LaneLoop::Watch(LaneStream& socket, uint32_t events) {
  const int fd = socket.descriptor();
  epoll_event event{.events = events, .data = {.fd = fd}};
  if (events == 0) {
    return sockets_.erase(fd) == 0 || ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr) == 0;
  }
  const int operation = sockets_.try_emplace(fd, &socket).second ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  return ::epoll_ctl(epoll_.get(), operation, fd, &event) == 0;
}

bool LaneLoop::Poll(ReadySockets* ready) const {
  const int count = ::epoll_wait(epoll_.get(), ready->events.data(),
                                 static_cast<int>(ready->events.size()), /*timeout=*/0);
  ready->count = static_cast<size_t>(std::max(0, count));
  return count > 0;
}

// An event may be out of date, or that of an earlier socket with the same descriptor. The socket then
// finds nothing to do.
void LaneLoop::Read(const ReadySockets& ready) {
  using quern::internal::WakeBatch;
  const WakeBatch wake_ups(WakeBatch::Lasts::kBriefly);  // a woken worker must find the loop free
  size_t bytes = 0;
  for (const epoll_event& event : std::span(ready.events).first(ready.count)) {
    const ShortLock::Holder reading(read_lock_);
    const ShortLock::Holder lock(lock_);
    const auto found = sockets_.find(int{event.data.fd});
    if (found == sockets_.end() || stopped_.load()) continue;
    buffer_.resize(limits::kTurnBytes);
    LaneStream* const socket = found->second;
    serving_ = socket;
    bytes += socket->Serve(event.events, buffer_);
    serving_ = nullptr;
  }
  const Time now = SystemClock().Now();
  std::shared_ptr<SocketPoller> next;
  ChangeWatch([&] {
    watch_.EndRead(bytes, now);
    watch_.Count(ready.count + bytes / kBytesPerEvent, now);
    next = std::move(next_);
    return true;
  });
  if (next != nullptr) next->Wake();
}

void LaneLoop::Stop() {
  stopped_.store(true);
  // Workers that wait for the loop wake up and forget it.
  epoll_event event{.events = EPOLLIN, .data = {.fd = -1}};
  ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, thread_->ready.get(), &event);
  {
    const ShortLock::Holder lock(watch_lock_);
    if (next_ != nullptr) std::exchange(next_, nullptr)->Wake();
  }
  const ShortLock::Holder reading(read_lock_);
  const ShortLock::Holder lock(lock_);
}

}  // namespace quern::remoting
