// A RecordPart is a member of a grain that is stored in the grain's one commit, beside the value of its
// State (docs/internals/stores.md). It has a name, a head, which each write repeats, and rows, which
// are written only when they change. A program that lacks a part refuses a record that has it. A part
// without a head and rows is not stored.
//
// Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_RECORD_PART_H_
#define QUERN_RUNTIME_INTERNAL_RECORD_PART_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/row_store.h"

namespace quern {
class GrainBase;
}

namespace quern::internal {

class Record;
struct RecordContent;

// The share of a part in one save. Saves take turns, in the order of their calls. In its turn a save calls
// `admit` of all parts, then `apply` of all, and then writes. Each may be null.
struct PartChange {
  std::function<void()> apply = {};    // changes the head and the rows; must not suspend
  std::function<Status()> admit = {};  // may suspend, and may refuse the save
  bool adds_work = false;              // from now on the grain needs a wake-up
};

class RecordPart {
 public:
  RecordPart(const RecordPart&) = delete;
  RecordPart& operator=(const RecordPart&) = delete;
  virtual ~RecordPart();

  const std::string& name() const { return name_; }

  // Reads what is stored, before OnActivate. An error fails the activation. May suspend.
  virtual Status Load() = 0;

  // Takes the unsaved changes at the moment of a Save(), or of a Clear() if `clears`. An error fails that
  // call. Must not suspend.
  virtual StatusOr<PartChange> Collect(bool /*clears*/) { return PartChange(); }

  // Enclose the function of an Update(), or a transaction, which may contain updates. With `undo`, the part
  // drops its changes since the beginning.
  virtual void BeginUpdate() {}
  virtual void EndUpdate(bool /*undo*/) {}

  // Runs before each write, even that of another part, and may change the head and the rows. The result,
  // unless it is null, is called on any thread when that write is stored. Neither may suspend.
  using OnStored = std::function<void()>;
  virtual OnStored BeforeWrite() { return nullptr; }

  // Returns when the work that the last write holds is due, or nothing if there is none.
  virtual std::optional<WallTime> HasWork() const { return std::nullopt; }
  // Makes sure that the grain will be woken, as schedule::ArrangeWakeUp() does. A part that adds work
  // overrides it. May suspend.
  virtual StatusOr<bool> ArrangeWakeUp(bool in_commit);
  // Runs on the grain's turn when it is woken, which may be before the work is due. `is_busy` says that
  // a save has added work since the last wake-up. May suspend and save.
  virtual Status OnWake(bool /*is_busy*/) { return {}; }

 protected:
  // Construct it with its grain, which must have a State or a Journal.
  RecordPart(GrainBase* grain, std::string_view name);
  // For the parts that the record itself owns.
  RecordPart(Record& record, std::string_view name) : record_(record), name_(name) {}

  // Notes a change that waits for the next save, so that the end of the activation saves it.
  void NoteUnsaved();

  // Returns true if the store keeps rows. Otherwise they lie in the record, and each write repeats them.
  bool keeps_rows() const;

  // These read what the last write holds. They suspend if the store has rows of this part, and then fail
  // as RowStore::ReadRows() does. Do not call them within a PartChange or BeforeWrite().
  std::string_view head() const;
  uint64_t row_count() const;
  StatusOr<std::optional<StoredRow>> FindRow(const std::string& key);
  StatusOr<RowPage> ReadRows(RowRange range);  // ignores `range.part`
  // Returns them in any order.
  //   DATA_LOSS  The store has lost some.
  StatusOr<std::vector<StoredRow>> ReadAllRows();

  // Call these only within PartChange::apply or BeforeWrite(). `is_new` says that no row has the key,
  // which has at most kRowKeyBytesMax bytes. EraseRow() needs a row that exists.
  void set_head(std::string head);
  void PutRow(std::string key, std::string data, bool is_new);
  void EraseRow(std::string key);
  void EraseAllRows();
  // Returns the whole record, for parts with a field of their own in it.
  RecordContent& content();

  // Writes a change of this part alone, with what the others and the value have last saved. Fails as
  // State::Save() does. Suspends.
  Status Commit(PartChange change = {});
  // Likewise without a change, from within PartChange::admit.
  Status CommitWhileAdmitting();

  Record& record() const { return record_; }

 private:
  Record& record_;
  const std::string name_;
  const bool is_member_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RECORD_PART_H_
