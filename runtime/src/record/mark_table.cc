#include "quern/runtime/internal/mark_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "quern/runtime/codec.h"

namespace quern::internal {

struct MarkLives {
  uint64_t closed_through = 0;
  uint64_t expired_through = 0;
  // Per stream: its MarkLife in the lowest two bits. Above them is 0 without a ticket, and otherwise 1 plus
  // the distance from the mark to the ticket, which is short for an outbox.
  std::vector<uint64_t> words = {};
};

// The stored form of a table: a protobuf message.
struct MarksRecord {
  uint32_t version = 0;
  uint64_t forgotten = 0;
  std::vector<uint64_t> streams;  // the most recent one last
  std::vector<uint64_t> marks;
  std::optional<MarkLives> lives = {};  // a version that drops it treats all marks as counted
};

constexpr uint32_t kMarksVersion = 1;

void EncodeMarkTable(const MarkTable& table, std::string* out) {
  MarksRecord record{kMarksVersion, table.forgotten, {}, {}};
  MarkLives lives{table.closed_through, table.expired_through};
  bool has_lives = lives.closed_through != 0 || lives.expired_through != 0;
  for (auto* list : {&record.streams, &record.marks, &lives.words}) {
    list->reserve(table.entries.size());
  }
  for (const MarkEntry& entry : table.entries) {
    record.streams.push_back(entry.stream);
    record.marks.push_back(entry.mark);
    const uint64_t distance = entry.ticket - std::min(entry.ticket, entry.mark);
    lives.words.push_back((entry.ticket == 0 ? 0 : distance + 1) << 2 |
                          static_cast<uint64_t>(entry.life));
    has_lives |= lives.words.back() != 0;
  }
  if (has_lives) record.lives = std::move(lives);
  DerivedCodec<MarksRecord>::Encode(record, out);
}

StatusOr<MarkTable> DecodeMarkTable(std::string_view bytes) {
  MarksRecord record;
  if (Status read = DerivedCodec<MarksRecord>::Decode(bytes, &record); !read.ok()) return read;
  if (record.version > kMarksVersion) {
    return absl::FailedPreconditionError("the marks have format " + std::to_string(record.version) +
                                         ", which needs a newer version of Quern");
  }
  if (!record.lives.has_value()) record.lives.emplace().words.resize(record.streams.size());
  const std::vector<uint64_t>& words = record.lives->words;
  if (record.streams.size() != record.marks.size() || record.streams.size() != words.size()) {
    return absl::DataLossError("malformed marks: not every producer has exactly one");
  }
  MarkTable table{record.forgotten, record.lives->closed_through, record.lives->expired_through};
  for (size_t i = 0; i < record.streams.size(); ++i) {
    const uint64_t distance = words[i] >> 2;
    table.entries.push_back(
        {.stream = record.streams[i],
         .mark = record.marks[i],
         .ticket = distance == 0 ? 0 : record.marks[i] + distance - 1,
         .life = std::min(static_cast<MarkLife>(words[i] & 3), MarkLife::kClosed)});
  }
  return table;
}

}  // namespace quern::internal
