#include "local/waiting.h"

#include <absl/container/inlined_vector.h>

namespace quern::channel {

struct Aftermath::Rare {
  absl::InlinedVector<NetworkWake, 2> wakes;
  absl::InlinedVector<std::shared_ptr<void>, 2> kept;
};

void Aftermath::Keep(std::shared_ptr<void> object) { rare().kept.push_back(std::move(object)); }

void Aftermath::Add(const NetworkWake& wake) { rare().wakes.push_back(wake); }

Aftermath::Rare& Aftermath::rare() {
  if (rare_ == nullptr) rare_ = new Rare;
  return *rare_;
}

void Aftermath::UnparkAll() {
  // A call may end as soon as it is woken, so its link is read first.
  while (first_ != nullptr) std::exchange(first_, first_->next_woken_)->parker_.Unpark();
}

[[gnu::noinline]] void Aftermath::RunRare() {
  const std::unique_ptr<Rare> work(std::exchange(rare_, nullptr));
  for (const NetworkWake& wake : work->wakes) (*wake)();
}

}  // namespace quern::channel
