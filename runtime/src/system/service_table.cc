#include "system/service_table.h"

#include <ranges>

namespace quern::internal {

SystemService* ServiceTable::Find(const void* type) const {
  for (const auto& [its_type, service] : services_) {
    if (its_type == type) return service.get();
  }
  return nullptr;
}

SystemService& ServiceTable::Get(const void* type, absl::FunctionRef<SystemService*()> make) {
  if (const absl::MutexLock lock(&mutex_); SystemService* found = Find(type)) return *found;
  std::unique_ptr<SystemService> made(make());
  SystemService& service = *made;
  {
    const absl::MutexLock lock(&mutex_);
    if (SystemService* found = Find(type)) return *found;
    services_.emplace_back(type, std::move(made));
    if (!stopped_) return service;
  }
  service.Stop();
  return service;
}

std::vector<SystemService*> ServiceTable::All() const {
  const absl::MutexLock lock(&mutex_);
  std::vector<SystemService*> all;
  all.reserve(services_.size());
  for (const auto& [type, service] : services_) all.push_back(service.get());
  return all;
}

void ServiceTable::Stop() {
  std::vector<SystemService*> running;
  {
    const absl::MutexLock lock(&mutex_);
    if (std::exchange(stopped_, true)) return;
    for (const auto& [type, service] : services_) running.push_back(service.get());
  }
  for (SystemService* service : std::views::reverse(running)) service->Stop();
}

void ServiceTable::Destroy() {
  for (;;) {
    std::unique_ptr<SystemService> latest;  // its destructor runs without the lock
    const absl::MutexLock lock(&mutex_);
    if (services_.empty()) return;
    latest = std::move(services_.back().second);
    services_.pop_back();
  }
}

}  // namespace quern::internal
