#include "lanes/worker_sockets.h"

#include <algorithm>
#include <chrono>

#include "quern/remoting/limits.h"

namespace quern::remoting {
namespace {

constexpr int kEmptyReadsMax = 8;

}  // namespace

WorkerSockets* WorkerSockets::OfThread() {
  Slot* const slot = SlotOfThread();
  if (slot == nullptr) return nullptr;
  if (*slot == nullptr) [[unlikely]] {
    if (auto poller = SocketPoller::New())
      *slot = std::make_unique<WorkerSockets>(std::move(poller));
  }
  return static_cast<WorkerSockets*>(slot->get());
}

WorkerSockets::~WorkerSockets() {
  for (const Visited& visited : loops_) visited.loop->Leave(this);
}

void WorkerSockets::OnSent(LaneLoop& loop) {
  for (Visited& visited : loops_) {
    if (visited.loop.get() != &loop) continue;
    visited.has_sent = visited.unwritten = true;
    return;
  }
  loops_.push_back({.loop = loop.shared_from_this()});
}

void WorkerSockets::WriteAll() {
  for (Visited& visited : loops_) {
    if (std::exchange(visited.unwritten, false)) visited.loop->Write();
  }
}

LaneWatch::Visit WorkerSockets::VisitOf(Visited& visited, Time now) const {
  return {.worker = this,
          .has_sent = std::exchange(visited.has_sent, false),
          .others_idle = others_idle_,
          .now = now};
}

bool WorkerSockets::Flush(bool others_idle) {
  others_idle_ = others_idle;
  WriteAll();
  return !loops_.empty();
}

void WorkerSockets::Wait(std::optional<Duration> timeout) {
  const Time began = SystemClock().Now();
  descriptors_.clear();
  std::erase_if(loops_, [&](Visited& visited) {
    const LaneWatch::Wait wait = visited.loop->BeginWait(VisitOf(visited, began), poller_);
    if (wait == LaneWatch::Wait::kRefused) return true;
    visited.is_next = wait == LaneWatch::Wait::kNext;
    const int descriptor = visited.is_next ? -1 : visited.loop->descriptor();  // poll(2) skips -1
    descriptors_.push_back({.fd = descriptor, .events = POLLIN, .revents = 0});
    return false;
  });
  if (loops_.empty()) return;
  WaitForDescriptors(timeout);
  served_at_ = SystemClock().Now();
  size_t next = 0;
  std::erase_if(loops_, [&](Visited& visited) {
    const bool readable = descriptors_[next++].revents != 0;
    if (visited.is_next) return false;
    visited.to_read = visited.loop->EndWait(this, readable, served_at_);
    return !visited.to_read;
  });
  if (loops_.empty()) ready_.count = 0;
}

// With one loop, the spin asks for its sockets at once, which saves a system call per message.
void WorkerSockets::WaitForDescriptors(std::optional<Duration> timeout) {
  if (loops_.size() > 1 || loops_.front().is_next) {
    return poller_->Wait(descriptors_, timeout, !std::ranges::all_of(loops_, &Visited::is_next));
  }
  poller_->Wait(descriptors_, timeout, [this] { return loops_.front().loop->Poll(&ready_); });
  if (ready_.count > 0) descriptors_.front().revents = POLLIN;
}

// A delivery may send, and so add to the list.
void WorkerSockets::Read() {
  set_reading(true);
  for (size_t i = 0; i < loops_.size(); ++i) {  // NOLINT(modernize-loop-convert): see above
    if (!std::exchange(loops_[i].to_read, false)) continue;
    LaneLoop& loop = *loops_[i].loop;
    const bool is_ready = ready_.count > 0 || loop.Poll(&ready_);
    loops_[i].empty_reads = is_ready ? 0 : loops_[i].empty_reads + 1;
    loop.Read(ready_);
    ready_.count = 0;
  }
  set_reading(false);
}

void WorkerSockets::Serve(bool others_idle) {
  if (loops_.empty()) return;
  const Time now = SystemClock().Now();
  // Each loop costs a write, so the delay grows with their number.
  const Duration delay =
      std::min(limits::kBatchDelayPerPeer * std::ssize(loops_), limits::kBatchDelayMax);
  if (now - served_at_ < delay) return;
  others_idle_ = others_idle;
  WriteAll();
  std::erase_if(loops_, [&](Visited& visited) {
    const bool expects = visited.has_sent || visited.empty_reads < kEmptyReadsMax;
    visited.to_read = expects && visited.loop->busy() &&
                      visited.loop->BeginReadBetweenTurns(VisitOf(visited, now));
    if (!visited.to_read) visited.loop->Leave(this);
    return !visited.to_read;
  });
  Read();
  served_at_ = SystemClock().Now();
}

}  // namespace quern::remoting
