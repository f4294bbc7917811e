// The traits of each PlacementStrategy and GrainScope. Views store their numbers, so a new
// one goes at the end of its enum. The compiler then asks for its case here. Pure functions.

#ifndef QUERN_CLUSTER_INTERNAL_PLACEMENT_TRAITS_H_
#define QUERN_CLUSTER_INTERNAL_PLACEMENT_TRAITS_H_

#include <cstdint>
#include <string_view>

#include "quern/runtime/placement.h"

namespace quern::cluster::internal {

struct StrategyTraits {
  std::string_view in_words{};
  bool stays_on_join = false;  // its grains do not move to a member that joins
};

constexpr StrategyTraits TraitsOf(PlacementStrategy strategy) {
  switch (strategy) {
    case PlacementStrategy::kHash:
      return {.in_words = "by the hash of its identity"};
    case PlacementStrategy::kLocal:
      return {.in_words = "on the node that calls it first", .stays_on_join = true};
    case PlacementStrategy::kRandom:
      return {.in_words = "at random"};
    case PlacementStrategy::kRoundRobin:
      return {.in_words = "on each node in turn"};
    case PlacementStrategy::kLeastLoaded:
      return {.in_words = "on a node with little load"};
  }
  return {};
}

constexpr bool IsKnown(PlacementStrategy strategy) { return !TraitsOf(strategy).in_words.empty(); }

constexpr bool IsKnown(GrainScope scope) {
  switch (scope) {
    case GrainScope::kAutomatic:
    case GrainScope::kDatacenter:
    case GrainScope::kGlobal:
      return true;
  }
  return false;
}

template <typename Enum>
constexpr uint32_t CountOf() {
  uint32_t count = 0;
  while (IsKnown(static_cast<Enum>(count))) ++count;
  return count;
}

// Returns the value with this number, or the default for one that only a newer version knows.
template <typename Enum>
constexpr Enum FromStored(uint32_t number) {
  return static_cast<Enum>(number < CountOf<Enum>() ? number : 0);
}

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_PLACEMENT_TRAITS_H_
