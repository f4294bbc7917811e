// Memory for envelopes and other small blocks. Each worker has a pair of magazines per size class
// and exchanges whole magazines through a depot (Bonwick and Adams, "Magazines and Vmem", 2001).
// Every block comes from TightAllocate(), so any thread may free any block, and no order of destruction is
// required. Under AddressSanitizer blocks go straight to malloc, so that it detects a use after
// free.
//
// A block from a magazine costs a fraction of one from jemalloc, and it can be prefetched.
//
// A magazine is an array of addresses apart from the blocks, not a list through them. Blocks freed
// by another worker are in that worker's cache, and following a list would wait for one cache miss
// per block.

#ifndef QUERN_RUNTIME_SRC_MEMORY_MAGAZINE_H_
#define QUERN_RUNTIME_SRC_MEMORY_MAGAZINE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/block_class.h"
#include "quern/runtime/internal/prefetch.h"
#include "quern/runtime/limits.h"

namespace quern::internal {

// A stack of free blocks. A plain handle without a destructor: its holder must pass it on or call
// FreeAll().
class Magazine {
 public:
  // Creates a magazine without room. Neither Push() nor Pop() is allowed.
  constexpr Magazine() = default;
  // Creates an empty magazine with room for `room` blocks.
  static Magazine Make(size_t room = kMagazineEnvelopes);

  bool has_room() const { return count_ < capacity_; }
  bool empty() const { return count_ == 0; }
  size_t count() const { return count_; }

  // Removes a block. The magazine must not be empty.
  void* Pop() {
    --count_;
    // The caller writes to its block at once, and soon to the one prefetched here.
    const char* const soon = static_cast<char*>(slots_[static_cast<ptrdiff_t>(count_) - kAhead]);
    PrefetchToWrite(soon);
    PrefetchToWrite(soon + kBlockBytes[0] - 1);  // most blocks of malloc lie in two cache lines
    return slots_[count_];
  }
  // Adds a block. The magazine must not be full.
  void Push(void* block) { slots_[count_++] = block; }

 private:
  friend void FreeAll(Magazine magazine);

  // How many blocks ahead Pop() prefetches: about as many are used in the time that a line takes
  // from another core's cache.
  static constexpr ptrdiff_t kAhead = 4;

  // Preceded by kAhead more slots, so that Pop() may read below the lowest block.
  void** slots_ = nullptr;
  uint32_t count_ = 0;
  uint32_t capacity_ = 0;
};

// Frees the blocks and the magazine.
void FreeAll(Magazine magazine);

// The magazines that workers exchange, full ones per size class and empty ones. Thread-safe.
class MagazineDepot {
 public:
  MagazineDepot();
  ~MagazineDepot();
  MagazineDepot(const MagazineDepot&) = delete;
  MagazineDepot& operator=(const MagazineDepot&) = delete;

  // Exchanges `empty` for a full magazine. Returns `empty` itself if there is none.
  Magazine TakeFull(uint8_t block_class, Magazine empty);
  // Returns true if there are full magazines. A hint, read without the lock.
  bool Has(uint8_t block_class) const {
    return count_[block_class].load(std::memory_order_relaxed) != 0;
  }
  // Exchanges `full` for an empty magazine. Beyond kDepotMagazinesMax the blocks are freed instead
  // of kept, unless KeepBursts() was called.
  Magazine TakeEmpty(uint8_t block_class, Magazine full);
  // Returns an empty magazine.
  Magazine TakeEmpty();
  // Keeps an empty magazine for reuse. No effect on one without room.
  void GiveEmpty(Magazine empty);

  // Keeps any number of full magazines from now on, so that workers do not spend their time in free()
  // and malloc() during a burst. The caller must call TrimAfterBurst() often.
  void KeepBursts();

  // Frees the full magazines beyond kDepotMagazinesMax that were not needed since the last call (the
  // working set of Bonwick and Adams, 3.6).
  //
  // Then returns memory to the kernel: calls TrimHeap() if at least kTrimMagazines
  // magazines were freed since the last trim and none since the last call. Without it glibc would
  // keep small blocks forever. Called periodically by one thread. Returns true if it trimmed.
  bool TrimAfterBurst();

 private:
  bool Keep(uint8_t block_class, const Magazine& full);
  std::vector<Magazine> TakeUnused();

  absl::Mutex mutex_;
  std::vector<Magazine> full_[kBlockClasses] ABSL_GUARDED_BY(mutex_);
  std::vector<Magazine> empty_ ABSL_GUARDED_BY(mutex_);
  bool keeps_bursts_ ABSL_GUARDED_BY(mutex_) = false;
  size_t fewest_[kBlockClasses] ABSL_GUARDED_BY(mutex_) = {};  // full ones since TakeUnused()
  std::atomic<size_t> count_[kBlockClasses] = {};  // written under the lock, read without it
  std::atomic<uint64_t> freed_{0};                 // magazines whose blocks were freed
  // Only for the thread that trims.
  uint64_t freed_seen_ = 0;
  uint64_t freed_trimmed_ = 0;
};

// A worker's magazines: per size class one in use and a spare, which is always full or empty. So a
// worker that allocates and frees in turn does not visit the depot each time. Owner only.
class BlockCache {
 public:
  explicit BlockCache(MagazineDepot* depot) : depot_(depot) {}
  ~BlockCache();
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  // Returns the cache of the worker that runs on the calling thread, or null.
  static BlockCache* OfThread() { return of_thread_; }
  static void SetOfThread(BlockCache* cache) { of_thread_ = cache; }

  // Returns a block from the loaded magazine, or null if that is empty.
  void* Take(uint8_t block_class) {
    Magazine& loaded = loaded_[block_class];
    return loaded.empty() ? nullptr : loaded.Pop();
  }

  void* Allocate(uint8_t block_class) {
    Magazine& loaded = loaded_[block_class];
    if (loaded.empty() && !Refill(block_class)) [[unlikely]] {
      return NewBlock(block_class);
    }
    return loaded.Pop();
  }

  void Free(void* memory, uint8_t block_class) {
    Magazine& loaded = loaded_[block_class];
    if (!loaded.has_room()) [[unlikely]] {
      MakeRoom(block_class);
    }
    loaded.Push(memory);
  }

 private:
  bool Refill(uint8_t block_class);
  void MakeRoom(uint8_t block_class);
  void* NewBlock(uint8_t block_class);

  static constinit thread_local BlockCache*
      of_thread_;  // constinit: no access calls an initializer

  MagazineDepot* const depot_;
  size_t new_bytes_ = 0;  // taken from malloc since NewBlock() last grew the heap
  Magazine loaded_[kBlockClasses];
  Magazine spare_[kBlockClasses];
};

void* MallocOrThrow(size_t bytes);

// Returns a new block, which must end in a magazine or in TightFree().
void* BlockFromHeap(uint8_t block_class);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MEMORY_MAGAZINE_H_
