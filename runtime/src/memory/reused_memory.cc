#include "quern/runtime/internal/reused_memory.h"

#include "memory/blocks.h"

namespace quern::internal {

void* AllocateSmall(size_t bytes) { return AllocateBlock(bytes, BlockClassFor(bytes)); }

void FreeSmall(void* memory, size_t bytes) { FreeBlockMemory(memory, BlockClassFor(bytes)); }

}  // namespace quern::internal
