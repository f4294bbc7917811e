// A FlatTable is a hash table by 64-bit ids, with linear probing (Knuth, The Art of Computer Programming, 6.4,
// algorithms L and R). Each message passes several of them. It takes a fraction of the instructions of
// absl::flat_hash_map, and a look-up reads one place in memory, which can be prefetched without a lock.
//
// An id is never 0. Where it is a hash, several values may share it, and a predicate tells them apart.
//
// Users never include this header. Owner only, except for Prefetch(). A pointer to a value is valid until the
// next change.

#ifndef QUERN_RUNTIME_INTERNAL_FLAT_TABLE_H_
#define QUERN_RUNTIME_INTERNAL_FLAT_TABLE_H_

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "quern/runtime/internal/prefetch.h"
#include "quern/runtime/internal/shrinking.h"

namespace quern::internal {

template <typename Value>
class FlatTable {
 public:
  // Without a seed, the order of ForEach() is the same in each run of a program.
  FlatTable() { Resize(kSlotsMin); }
  // The seed keeps a peer from choosing ids that collide.
  explicit FlatTable(const void* seed) : seed_(reinterpret_cast<uintptr_t>(seed) * kGolden << 8) {
    Resize(kSlotsMin);
  }

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  // Returns the first value with that id which `matches` accepts, or null.
  template <typename Self, typename Matches>
  [[gnu::always_inline]] auto* Find(this Self& self, uint64_t id, const Matches& matches) {
    for (size_t place = self.HomeOf(id);; place = self.After(place)) {
      auto& slot = self.slots_[place];
      if (slot.id == 0) return decltype(&slot.value)();
      if (slot.id == id && matches(slot.value)) return &slot.value;
    }
  }
  template <typename Self>
  [[gnu::always_inline]] auto* Find(this Self& self, uint64_t id) {
    return self.Find(id, [](const Value&) { return true; });
  }

  // Adds a default value, even if that id has one.
  Value& Add(uint64_t id) {
    if (size_ >= size_max_) [[unlikely]]
      Resize(2 * slots_.size());
    ++size_;
    Slot& slot = FreeSlotFor(id);
    slot.id = id;
    return slot.value;
  }
  Value& operator[](uint64_t id) {
    Value* const found = Find(id);
    return found != nullptr ? *found : Add(id);
  }

  void Erase(const Value* value) { EraseAt(PlaceOf(value)); }
  void Erase(uint64_t id) {
    if (const Value* const found = Find(id)) Erase(found);
  }
  // `selects` may see a value twice.
  template <typename Selects>
  void EraseIf(const Selects& selects) {
    for (size_t place = 0; place <= mask_; ++place) {
      while (slots_[place].id != 0 && selects(slots_[place].value)) EraseAt(place);
    }
  }
  void Clear() {
    slots_.clear();
    size_ = 0;
    Resize(kSlotsMin);
  }

  // Frees the memory of a table that has lost most of its values.
  void ShrinkIfSparse() {
    if (slots_.size() > kSparseSlotsMin && size_ < slots_.size() / kSparseShare)
      Resize(std::bit_ceil(std::max(kSlotsMin, 4 * size_)));
  }

  // Calls `visit` with each id and value.
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (const Slot& slot : slots_) {
      if (slot.id != 0) visit(slot.id, slot.value);
    }
  }

  // Returns the least of up to `count` values that lie where `id` would be added. The table is not empty. A cache
  // that evicts this one stays evenly filled.
  template <typename Less>
  Value* LeastNear(uint64_t id, size_t count, const Less& less) {
    Value* least = nullptr;
    count = std::min(count, size_);
    for (size_t place = HomeOf(id); count > 0; place = After(place)) {
      if (slots_[place].id == 0) continue;
      if (least == nullptr || less(slots_[place].value, *least)) least = &slots_[place].value;
      --count;
    }
    return least;
  }

  // Begins to load the memory of a later Find(). Thread-safe: during a change it loads other memory, in vain.
  void Prefetch(uint64_t id) const {
    const uint64_t layout = std::atomic_ref(layout_).load(std::memory_order_relaxed);
    const uint64_t shift = layout >> kShiftAt;
    const uint64_t home = (id ^ SaltFor(shift)) * kGolden >> shift;
    const uintptr_t slot = (layout & ((uint64_t{1} << kShiftAt) - 1)) + home * sizeof(Slot);
    PrefetchToRead(std::bit_cast<const void*>(slot));
    PrefetchToRead(std::bit_cast<const void*>(slot + 2 * sizeof(Slot) - 1));
  }

 private:
  static constexpr size_t kLineBytes = 64;
  static constexpr size_t kSlotsMin = 4;
  static constexpr size_t kSparseSlotsMin = 64;
  static constexpr int kShiftAt = 56;                      // addresses leave the top byte free
  static constexpr uint64_t kGolden = 0x9E3779B97F4A7C15;  // spreads consecutive ids

  struct alignas(sizeof(uint64_t) + sizeof(Value) == kLineBytes ? kLineBytes
                                                                : 8) alignas(Value) Slot {
    uint64_t id = 0;  // 0: free
    Value value{};
  };

  // Each size has another order. Otherwise the values that are left after a walk which erases would pile up in
  // one part of a smaller table.
  uint64_t SaltFor(uint64_t shift) const { return seed_ + shift * kGolden; }
  size_t HomeOf(uint64_t id) const { return (id ^ salt_) * kGolden >> shift_; }
  size_t After(size_t place) const { return (place + 1) & mask_; }
  size_t PlaceOf(const Value* value) const {
    return (reinterpret_cast<uintptr_t>(value) - reinterpret_cast<uintptr_t>(slots_.data())) /
           sizeof(Slot);
  }

  Slot& FreeSlotFor(uint64_t id) {
    size_t place = HomeOf(id);
    while (slots_[place].id != 0) place = After(place);
    return slots_[place];
  }

  void EraseAt(size_t gap) {
    --size_;
    if (slots_[After(gap)].id != 0) gap = CloseGap(gap);
    slots_[gap] = {};
  }

  // Returns the place that is free afterwards.
  [[gnu::noinline]] size_t CloseGap(size_t gap) {
    for (size_t at = After(gap); slots_[at].id != 0; at = After(at)) {
      if (((at - HomeOf(slots_[at].id)) & mask_) < ((at - gap) & mask_)) continue;
      slots_[gap] = std::move(slots_[at]);
      gap = at;
    }
    return gap;
  }

  [[gnu::noinline]] void Resize(size_t slots) {
    std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(slots));
    mask_ = slots - 1;
    size_max_ = slots * 5 / 8;
    shift_ = static_cast<uint64_t>(std::countl_zero(uint64_t{mask_}));
    salt_ = SaltFor(shift_);
    for (Slot& slot : old) {
      if (slot.id != 0) FreeSlotFor(slot.id) = std::move(slot);
    }
    std::atomic_ref(layout_).store(reinterpret_cast<uintptr_t>(slots_.data()) | shift_ << kShiftAt,
                                   std::memory_order_relaxed);
  }

  std::vector<Slot> slots_;
  size_t mask_ = 0;
  uint64_t shift_ = 0;
  uint64_t salt_ = 0;
  size_t size_ = 0;
  size_t size_max_ = 0;
  uint64_t seed_ = 0;
  mutable uint64_t layout_ = 0;  // the address of the slots and the shift, for Prefetch()
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_FLAT_TABLE_H_
