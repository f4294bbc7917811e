// Random samples from a Random, so that simulations repeat them. A pure function.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_SAMPLE_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_SAMPLE_H_

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "quern/runtime/random.h"

namespace quern::gossip {

// Keeps at most `count` random elements, in random order (Fisher-Yates).
template <typename T>
void KeepSample(size_t count, Random& random, std::vector<T>* items) {
  count = std::min(count, items->size());
  for (size_t i = 0; i < count; ++i) {
    const size_t chosen = i + random.Below(items->size() - i);
    if (chosen != i) std::swap((*items)[i], (*items)[chosen]);
  }
  items->erase(items->begin() + static_cast<std::ptrdiff_t>(count), items->end());
}

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_SAMPLE_H_
