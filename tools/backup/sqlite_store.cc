// The Store in a SQLite file, which is read or replaced in one transaction.

#include <unistd.h>

#include <cerrno>
#include <utility>

#include "quern/runtime/internal/sqlite_state_file.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/sqlite_state_store.h"
#include "tools/backup/open_store.h"

namespace quern::tools {
namespace {

// SQLITE_MAX_LENGTH, less room for the id (https://www.sqlite.org/limits.html).
constexpr size_t kSqliteStateBytesMax = 1'000'000'000 - 1024;

class SqliteStore final : public Store {
 public:
  // `holder` has the lock of the file. A reader has none.
  SqliteStore(std::string path, std::unique_ptr<SqliteStateStore> holder)
      : Store(std::move(path)), holder_(std::move(holder)) {}

  Status CheckUnused() override { return absl::OkStatus(); }  // the lock proves it
  Status ForEach(const RecordVisitor& visit) override {
    return quern::internal::ReadSqliteStates(name(), visit);
  }
  size_t state_bytes_max() const override { return kSqliteStateBytesMax; }
  StateCatalog& catalog() override { return *holder_; }
  Status Replace(StateCatalog& /*through*/, const RecordSource& states) override {
    return quern::internal::ReplaceSqliteStates(name(), [&](const RecordVisitor& write) {
      const GrainId restored(quern::internal::kStoreKind, quern::internal::kStoreRestoredKey);
      const Status written = states(write);
      return written.ok() ? write({.id = restored, .exists = true}) : written;
    });
  }
  bool replaces_atomically() const override { return true; }

  StatusOr<PlaneMark> ReadEpochs() override {
    const StatusOr<uint64_t> runs = quern::internal::ReadSqliteRuns(name());
    if (!runs.ok()) return runs.status();
    return PlaneMark{.number = *runs};
  }
  Status RaiseEpochs(const PlaneMark& source, PlaneStore* /*beside*/, Duration /*lease*/) override {
    return quern::internal::RaiseSqliteRuns(name(),
                                            IncarnationAbove(source, SystemClock().WallNow()));
  }

 private:
  const std::unique_ptr<SqliteStateStore> holder_;
};

}  // namespace

OpenedStore OpenSqliteStore(const StoreAddress& address, const StoreAccess& access, StoreUse use) {
  const std::string& path = address.text;
  if (access.owner.global) {
    return absl::InvalidArgumentError(path + ": SQLite cannot be the global store of datacenters");
  }
  if (use != StoreUse::kCreate) {
    if (::access(path.c_str(), R_OK) != 0) return absl::ErrnoToStatus(errno, path);
    const Status first = quern::internal::ReadSqliteStates(
        path, [](const StoredState&) { return absl::CancelledError(""); });
    if (!first.ok() && !absl::IsCancelled(first)) return first;
  }
  if (use == StoreUse::kRead) return std::make_unique<SqliteStore>(path, nullptr);
  auto holder = SqliteStateStore::Open({.path = path, .logger = access.logger});
  if (!holder.ok()) return holder.status();
  return std::make_unique<SqliteStore>(path, *std::move(holder));
}

}  // namespace quern::tools
