#include "messaging/callback_gate.h"

#include "quern/gossip/registration.h"

namespace quern::gossip {
namespace {

constexpr int kStepsMax = 256;  // in a row; then other handlers have their turn

}  // namespace

std::function<void()> CallbackGate::Trigger() {
  return [weak = weak_from_this()] {
    if (const auto gate = weak.lock()) gate->Request();
  };
}

void CallbackGate::Request() {
  {
    const absl::MutexLock lock(&mutex_);
    requested_ = true;
    if (closed_ || std::exchange(posted_, true)) return;
  }
  bridge_->handlers().Post([weak = weak_from_this()] {
    if (const auto gate = weak.lock()) gate->Run();
  });
}

bool CallbackGate::MayStep(bool again) {
  const absl::MutexLock lock(&mutex_);
  running_ = (std::exchange(requested_, false) || again) && !closed_;
  return running_;
}

void CallbackGate::Run() {
  bool again = false;
  for (int i = 0; i < kStepsMax && MayStep(again); ++i) {
    // After an exception, the step is called again for what remains of its work.
    if (!bridge_->Guard([&] { again = step_(); }).ok()) again = true;
  }
  {
    const absl::MutexLock lock(&mutex_);
    running_ = posted_ = false;
    again = again || requested_;
  }
  ended_.NotifyAll();
  if (again) Request();
}

void CallbackGate::Close() {
  const auto closed_and_idle = [this] {
    const absl::MutexLock lock(&mutex_);
    closed_ = true;
    return !running_;
  };
  if (closed_and_idle() || bridge_->handlers().InJob()) return;
  bridge_->Await(ended_, kNever, closed_and_idle, {}, Bridge::WaitKind::kFinal).IgnoreError();
}

Registration& Registration::operator=(Registration&& other) noexcept {
  if (this == &other) return *this;
  Cancel();
  gate_ = std::move(other.gate_);
  return *this;
}

void Registration::Cancel() {
  if (const auto gate = std::exchange(gate_, nullptr)) gate->Close();
}

}  // namespace quern::gossip
