#include "network/send_pacer.h"

#include <algorithm>

#include "quern/remoting/limits.h"

namespace quern::remoting {

SendPacer::~SendPacer() {
  if (timer_ != 0) env_.executor.Cancel(timer_);
}

void SendPacer::OnTaken(const Outbox::Taken& taken) {
  if (!env_.wire.batching) return;
  messages_ += taken.of_workers;
  peers_ = std::max(peers_, taken.peers.size());
  if (timer_ != 0 || messages_ < limits::kDenseMessages || !TakeIsDense()) return;
  env_.outbox->SetBatching(true);
  Arm();
}

// Returns whether the traffic since the last call was dense.
bool SendPacer::TakeIsDense() {
  const Time now = env_.clock.Now();
  const auto gaps = static_cast<uint64_t>((now - std::exchange(since_, now)) / limits::kDenseGap);
  return std::exchange(messages_, 0) >= std::max(gaps, limits::kDenseMessages);
}

void SendPacer::Arm() {
  const auto peers = static_cast<Duration::rep>(std::exchange(peers_, 1));
  const Duration delay = std::min(limits::kBatchDelayPerPeer * peers, limits::kBatchDelayMax);
  timer_ = env_.executor.PostAfter(delay, [this] { OnTimer(); });
}

void SendPacer::OnTimer() {
  drain_();
  if (TakeIsDense()) return Arm();
  env_.outbox->SetBatching(false);
  timer_ = 0;
}

}  // namespace quern::remoting
