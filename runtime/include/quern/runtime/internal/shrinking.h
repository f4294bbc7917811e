// Tools for tables that grow with the number of grains, and must give their memory back.
//
// Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_SHRINKING_H_
#define QUERN_RUNTIME_INTERNAL_SHRINKING_H_

#include <algorithm>
#include <cstddef>

namespace quern::internal {

inline constexpr size_t kSparseShare = 16;
inline constexpr size_t kSparseBucketsMin = 1024;
inline constexpr size_t kMassEndMin = 16'384;
// A table of past activations keeps so many of them after a mass end. Each may keep a page of memory.
inline constexpr size_t kKeptAfterMassEnd = 256;

// Frees the buckets of a hash table that has lost most of its entries. Invalidates its iterators.
template <typename Table>
void ShrinkIfSparse(Table& table) {
  const size_t buckets = table.bucket_count();
  if (buckets > kSparseBucketsMin && table.size() < buckets / kSparseShare) table.rehash(0);
}

// A MassEndWatch notices when a large number of grains has fallen to a small part of its peak.
class MassEndWatch {
 public:
  // Returns true once for each such fall, and again whenever the rest has fallen likewise.
  bool HasFallen(size_t grains) {
    peak_ = std::max(peak_, grains);
    if (peak_ < (is_falling_ ? kSparseShare : kMassEndMin) || grains > peak_ / kSparseShare)
      return false;
    peak_ = grains;
    is_falling_ = grains >= kSparseShare;
    return true;
  }

 private:
  size_t peak_ = 0;
  bool is_falling_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SHRINKING_H_
