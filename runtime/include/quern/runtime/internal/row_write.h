// The rows that one save of a grain changes (row_store.h). Value types. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_ROW_WRITE_H_
#define QUERN_RUNTIME_INTERNAL_ROW_WRITE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern::internal {

inline constexpr size_t kPartNameBytesMax = 100;
inline constexpr size_t kRowKeyBytesMax = 1024;
inline constexpr size_t kRowsPerSweep = 1000;

struct StoredRow {
  std::string part = {};                 // printable ASCII
  std::string key = {};                  // any bytes, or none; keys compare as unsigned bytes
  std::optional<std::string> data = {};  // in a write, none deletes the row if it exists
  std::optional<WallTime> due = {};

  bool operator==(const StoredRow&) const = default;
};

// Deletes rows without naming their keys.
struct RowSweep {
  std::string part = {};  // empty: all rows of the grain
  // With it, the kRowsPerSweep earliest rows that are due before this time. Without, all of the part.
  std::optional<WallTime> due_before = {};
};

struct RowWrite {
  std::vector<RowSweep> sweeps = {};    // they come first, and each counts by itself
  std::vector<StoredRow> changes = {};  // at most one per part and key
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ROW_WRITE_H_
