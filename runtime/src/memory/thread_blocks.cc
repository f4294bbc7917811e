#include "memory/thread_blocks.h"

#include <utility>

#include "memory/heap.h"

namespace quern::internal {
namespace {

constexpr size_t kBlocksOfAnAsk = 2;  // the message, and the time stamp in front of it

// Has no destructor, because destructors of other thread_local objects may still send messages.
struct Held {
  Magazine magazines[kBlockClasses];
  bool ending = false;
};
constinit thread_local Held own_blocks;

// Frees the blocks when the thread ends.
struct FreesAtEnd {
  ~FreesAtEnd() {
    own_blocks.ending = true;
    for (Magazine& magazine : own_blocks.magazines) FreeAll(std::exchange(magazine, {}));
  }
};

// Gives a magazine room before its first block, and registers FreesAtEnd for this thread.
void MakeRoom(Magazine* magazine) {
  if (magazine->has_room()) return;
  [[maybe_unused]] static thread_local FreesAtEnd at_end;
  *magazine = Magazine::Make(kMagazineEnvelopes + kBlocksOfAnAsk);
}

}  // namespace

void* ThreadBlocks::Allocate(uint8_t block_class) {
  Magazine& magazine = own_blocks.magazines[block_class];
  return magazine.empty() ? BlockFromHeap(block_class) : magazine.Pop();
}

void ThreadBlocks::Free(void* memory, uint8_t block_class) {
  Magazine& magazine = own_blocks.magazines[block_class];
  if (own_blocks.ending || magazine.count() >= kMagazineEnvelopes) return TightFree(memory);
  MakeRoom(&magazine);
  magazine.Push(memory);
}

void ThreadBlocks::Refill(MagazineDepot& depot) {
  if (own_blocks.ending) return;
  for (uint8_t i = 0; i < kBlockClasses; ++i) {
    Magazine& magazine = own_blocks.magazines[i];
    if (magazine.count() >= kBlocksOfAnAsk || !depot.Has(i)) continue;
    MakeRoom(&magazine);
    Magazine full = depot.TakeFull(i, {});
    while (!full.empty()) magazine.Push(full.Pop());
    depot.GiveEmpty(full);
  }
}

size_t ThreadBlocks::Count(uint8_t block_class) {
  return own_blocks.magazines[block_class].count();
}

}  // namespace quern::internal
