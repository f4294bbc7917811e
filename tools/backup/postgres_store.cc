// The Store in PostgreSQL, where one statement shows one moment.

#include <utility>

#include "quern/runtime/postgres_state_store.h"
#include "tools/backup/open_store.h"
#include "tools/backup/plane_store.h"

namespace quern::tools {
namespace {

// Returns FAILED_PRECONDITION if the database shows that nodes use it. It shows none, so only the check of
// the control plane finds them.
Status CheckNoNodeUsesPostgres(PostgresStateStore& /*database*/) { return absl::OkStatus(); }

class PostgresStore final : public Store {
 public:
  explicit PostgresStore(std::unique_ptr<PostgresStateStore> database)
      : Store(database->name()), database_(std::move(database)) {}

  Status CheckUnused() override { return CheckNoNodeUsesPostgres(*database_); }
  Status ForEach(const RecordVisitor& visit) override {
    return database_->ForEach("", kStoreCallTimeout, visit);
  }
  size_t state_bytes_max() const override { return kPostgresStateBytesMax; }
  StateCatalog& catalog() override { return *database_; }

 private:
  const std::unique_ptr<PostgresStateStore> database_;
};

}  // namespace

OpenedStore OpenPostgresStore(const StoreAddress& address, const StoreAccess& access,
                              StoreUse use) {
  auto database = PostgresStateStore::Open({.url = address.text,
                                            .cluster = access.owner.Place(),
                                            .creates_tables = use == StoreUse::kCreate,
                                            .logger = access.logger});
  if (!database.ok()) return database.status();
  auto store = std::make_unique<PostgresStore>(*std::move(database));
  if (use == StoreUse::kCreate) return store;
  const Status first = store->ForEach([](const StoredState&) { return absl::CancelledError(""); });
  if (absl::IsCancelled(first)) return store;
  return first.ok() ? UnknownOwner(store->name(), access.owner) : first;
}

}  // namespace quern::tools
