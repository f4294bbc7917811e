// Selects one page of a listing of grains. One thread uses it.

#ifndef QUERN_RUNTIME_SRC_GRAIN_LOWEST_GRAINS_H_
#define QUERN_RUNTIME_SRC_GRAIN_LOWEST_GRAINS_H_

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "quern/runtime/grain_info.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

// Keeps the first `limit` grains after `after`, in whatever order they are added. It is a max-heap
// with one element more than the limit; the extra element shows that there is another page.
class LowestGrains {
 public:
  explicit LowestGrains(const GrainListOptions& options)
      : options_(options), limit_(std::clamp<size_t>(options.limit, 1, kGrainPageMax)) {}

  bool Wants(const GrainId& id) const {
    if (!options_.kind.empty() && id.kind != options_.kind) return false;
    if (options_.after.has_value() && id <= *options_.after) return false;
    return heap_.size() <= limit_ || id < heap_.front().id;
  }

  void Add(GrainInfo info) {
    if (!Wants(info.id)) return;
    heap_.push_back(std::move(info));
    std::ranges::push_heap(heap_, {}, &GrainInfo::id);
    if (heap_.size() <= limit_ + 1) return;
    std::ranges::pop_heap(heap_, {}, &GrainInfo::id);
    heap_.pop_back();
  }

  GrainPage Page() && {
    std::ranges::sort_heap(heap_, {}, &GrainInfo::id);
    GrainPage page;
    if (heap_.size() > limit_) {
      heap_.pop_back();
      page.next = heap_.back().id;
    }
    page.grains = std::move(heap_);
    return page;
  }

 private:
  const GrainListOptions& options_;
  const size_t limit_;
  std::vector<GrainInfo> heap_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_LOWEST_GRAINS_H_
