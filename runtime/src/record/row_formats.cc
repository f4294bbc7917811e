#include "record/row_formats.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "codec/own_layout.h"
#include "codec/wire_input.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

Status MalformedMarkRows() { return absl::DataLossError("the rows of its marks are malformed"); }

// Appends `bytes` with the rows in the table at `path`, and counts that table in `*found`.
bool AppendWithSenders(std::string_view bytes, std::string_view path,
                       const std::vector<SenderRow>& rows, int* found, std::string* out) {
  if (path.empty()) {
    StatusOr<MarkTable> table = DecodeMarkTable(bytes);
    if (!table.ok() || ++*found > 1) return false;
    for (const SenderRow& row : rows) table->entries.push_back(row.entry);
    EncodeMarkTable(*table, out);
    return true;
  }
  for (WireInput input(bytes); !input.empty();) {
    WireField field;
    if (!input.Field(&field)) return false;
    AppendTag(field.number, field.type, out);
    if (field.number != static_cast<uint8_t>(path[0]) || field.type != WireType::kLength) {
      out->append(field.value);
      continue;
    }
    const size_t begin = out->size();
    if (!AppendWithSenders(field.body, path.substr(1), rows, found, out)) return false;
    InsertLength(begin, out);
  }
  return true;
}

}  // namespace

StatusOr<std::vector<StoredRow>> WithRecentRows(std::string_view name, const StoredPart& part,
                                                std::vector<StoredRow> stored) {
  std::erase_if(stored, [&](const StoredRow& row) {
    return !part.has_rows || !row.data.has_value() || part.recent.contains(row.key);
  });
  for (const auto& [key, row] : part.recent) {
    if (row.data.has_value()) stored.push_back({std::string(name), key, row.data, row.due});
  }
  if (part.last_due.has_value() || stored.size() == part.count) return stored;
  return absl::DataLossError(absl::StrCat("its part ", std::string(name), " has ", stored.size(),
                                          " rows, and its record names ", part.count,
                                          ": restore all tables of the store from one backup"));
}

Status AddMarkRows(const std::vector<StoredRow>& rows, std::map<std::string, uint64_t>& marks) {
  for (const StoredRow& row : rows) {
    if (IsReservedMark(row.key) || !absl::SimpleAtoi(*row.data, &marks[row.key])) {
      return MalformedMarkRows();
    }
  }
  return absl::OkStatus();
}

std::string SenderKey(std::string_view path, uint64_t stream) {
  return std::string(path).append(reinterpret_cast<const char*>(&stream), sizeof stream);
}

std::string SenderData(const SenderRow& row) {
  const MarkEntry& entry = row.entry;
  std::string data;
  // The ticket is near the mark, so few of their bits differ.
  for (const uint64_t number :
       {row.order, entry.mark, entry.ticket ^ entry.mark, static_cast<uint64_t>(entry.life)}) {
    AppendVarint(number, &data);
  }
  return data;
}

StatusOr<SendersByPath> ReadSenderRows(const std::vector<StoredRow>& rows) {
  SendersByPath senders;
  for (const StoredRow& stored : rows) {
    SenderRow row;
    MarkEntry& entry = row.entry;
    uint64_t life = 0;
    WireInput input(*stored.data);
    const size_t depth = stored.key.size() - sizeof entry.stream;  // huge if the key is too short
    if (std::cmp_greater(depth, kCodecDepthMax) || !input.Varint(&row.order) ||
        !input.Varint(&entry.mark) || !input.Varint(&entry.ticket) || !input.Varint(&life) ||
        life > static_cast<uint64_t>(MarkLife::kClosed)) {
      return MalformedMarkRows();
    }
    std::memcpy(&entry.stream, stored.key.data() + depth, sizeof entry.stream);
    entry.ticket ^= entry.mark;
    entry.life = static_cast<MarkLife>(life);
    senders[stored.key.substr(0, depth)].push_back(row);
  }
  for (auto& [path, table] : senders) std::ranges::sort(table, {}, &SenderRow::order);
  return senders;
}

StatusOr<std::string> WithSenders(std::string_view value, const SendersByPath& senders) {
  const DescribedValue described = SplitLayout(value);
  std::string bytes(described.value);
  for (const auto& [path, rows] : senders) {
    std::string filled;
    int found = 0;
    if (!AppendWithSenders(bytes, path, rows, &found, &filled) || found != 1) {
      return MalformedMarkRows();
    }
    bytes = std::move(filled);
  }
  if (described.layout.empty()) return bytes;
  return JoinLayout({.layout = described.layout, .value = bytes});
}

std::string ReplyEntry(std::string_view id, std::string_view data) {
  return std::string(id) + absl::WebSafeBase64Escape({data.data(), data.size()}) + ",";
}

}  // namespace quern::internal
