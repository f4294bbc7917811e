#include "named/named_kinds.h"

#include <chrono>
#include <span>
#include <utility>

#include "actor/spawn_durations.h"
#include "named/name_grain.h"

namespace quern::internal {
namespace {

// How long a name stays active without an actor, so that repeated calls cost no write.
constexpr Duration kFreeNameIdle = std::chrono::seconds(30);

}  // namespace

Status NamedKind::Host(System& system, const HostedActorKind& actors, NamedKindOptions options) {
  const std::string what =
      "host the named actors of kind \"" + std::string(actors.wire->kind) + "\": ";
  if (options.move_timeout < Duration::zero()) {
    return absl::InvalidArgumentError(what + "move_timeout must not be negative");
  }
  if (Status valid = CheckHosted(options.actor); !valid.ok()) return valid;
  const auto kind = std::make_shared<NamedKind>(actors, std::move(options));
  if (actors.wire->kind.empty() || !GrainId(kind->kind_, "name").Validate().ok()) {
    return absl::InvalidArgumentError(what + "the kind needs 1 to 52 characters of a-z 0-9 . _ -");
  }
  GrainOptions grains{.idle_timeout = kFreeNameIdle, .placement = kind->placement_};
  grains.placement.relocation = Relocation::kEager;
  grains.placement.home_state = HomeState::kGlobalStore;  // no failover may undo a spawn or a stop
  grains.placement.disable_relocation_of = [kind](std::string_view name) {
    return kind->IsPinned(name);
  };
  const auto make = [kind] {
    auto grain = std::make_unique<NameGrain>(*kind);
    NameGrain* const self = grain.get();
    return GrainInstance{std::move(grain), self};
  };
  const Status hosted = HostGrain(
      system.core(), {kind->kind_, &kind->handlers_, &kind->wire_, make}, std::move(grains));
  if (!absl::IsAlreadyExists(hosted)) return hosted;
  return absl::AlreadyExistsError(what + "it is hosted already");
}

NamedKind::NamedKind(const HostedActorKind& actors, NamedKindOptions options)
    : kind_(std::string(kNamedKindPrefix) + std::string(actors.wire->kind)),
      actors_{actors.wire, actors.spawn,
              std::make_shared<const HostedActorOptions>(std::move(options.actor))},
      placement_(std::move(options.placement)),
      move_timeout_(options.move_timeout) {
  for (const WireEntry& entry : std::span(actors.wire->entries, actors.wire->count)) {
    wire_entries_.push_back(entry);
    signatures_.push_back(entry.signature);
    thunks_.push_back(&NameGrain::Forward);
  }
  const HandlerTable& own = kHandlerTable<NameGrain, NameApi>;
  for (uint16_t i = 0; i < own.count; ++i) {
    wire_entries_.push_back(kWireTable<NameApi>.entries[i]);
    signatures_.push_back(own.signatures[i]);
    thunks_.push_back(own.thunks[i]);
  }
  const auto count = static_cast<uint16_t>(signatures_.size());
  handlers_ = {.signatures = signatures_.data(), .thunks = thunks_.data(), .count = count};
  wire_ = {.kind = kind_, .entries = wire_entries_.data(), .count = count};
}

bool NamedKind::IsPinned(std::string_view name) const {
  if (placement_.disable_relocation) return true;
  if (placement_.disable_relocation_of && placement_.disable_relocation_of(name)) return true;
  absl::MutexLock lock(&mutex_);
  return pinned_.contains(name);
}

void NamedKind::Pin(const std::string& name) {
  absl::MutexLock lock(&mutex_);
  pinned_.insert(name);
}

void NamedKind::Unpin(const std::string& name) {
  absl::MutexLock lock(&mutex_);
  pinned_.erase(name);
}

}  // namespace quern::internal
