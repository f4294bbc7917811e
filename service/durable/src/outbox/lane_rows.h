// LaneRows keep the backlog of an outbox as rows, so that a save writes only the messages that it adds or
// removes. Most messages are confirmed within a write or two, and never leave the record. It does no I/O.
// Owner only.

#ifndef QUERN_DURABLE_SRC_OUTBOX_LANE_ROWS_H_
#define QUERN_DURABLE_SRC_OUTBOX_LANE_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "outbox/record.h"
#include "quern/runtime/internal/row_write.h"

namespace quern::outbox {

class LaneRows {
 public:
  struct Change {
    std::string key;
    std::optional<std::string> data = {};  // none: the row is erased
    bool is_new = false;
  };

  // Adds the lanes and closings of the rows to `record`.
  //   DATA_LOSS  The rows are malformed.
  Status Load(std::vector<internal::StoredRow> rows, LanesRecord& record);

  // Takes what is kept in rows out of the record of a write, and returns the rows that have changed. Further
  // lanes become rows only if `may_grow`.
  std::vector<Change> Take(LanesRecord& record, bool may_grow);

  // Returns the number of messages in rows.
  size_t messages() const;

 private:
  using MessageId = std::pair<uint64_t, uint64_t>;  // its stream and its number

  struct InRows {
    std::string key = {};
    std::string data = {};
    uint64_t first_row = 0;
    std::vector<MessageId> messages = {};
  };

  static std::vector<MessageId> IdsOf(const LaneRecord& lane);
  static void TakeLane(LaneRecord lane, InRows& stored, std::vector<Change>& changes);
  void TakeLanes(std::vector<LaneRecord>& lanes, bool grows, std::vector<Change>& changes);
  void TakeClosings(std::vector<ClosingRecord>& closings, bool grows, std::vector<Change>& changes);
  // Returns the size of what has waited in the record for two writes.
  size_t BacklogBytes(const LanesRecord& record) const;

  std::map<Address, InRows> lanes_;
  std::map<std::string, std::string> closings_;  // the key of each row by its data
  uint64_t last_id_ = 0;
  // The highest numbers of the last write and of the one before it.
  uint64_t written_ = 0;
  uint64_t written_twice_ = 0;
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_LANE_ROWS_H_
