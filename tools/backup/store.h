// A Store has the states of one cluster, as backups read and replace them. open_store.h opens one.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_BACKUP_STORE_H_
#define QUERN_TOOLS_BACKUP_STORE_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "quern/runtime/state_catalog.h"
#include "state_store/store_user.h"
#include "tools/backup/epoch_marks.h"

namespace quern::tools {

inline constexpr Duration kStoreCallTimeout = std::chrono::seconds(60);

using RecordVisitor = StateCatalog::Visitor;
// Calls the visitor for each of its records, and returns the first error.
using RecordSource = std::function<Status(const RecordVisitor&)>;

class PlaneStore;

class Store {
 public:
  explicit Store(std::string name) : name_(std::move(name)) {}
  virtual ~Store() = default;
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // Returns its address without secrets.
  const std::string& name() const { return name_; }

  // Returns FAILED_PRECONDITION if nodes can be seen to use the store.
  virtual Status CheckUnused() = 0;

  // Calls `visit` for each state, with bounded memory. Only `visit` may write to the store meanwhile.
  virtual Status ForEach(const RecordVisitor& visit) = 0;

  // Does the same while grains save, and returns true if the states are those of one moment. It also
  // visits the parts of histories, which ForEach() may leave out.
  //   ABORTED  They are not, and `must_agree` is set.
  virtual StatusOr<bool> ReadMoment(bool must_agree, const RecordVisitor& visit);

  // Returns the largest state that it takes, by the measure of BytesOf() in parts.h.
  virtual size_t state_bytes_max() const = 0;

  // Returns the catalog for writes. The store must have been opened for those.
  virtual StateCatalog& catalog() = 0;

  // Reads one record through catalog().
  StatusOr<StoredState> Find(const GrainId& id);

  // Returns an error unless it takes events and JSON. It must have been opened for writes.
  Status KeepsHistory();
  // Returns true if it takes rows and wake-ups. It must have been opened for writes.
  bool KeepsRows();

  // Leaves exactly `states`, with their histories, and makes nodes accept the store. It writes to
  // `through`, which is catalog() or wraps that. The records have passed JoinRows(), and
  // include one for each grain that the store knows as erased.
  // After an error it may have any part of the old states or of the new ones, unless
  // replaces_atomically().
  virtual Status Replace(StateCatalog& through, const RecordSource& states);
  virtual bool replaces_atomically() const { return false; }

  // Returns how far the epochs of its cluster have come, or an empty mark if that is unknown.
  virtual StatusOr<PlaneMark> ReadEpochs() = 0;
  // Lets later epochs and tokens exceed those of `source`. `beside` is the control plane of a database, or
  // null. Call it before Replace(), which makes nodes accept the change.
  virtual Status RaiseEpochs(const PlaneMark& source, PlaneStore* beside, Duration lease) = 0;

  // Read and write the note of an incomplete restore (quern/cluster/internal/restore_note.h) through
  // catalog(). Without a value there is none. Replace() keeps it.
  StatusOr<std::optional<std::string>> ReadRestoreNote();
  Status WriteRestoreNote(const std::optional<std::string>& note);

  // Reads the record of the cluster that uses a database or the store of a region, through catalog().
  StatusOr<quern::internal::StoreUser> ReadUser();
  // Returns FAILED_PRECONDITION if a node renews that record.
  Status CheckUserIsSilent();

  // Notes a record that the table of record classes does not know. unknown() is the last one, or "".
  void ReportUnknown(const std::string& record) { unknown_ = record; }
  const std::string& unknown() const { return unknown_; }

  // Returns this object if it is a control plane, and else null.
  virtual PlaneStore* plane() { return nullptr; }

  // Writes a record of the store about itself through catalog(), or without `data` clears it.
  Status WriteNote(const GrainId& id, const std::optional<std::string>& data);

 private:
  const std::string name_;
  std::string unknown_;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_STORE_H_
