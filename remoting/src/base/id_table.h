// A hash table by request id, with linear probing (Knuth, The Art of Computer Programming, 6.4, algorithms L
// and R). Each ask enters and leaves two of them. For these short lives absl::flat_hash_map takes several times
// the instructions. Used by one owner.

#ifndef QUERN_REMOTING_SRC_BASE_ID_TABLE_H_
#define QUERN_REMOTING_SRC_BASE_ID_TABLE_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace quern::remoting {

template <typename Value>
class IdTable {
 public:
  size_t size() const { return size_; }
  bool Contains(uint64_t id) const { return slots_[PlaceOf(id)].value.has_value(); }

  // Returns null if there is none. The result is valid until the next change.
  Value* Find(uint64_t id) {
    std::optional<Value>& value = slots_[PlaceOf(id)].value;
    return value.has_value() ? &*value : nullptr;
  }

  // Adds or replaces a value.
  template <typename... Args>
  void Put(uint64_t id, Args&&... args) {
    if (2 * size_ > mask_) Grow();
    Slot& slot = slots_[PlaceOf(id)];
    if (!slot.value.has_value()) ++size_;
    slot.id = id;
    slot.value.emplace(std::forward<Args>(args)...);
  }

  void Erase(uint64_t id) {
    const size_t place = PlaceOf(id);
    if (!slots_[place].value.has_value()) return;
    --size_;
    slots_[place].value.reset();
    if (slots_[After(place)].value.has_value()) CloseGap(place);
  }

  // Returns the ids whose values `selects` accepts, in any order.
  template <typename Predicate>
  std::vector<uint64_t> IdsIf(Predicate selects) const {
    std::vector<uint64_t> ids;
    for (const Slot& slot : slots_) {
      if (slot.value.has_value() && selects(*slot.value)) ids.push_back(slot.id);
    }
    return ids;
  }

 private:
  struct Slot {
    uint64_t id = 0;
    std::optional<Value> value;
  };

  // The seed keeps a peer from choosing ids that collide. The golden ratio spreads consecutive ones.
  size_t HomeOf(uint64_t id) const { return ((id ^ seed_) * kGolden) >> shift_; }
  size_t After(size_t place) const { return (place + 1) & mask_; }

  size_t PlaceOf(uint64_t id) const {
    size_t place = HomeOf(id);
    while (slots_[place].value.has_value() && slots_[place].id != id) place = After(place);
    return place;
  }

  [[gnu::noinline]] void CloseGap(size_t gap) {
    for (size_t at = After(gap); slots_[at].value.has_value(); at = After(at)) {
      if (((at - HomeOf(slots_[at].id)) & mask_) < ((at - gap) & mask_)) continue;
      slots_[gap] = std::exchange(slots_[at], {});
      gap = at;
    }
  }

  [[gnu::noinline]] void Grow() {
    std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(2 * slots_.size()));
    mask_ = slots_.size() - 1;
    --shift_;
    for (Slot& slot : old) {
      if (!slot.value.has_value()) continue;
      const size_t place = PlaceOf(slot.id);
      slots_[place] = std::move(slot);
    }
  }

  static constexpr uint64_t kGolden = 0x9E3779B97F4A7C15;

  std::vector<Slot> slots_ = std::vector<Slot>(4);  // at most half are used
  size_t mask_ = slots_.size() - 1;
  int shift_ = std::countl_zero(uint64_t{mask_});
  uint64_t seed_ = reinterpret_cast<uintptr_t>(slots_.data()) * kGolden << 8;
  size_t size_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_BASE_ID_TABLE_H_
