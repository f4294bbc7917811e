// The data of a quern::Marks, and its encoding. The runtime knows them so that it can store a large table
// as rows. Value types. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_MARK_TABLE_H_
#define QUERN_RUNTIME_INTERNAL_MARK_TABLE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"

namespace quern::internal {

// Stored as numbers.
enum class MarkLife : uint8_t {
  kCounted,  // its sender never closes a stream, so later senders push it out
  kOpen,
  kClosed,  // kept while there is room, for a sender whose store loses writes
};

struct MarkEntry {
  uint64_t stream = 0;
  uint64_t mark = 0;
  uint64_t ticket = 0;  // the highest of its batches; schedules have none
  MarkLife life = MarkLife::kCounted;
  bool applying = false;  // a handler of a reentrant consumer waits inside Apply(); not stored
};

struct MarkTable {
  uint64_t forgotten = 0;
  // The highest tickets of the entries that were removed after a close, and without one.
  uint64_t closed_through = 0;
  uint64_t expired_through = 0;
  std::vector<MarkEntry> entries = {};  // the most recent one last
};

// A table within a value.
struct MarkField {
  std::string path = {};  // the numbers of the fields that lead to it, one per byte
  MarkTable* table = nullptr;
};

void EncodeMarkTable(const MarkTable& table, std::string* out);

//   DATA_LOSS            The bytes are malformed.
//   FAILED_PRECONDITION  A newer version has written them.
StatusOr<MarkTable> DecodeMarkTable(std::string_view bytes);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_MARK_TABLE_H_
