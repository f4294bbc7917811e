// SenderRows keep the entries of large Marks as rows. The stored value has those Marks without entries, and
// gets them back before it is decoded, so migrations and changed structs see the usual bytes. Marks are
// values that a program may assign, so each save compares them with the previous one. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_SENDER_ROWS_H_
#define QUERN_RUNTIME_SRC_RECORD_SENDER_ROWS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/internal/record_part.h"
#include "record/row_formats.h"

namespace quern::internal {

class SenderRows final : public RecordPart {
 public:
  // Takes the entries out of some tables while it lives.
  class Hidden {
   public:
    explicit Hidden(const std::vector<MarkField>& fields) : fields_(fields) {
      for (const MarkField& field : fields_) entries_.emplace_back().swap(field.table->entries);
    }
    ~Hidden() {
      for (size_t i = 0; i < entries_.size(); ++i) entries_[i].swap(fields_[i].table->entries);
    }
    Hidden(const Hidden&) = delete;
    Hidden& operator=(const Hidden&) = delete;

   private:
    const std::vector<MarkField>& fields_;
    std::vector<std::vector<MarkEntry>> entries_;
  };

  explicit SenderRows(Record& record) : RecordPart(record, kSendersPart) {}

  // Leaves those of a value's tables that are worth rows.
  static void KeepLarge(std::vector<MarkField>& fields);

  Status Load() override;
  // Returns the loaded value with all its entries.
  StatusOr<std::string> WholeValue() { return WithSenders(content().value.bytes, saved_); }

  // Names the tables that the value of the next Collect() has hidden.
  void SetFields(std::vector<MarkField> fields) { fields_ = std::move(fields); }
  StatusOr<PartChange> Collect(bool clears) override;

 private:
  struct Change {
    std::string key;
    std::optional<std::string> data = {};
    bool is_new = false;
  };

  // Makes `saved` equal to `entries`, and adds the rows that this changes.
  static void Compare(const std::string& path, const std::vector<MarkEntry>& entries,
                      std::vector<SenderRow>& saved, std::vector<Change>& changes);

  std::vector<MarkField> fields_;
  SendersByPath saved_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_SENDER_ROWS_H_
