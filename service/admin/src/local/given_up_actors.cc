#include "local/given_up_actors.h"

#include <chrono>

#include "quern/runtime/internal/actor_given_up.h"
#include "quern/runtime/system.h"

namespace quern::admin {
namespace {

// The event precedes the stop, so an actor that runs within this time may be the failed one.
constexpr Duration kGivenUpStopsWithin = std::chrono::seconds(1);

}  // namespace

GivenUpActors::GivenUpActors(System& system)
    : inspector_(system.Service<Inspector>()),
      subscription_(system.events().Subscribe<quern::internal::ActorGivenUp>(
          [this](const quern::internal::ActorGivenUp& given_up) {
            const absl::MutexLock lock(&mutex_);
            std::erase_if(actors_, [&](const Actor& one) { return one.path == given_up.path; });
            if (actors_.size() == kKeptMax) actors_.pop_front();
            actors_.push_back({given_up.path, given_up.because, SystemClock().Now()});
          })) {}

std::vector<GivenUpActors::Actor> GivenUpActors::Missing() {
  std::vector<Actor> missing;
  {
    const absl::MutexLock lock(&mutex_);
    missing.assign(actors_.begin(), actors_.end());
  }
  std::erase_if(missing, [this](const Actor& actor) {
    if (SystemClock().Now() - actor.at < kGivenUpStopsWithin) return false;
    const std::vector<ListedActor> found = inspector_.Actors(
        {.path = actor.path, .depth = ActorQuery::Depth::kItself}, Duration::zero());
    if (found.empty() || found.front().info.state != "running") return false;
    const absl::MutexLock lock(&mutex_);
    std::erase_if(actors_,
                  [&](const Actor& one) { return one.path == actor.path && one.at == actor.at; });
    return true;
  });
  return missing;
}

size_t GivenUpActors::Dismiss(std::string_view path) {
  while (path.ends_with('/')) path.remove_suffix(1);
  const std::string below = std::string(path) + "/";
  const absl::MutexLock lock(&mutex_);
  return std::erase_if(
      actors_, [&](const Actor& one) { return one.path == path || one.path.starts_with(below); });
}

}  // namespace quern::admin
