#include "memory/magazine.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <new>
#include <utility>

#include "memory/heap.h"

namespace quern::internal {
namespace {

// Maps the whole pages of a block with one system call, instead of a page fault for each. Linux before
// 5.14 refuses that (madvise(2), MADV_POPULATE_WRITE), and they are mapped when they are touched.
void MapPages([[maybe_unused]] void* block, [[maybe_unused]] size_t bytes) {
#ifdef MADV_POPULATE_WRITE
  static const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  if (std::align(page, page, block, bytes) != nullptr) {
    madvise(block, bytes - bytes % page, MADV_POPULATE_WRITE);
  }
#endif
}

}  // namespace

Magazine Magazine::Make(size_t room) {
  auto** slots = static_cast<void**>(MallocOrThrow((kAhead + room) * sizeof(void*)));
  std::fill_n(slots, kAhead, slots);  // valid addresses to prefetch below the lowest block
  Magazine magazine;
  magazine.slots_ = slots + kAhead;
  magazine.capacity_ = static_cast<uint32_t>(room);
  return magazine;
}

void FreeAll(Magazine magazine) {
  while (!magazine.empty()) TightFree(magazine.Pop());
  if (magazine.slots_ != nullptr) {
    std::free(static_cast<void*>(magazine.slots_ - Magazine::kAhead));
  }
}

MagazineDepot::MagazineDepot() { empty_.reserve(kDepotMagazinesMax); }

MagazineDepot::~MagazineDepot() {
  for (auto& magazines : full_) {
    for (const Magazine& magazine : magazines) FreeAll(magazine);
  }
  for (const Magazine& magazine : empty_) FreeAll(magazine);
}

Magazine MagazineDepot::TakeFull(uint8_t block_class, Magazine empty) {
  absl::MutexLock lock(&mutex_);
  auto& full = full_[block_class];
  if (full.empty()) return empty;
  if (empty.has_room()) empty_.push_back(empty);
  Magazine magazine = full.back();
  full.pop_back();
  fewest_[block_class] = std::min(fewest_[block_class], full.size());
  count_[block_class].store(full.size(), std::memory_order_relaxed);
  return magazine;
}

void MagazineDepot::GiveEmpty(Magazine empty) {
  if (!empty.has_room()) return;
  absl::MutexLock lock(&mutex_);
  empty_.push_back(empty);
}

Magazine MagazineDepot::TakeEmpty() {
  {
    absl::MutexLock lock(&mutex_);
    if (!empty_.empty()) {
      Magazine magazine = empty_.back();
      empty_.pop_back();
      return magazine;
    }
  }
  return Magazine::Make();
}

bool MagazineDepot::Keep(uint8_t block_class, const Magazine& full) {
  absl::MutexLock lock(&mutex_);
  auto& all = full_[block_class];
  if (all.size() >= kDepotMagazinesMax && !keeps_bursts_) return false;
  if (all.empty()) all.reserve(kDepotMagazinesMax);
  all.push_back(full);
  count_[block_class].store(all.size(), std::memory_order_relaxed);
  return true;
}

Magazine MagazineDepot::TakeEmpty(uint8_t block_class, Magazine full) {
  Magazine empty;
  try {
    empty = TakeEmpty();
    if (Keep(block_class, full)) return empty;
    GiveEmpty(empty);
  } catch (const std::bad_alloc&) {
    FreeAll(empty);  // the blocks below make room
  }
  while (!full.empty()) TightFree(full.Pop());
  freed_.fetch_add(1, std::memory_order_relaxed);
  return full;
}

void MagazineDepot::KeepBursts() {
  absl::MutexLock lock(&mutex_);
  keeps_bursts_ = true;
}

std::vector<Magazine> MagazineDepot::TakeUnused() {
  std::vector<Magazine> unused;
  const auto take_oldest = [&unused](std::vector<Magazine>& from, size_t idle) {
    if (idle <= kDepotMagazinesMax) return;
    const auto end = from.begin() + static_cast<ptrdiff_t>(idle - kDepotMagazinesMax);
    unused.insert(unused.end(), from.begin(), end);
    from.erase(from.begin(), end);
  };
  absl::MutexLock lock(&mutex_);
  try {
    for (int i = 0; i < kBlockClasses; ++i) {
      take_oldest(full_[i], fewest_[i]);
      fewest_[i] = full_[i].size();
      count_[i].store(full_[i].size(), std::memory_order_relaxed);
    }
    take_oldest(empty_, empty_.size());
  } catch (const std::bad_alloc&) {
    keeps_bursts_ = false;  // memory is too scarce for that
  }
  return unused;
}

bool MagazineDepot::TrimAfterBurst() {
  for (const Magazine& magazine : TakeUnused()) {
    if (!magazine.empty()) freed_.fetch_add(1, std::memory_order_relaxed);
    FreeAll(magazine);
  }
  const uint64_t freed = freed_.load(std::memory_order_relaxed);
  const bool goes_on = std::exchange(freed_seen_, freed) != freed;
  if (goes_on || freed - freed_trimmed_ < kTrimMagazines) return false;
  freed_trimmed_ = freed;
  TrimHeap();
  return true;
}

void* MallocOrThrow(size_t bytes) {
  void* memory = std::malloc(bytes);
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}

void* BlockFromHeap(uint8_t block_class) {
  void* block = TightAllocate(BlockBytes(block_class));
  if (block == nullptr) throw std::bad_alloc();
  return block;
}

constinit thread_local BlockCache* BlockCache::of_thread_ = nullptr;

BlockCache::~BlockCache() {
  for (int i = 0; i < kBlockClasses; ++i) {
    FreeAll(loaded_[i]);
    FreeAll(spare_[i]);
  }
}

bool BlockCache::Refill(uint8_t block_class) {
  Magazine& loaded = loaded_[block_class];
  std::swap(loaded, spare_[block_class]);
  // Has() avoids the depot's contended lock while it is empty, as it is when messages pile up.
  if (loaded.empty() && depot_->Has(block_class)) loaded = depot_->TakeFull(block_class, loaded);
  return !loaded.empty();
}

void BlockCache::MakeRoom(uint8_t block_class) {
  Magazine& loaded = loaded_[block_class];
  Magazine& spare = spare_[block_class];
  if (!spare.empty()) spare = depot_->TakeEmpty(block_class, spare);
  std::swap(loaded, spare);
  if (!loaded.has_room()) loaded = depot_->TakeEmpty();
}

void* BlockCache::NewBlock(uint8_t block_class) {
  // glibc grows a thread's heap page by page, with a system call each. So after this many bytes of
  // new blocks, one block of the same size is allocated and freed, which grows the heap in one
  // step.
  constexpr size_t kHeapStep = 100'000;  // below glibc's thresholds for mmap and for trimming
  new_bytes_ += BlockBytes(block_class);
  if (new_bytes_ >= kHeapStep) {
    new_bytes_ = 0;
    void* volatile step = TightAllocate(kHeapStep);
    if (step != nullptr) MapPages(step, kHeapStep);
    TightFree(step);
  }
  return BlockFromHeap(block_class);
}

}  // namespace quern::internal
