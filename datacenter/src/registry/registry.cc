#include "quern/datacenter/registry.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/support/scoped_executor.h"
#include "registry/registry_parts.h"

namespace quern::datacenter {

std::string_view DatacenterStateName(DatacenterState state) {
  switch (state) {
    case DatacenterState::kRegistered:
      return "registered";
    case DatacenterState::kActive:
      return "active";
    case DatacenterState::kDraining:
      return "draining";
    case DatacenterState::kInactive:
      return "inactive";
  }
  return "unknown";
}

void RegistryParts::WatchClock() {
  context.table.Notify();
  context.executor->PostAfter(
      std::min<Duration>(context.options.renew_every / 2, std::chrono::seconds(1)),
      [this] { WatchClock(); });
}

Registry::Registry(Options options, cluster::ControlPlane& global, Executor& executor, Clock& clock,
                   Random& random, Logger& logger)
    : parts_(new RegistryParts{
          .context = {.options = std::move(options),
                      .executor = std::make_shared<support::ScopedExecutor>(executor),
                      .clock = clock,
                      .random = random,
                      .logger = logger},
          .global = global}) {}

Registry::~Registry() {
  parts_->Stop();
  parts_->store.SetWatching(false);
  parts_->editor.Cancel();
}

void Registry::Start() {
  QUERN_DCHECK(parts_->context.executor->IsCallerSerialized());
  parts_->store.SetWatching(true);
  parts_->WatchClock();
}

void Registry::Author(Authorship authorship) {
  parts_->author.Author(std::move(authorship), RecordAuthor::Role::kCoordinator);
}

void Registry::Yield() { parts_->author.Yield(); }

void Registry::Retire(DatacenterState last, std::function<void(Status)> done) {
  parts_->author.Retire(last, std::move(done));
}

void Registry::SetDrained(std::string_view id, bool drained, std::string_view to,
                          std::function<void(Status)> done) {
  parts_->editor.SetDrained(std::string(id), drained, std::string(to), std::move(done));
}

void Registry::SetLabels(std::string_view id, std::vector<std::string> labels,
                         std::function<void(Status)> done) {
  parts_->editor.SetLabels(std::string(id), std::move(labels), std::move(done));
}

void Registry::Refresh(std::string_view id, std::function<void(Status)> done) {
  parts_->editor.Refresh(std::string(id), std::move(done));
}

StatusOr<DatacenterInfo> Registry::Find(std::string_view id, Purpose purpose) const {
  return parts_->context.table.Find(id, purpose);
}

Status Registry::Check(std::string_view id, Purpose purpose) const {
  return parts_->context.table.Check(id, purpose);
}

std::vector<DatacenterInfo> Registry::All() const { return parts_->context.table.All(); }

void Registry::Observe(std::function<void()> changed) {
  parts_->context.executor->Post(
      [this, changed = std::move(changed)] { parts_->context.table.Observe(changed); });
}

}  // namespace quern::datacenter
