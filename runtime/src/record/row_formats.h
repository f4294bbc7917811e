// The forms in which marks and replies are rows, and their way back into a record. Stored bytes are not
// trusted. Pure functions.

#ifndef QUERN_RUNTIME_SRC_RECORD_ROW_FORMATS_H_
#define QUERN_RUNTIME_SRC_RECORD_ROW_FORMATS_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/mark_table.h"
#include "quern/runtime/internal/record_format.h"

namespace quern::internal {

// Returns all rows of a part: those of the store with its recent changes.
//   DATA_LOSS  Their number is not the one that the record names.
StatusOr<std::vector<StoredRow>> WithRecentRows(std::string_view name, const StoredPart& part,
                                                std::vector<StoredRow> stored);

// A mark of set_mark() is a row with its source as the key and a decimal number.
Status AddMarkRows(const std::vector<StoredRow>& rows, std::map<std::string, uint64_t>& marks);

// An entry of a MarkTable as a row.
struct SenderRow {
  uint64_t order = 0;  // rises towards the most recent entry
  MarkEntry entry = {};
};
using SendersByPath = std::map<std::string, std::vector<SenderRow>>;

std::string SenderKey(std::string_view path, uint64_t stream);
std::string SenderData(const SenderRow& row);
StatusOr<SendersByPath> ReadSenderRows(const std::vector<StoredRow>& rows);
// Returns an encoded value with these entries in its tables, as its Codec would have written it.
StatusOr<std::string> WithSenders(std::string_view value, const SendersByPath& senders);

// A reply as a row has its id as the key, and is due when it expires. Its data are this and the reply.
struct [[gnu::packed]] ReplyHead {
  int64_t expires;  // nanoseconds since 1970
  uint64_t digest;
  uint8_t outcome;
};
inline constexpr size_t kReplyIdBytes = 15;
inline constexpr size_t kReplyIdLetters = kReplyIdBytes / 3 * 4;

// Returns the entry of RecordContent::replies for such a row. It is in base64 for URLs, like the id, because
// a control plane keeps marks as UTF-8.
std::string ReplyEntry(std::string_view id, std::string_view data);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_ROW_FORMATS_H_
