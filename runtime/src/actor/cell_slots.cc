#include "actor/cell_slots.h"

#include <cstring>
#include <utility>

#include "actor/actor_node.h"
#include "memory/blocks.h"
#include "memory/heap.h"
#include "quern/runtime/check.h"

namespace quern::internal {
namespace {

constexpr size_t kSlotsMin = 16;
constexpr size_t kSlotsKept = 64;  // a table up to this size is kept when it becomes empty

// Returns zeroed slots. The pages of a large table are not touched before they are used, and return
// to the kernel as soon as the table is replaced.
ActorNode** NewSlots(size_t capacity) {
  const size_t bytes = capacity * sizeof(ActorNode*);
  const uint8_t block_class = BlockClassFor(bytes);
  if (block_class != kUnpooledClass) {
    return static_cast<ActorNode**>(std::memset(AllocateBlock(bytes, block_class), 0, bytes));
  }
  void* zeroed = TightAllocateZeroed(bytes);
  QUERN_CHECK(zeroed != nullptr);
  return static_cast<ActorNode**>(zeroed);
}

void FreeSlots(ActorNode** slots, size_t capacity) {
  if (slots == nullptr) return;
  const uint8_t block_class = BlockClassFor(capacity * sizeof(ActorNode*));
  if (block_class == kUnpooledClass) return TightFree(static_cast<void*>(slots));
  FreeBlockMemory(static_cast<void*>(slots), block_class);
}

}  // namespace

CellSlots::~CellSlots() { FreeSlots(slots_, capacity_); }

void CellSlots::Add(ActorNode* cell) {
  if (capacity_ == 0) Resize(kSlotsMin);
  // Grow if the slot is taken and the table is at least half full. In an emptier table two ids
  // collide by chance, and growing might not separate them.
  if (SlotOf(cell->id()) != nullptr && size_ >= capacity_ / 2) Resize(capacity_ * 2);
  ++size_;
  Place(cell);
}

void CellSlots::Place(ActorNode* cell) {
  ActorNode*& slot = SlotOf(cell->id());
  if (slot == nullptr) {
    slot = cell;
  } else {
    displaced_.emplace(cell->id(), cell);
  }
}

void CellSlots::Remove(ActorNode* cell) {
  if (ActorNode*& slot = SlotOf(cell->id()); slot == cell) {
    slot = nullptr;
  } else {
    displaced_.erase(cell->id());
  }
  if (--size_ == 0 && capacity_ > kSlotsKept) {
    FreeSlots(std::exchange(slots_, nullptr), std::exchange(capacity_, 0));
    displaced_ = {};
  }
}

ActorNode* CellSlots::Find(uint64_t id) const {
  if (size_ == 0) return nullptr;
  if (ActorNode* cell = SlotOf(id); cell != nullptr && cell->id() == id) return cell;
  const auto it = displaced_.find(id);
  return it == displaced_.end() ? nullptr : it->second;
}

void CellSlots::Resize(size_t capacity) {
  ActorNode** const former = std::exchange(slots_, NewSlots(capacity));
  const size_t former_capacity = std::exchange(capacity_, capacity);
  const auto former_displaced = std::exchange(displaced_, {});
  for (size_t i = 0; i < former_capacity; ++i) {
    if (former[i] != nullptr) Place(former[i]);
  }
  for (const auto& [id, cell] : former_displaced) Place(cell);
  FreeSlots(former, former_capacity);
}

}  // namespace quern::internal
