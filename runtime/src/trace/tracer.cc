#include "trace/tracer.h"

#include <utility>

#include "quern/runtime/internal/cause.h"
#include "scheduler/environment.h"

namespace quern::internal {

std::atomic<int> Tracer::running_in_process_{0};

Tracer* Tracer::Running(const Environment& system) {
  if (system.stopped()) return nullptr;  // or forked: the exporter's thread is in the parent
  Tracer* const tracer = system.options().extensions.Find<Tracer>();
  if (tracer == nullptr) return nullptr;
  return tracer->state_.load(std::memory_order_acquire) == State::kRunning ? tracer : nullptr;
}

Status Tracer::Start(TracingOptions options) {
  if (options.exporter == nullptr) {
    return absl::InvalidArgumentError("start tracing: TracingOptions::exporter is null");
  }
  if (!(options.sample >= 0 && options.sample <= 1)) {
    return absl::InvalidArgumentError(
        "start tracing: the sample must be a share from 0 to 1, such as 0.01");
  }
  const absl::MutexLock lock(&mutex_);
  const State state = state_.load(std::memory_order_relaxed);
  if (state == State::kRunning) {
    return absl::AlreadyExistsError("start tracing: the system records spans already");
  }
  if (state == State::kStopped) {
    return StopError("start tracing: the system has stopped");
  }
  options_ = std::move(options);
  // Counted first: otherwise the stop of another tracer could hide this one from the end of a span.
  running_in_process_.fetch_add(1, std::memory_order_relaxed);
  state_.store(State::kRunning, std::memory_order_release);
  return absl::OkStatus();
}

void Tracer::Stop() {
  {
    const absl::MutexLock lock(&mutex_);
    if (state_.exchange(State::kStopped, std::memory_order_relaxed) != State::kRunning) return;
  }
  running_in_process_.fetch_sub(1, std::memory_order_relaxed);
  open_spans_.Clear();
  exporter().Stop();
}

void Tracer::AddMetrics(MetricsSnapshot& snapshot) const {
  if (state_.load(std::memory_order_acquire) == State::kRunning) exporter().AddMetrics(snapshot);
}

bool Tracer::SamplesNewTrace(Random& random) const {
  if (options_.sample == 0) return false;
  constexpr double kBelowOne = 0x1p-53;  // makes a number in [0, 1) of 53 random bits
  return static_cast<double>(random.Next() >> 11) * kBelowOne < options_.sample;
}

}  // namespace quern::internal
