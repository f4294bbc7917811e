#include "lane.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include <absl/cleanup/cleanup.h>

#include "quern/runtime/internal/start_thread.h"

namespace quern::postgres {
namespace {

// A further connection is opened for a job that has waited for this time. It is closed after its
// lifetime, so a lane shrinks again.
constexpr Duration kOverflowAfter = std::chrono::milliseconds(50);
constexpr Duration kOverflowLifetime = std::chrono::minutes(1);
constexpr Duration kOverflowRetryAfter = std::chrono::seconds(1);
constexpr Duration kLoginStopCheckEvery = std::chrono::milliseconds(100);

}  // namespace

Lane::~Lane() {
  {
    const absl::MutexLock lock(&mutex_);
    stops_ = true;
    changed_.SignalAll();
  }
  for (std::thread& thread : threads_) thread.join();
}

void Lane::Push(Duration timeout, Task run) {
  const Time now = SystemClock().Now();
  Job job{now, TimeAfter(now, timeout), std::move(run)};
  absl::ReleasableMutexLock lock(&mutex_);
  const Status started = stops_ ? absl::CancelledError("the state store is closed") : AddThread();
  if (stops_ || threads_.empty()) {
    lock.Release();
    return job.run(started);
  }
  ++unfinished_;
  jobs_.push_back(std::move(job));
  changed_.SignalAll();
}

Status Lane::AddThread() {
  if (unfinished_ < threads_.size() || threads_.size() == connections_max_) return absl::OkStatus();
  std::thread thread;
  Status started = internal::StartThread(
      "the state store", thread,
      [this, is_first = threads_.empty()] { is_first ? Serve() : ServeOverflow(); });
  if (started.ok()) threads_.push_back(std::move(thread));
  return started;
}

void Lane::Serve() {
  std::unique_ptr<Connection> connection;
  while (const std::optional<Job> job = Take(kNever)) RunJob(*job, connection);
}

// It connects before it takes a job, because the server may only lack room for one more connection.
void Lane::ServeOverflow() {
  for (;;) {
    absl::ReleasableMutexLock turn(&growth_);
    std::unique_ptr<Connection> connection;
    for (Duration pause = {}; connection == nullptr; pause = kOverflowRetryAfter) {
      if (!AwaitOverflow(pause)) return;
      connection = Connect().value_or(nullptr);
    }
    const Time end = SystemClock().Now() + kOverflowLifetime;
    std::optional<Job> job = Take(SystemClock().Now());
    turn.Release();
    for (;;) {
      if (job.has_value()) RunJob(*std::exchange(job, std::nullopt), connection);
      if (connection == nullptr || stops_ || SystemClock().Now() >= end) break;
      job = Take(end);
    }
  }
}

bool Lane::AwaitOverflow(Duration pause) {
  const absl::MutexLock lock(&mutex_);
  const Time earliest = TimeAfter(SystemClock().Now(), pause);
  while (!stops_) {
    const Time due = jobs_.empty() ? kNever : jobs_.front().queued + kOverflowAfter;
    if (!changed_.WaitUntil(mutex_, std::max(due, earliest))) return true;
  }
  return false;
}

std::optional<Lane::Job> Lane::Take(Time end) {
  const absl::MutexLock lock(&mutex_);
  while (jobs_.empty()) {
    if (stops_ || !changed_.WaitUntil(mutex_, end)) return std::nullopt;
  }
  Job job = std::move(jobs_.front());
  jobs_.pop_front();
  return job;
}

StatusOr<std::unique_ptr<Connection>> Lane::Connect() const {
  return Connection::Open(address_,
                          [this] { return stops_ ? Duration::zero() : kLoginStopCheckEvery; });
}

void Lane::RunJob(const Job& job, std::unique_ptr<Connection>& connection) {
  const absl::Cleanup finish = [this] { --unfinished_; };
  const auto fail = [&](std::string_view why) {
    job.run(WithReason(absl::UnavailableError(address_.ToString().append(": ").append(why)),
                       Reason::kStorageUnavailable));
  };
  if (stops_) return job.run(absl::CancelledError("the state store is closed"));
  if (job.deadline <= SystemClock().Now()) return fail("the timeout has passed in the queue");
  if (connection == nullptr || !connection->IsOpen()) {
    connection.reset();
    StatusOr<std::unique_ptr<Connection>> opened = Connect();
    if (!opened.ok()) return fail(std::string(opened.status().message()));
    connection = *std::move(opened);
  }
  const Time began = SystemClock().Now();
  Session session(*connection, address_, job.deadline - began, &stops_);
  job.run(&session);
  // A job that began shortly before its deadline says nothing about the server.
  const auto overtime = [&] {
    if (stops_ || connection->IsUnreachable()) return Duration::zero();
    return std::min(began + kSilenceMin - SystemClock().Now(), kLoginStopCheckEvery);
  };
  if (session.is_lost() && !connection->Recover(overtime)) connection.reset();
}

}  // namespace quern::postgres
