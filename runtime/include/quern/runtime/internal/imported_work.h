// A store without rows keeps no wake-ups, so an import leaves lists of the grains that have waiting work.
// The first shard of the schedules makes wake-up entries of them (docs/internals/durable-work.md). Schedules whose
// pages are taken in the target wait in such lists, too, until their shards have adopted them.
//
// A head says how many lists there may be. It is written after them and cleared after them, each time by
// compare-and-set, so imports and shards may run at the same time.
//
// Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_IMPORTED_WORK_H_
#define QUERN_RUNTIME_INTERNAL_IMPORTED_WORK_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// The stored form of the head and of a list. New fields go to the end.
struct ImportedWork {
  struct Grain {
    std::string kind = {};
    std::string key = {};
  };

  struct Page {
    std::string shard = {};  // its key
    uint32_t version = 0;
    std::string data = {};
  };

  bool empty() const { return grains.empty() && pages.empty(); }

  uint32_t lists = 0;  // of the head; they are numbered from 1
  std::vector<Grain> grains = {};
  std::vector<Page> pages = {};
};

// Returns the record of a list, or for 0 that of the head.
inline GrainId ImportedWorkId(uint32_t number) {
  return {kStoreKind, "work." + std::to_string(number)};
}

// Has these grains woken by the program that uses the store, now or later. Their records must have been
// written. A grain without work is only activated. Blocks the thread, and fails as the store does.
Status NoteImportedWork(StateCatalog& to, std::span<const GrainId> grains, Duration timeout);

// Likewise has the schedules of these pages added to those of the store.
Status NoteImportedPages(StateCatalog& to, std::span<const ImportedWork::Page> pages,
                         Duration timeout);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_IMPORTED_WORK_H_
