// A PlaneStore is a Store in a control plane. That also has the members, the homes and perhaps the queues
// of its cluster, even if the states are in PostgreSQL.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_BACKUP_PLANE_STORE_H_
#define QUERN_TOOLS_BACKUP_PLANE_STORE_H_

#include <functional>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/remoting/asio_io.h"
#include "tools/backup/queues.h"
#include "tools/backup/store.h"
#include "tools/backup/store_address.h"

namespace quern::tools {

class PlaneStore : public Store {
 public:
  // A scan that begins with `first_cursor` shows one moment, unless a subclass overrides ReadMoment().
  PlaneStore(std::string name, StoreOwner owner, std::string first_cursor);
  ~PlaneStore() override { Close(); }

  // Takes the connection. Call it once, before all other methods.
  //   NOT_FOUND         `must_exist` is set, and the control plane has no record of the owner.
  //   INVALID_ARGUMENT  It is a global control plane, but the owner is not global.
  Status Start(std::unique_ptr<cluster::ControlPlane> plane, bool must_exist);

  // Waits for a renewal if the records list a node, because one that has crashed stays listed.
  Status CheckUnused() override;
  Status ForEach(const RecordVisitor& visit) override;
  size_t state_bytes_max() const override;
  StateCatalog& catalog() override { return *catalog_; }
  StatusOr<PlaneMark> ReadEpochs() override;
  Status RaiseEpochs(const PlaneMark& source, PlaneStore* beside, Duration lease) override;
  PlaneStore* plane() override { return this; }

  // Returns FAILED_PRECONDITION if its cluster keeps the states in a database.
  Status CheckHoldsStates();

  // Calls `visit` with a part for each home.
  Status ReadHomes(const RecordVisitor& visit);
  // Writes the homes among `records`. The homes of other grains stay.
  Status WriteHomes(const RecordSource& records);

  // Returns how many records ReadMoment() has skipped because the server cannot read them.
  virtual uint64_t unreadable() const { return 0; }

  // Returns null if it has no queues.
  virtual Queues* queues() { return nullptr; }
  size_t job_bytes_max() const { return plane_->value_bytes_max(); }

  cluster::ControlPlane& control_plane() const { return *plane_; }
  Executor& executor() const { return *io_; }
  const StoreOwner& owner() const { return owner_; }

  // Passes a callback to `call`, and waits for its result.
  template <typename T, typename Call>
  static T Await(Call call) {
    const auto result = std::make_shared<std::promise<T>>();  // set_value() may outlast this call
    std::future<T> future = result->get_future();
    call([result](T value) { result->set_value(std::move(value)); });
    return future.get();
  }

  StatusOr<cluster::Record> Get(cluster::Table table, const std::string& key);
  StatusOr<std::vector<cluster::Record>> List(cluster::Table table, const std::string& prefix);
  // Writes a record, whether it exists or not.
  Status Overwrite(cluster::Table table, const cluster::Record& record);

 protected:
  StatusOr<cluster::RecordCount> Count(cluster::Table table);
  // Calls `visit` if the record of the table of states has a state.
  Status VisitState(const cluster::Record& record, const RecordVisitor& visit);
  // Ends the connection. Idempotent.
  void Close();

 private:
  using Records = std::vector<cluster::Record>;
  struct StoredView {
    std::string bytes;
    std::string lease_prefix;  // of the leases of its members
  };

  quern::internal::PlaneEpochs Epochs(Duration lease) const;
  StatusOr<StoredView> ReadView();  // NOT_FOUND if no node has ever joined
  Status Scan(const std::function<Status(const cluster::Record&)>& visit);
  Status CheckNoMembers();
  Status CheckNoDatacenters();
  Status CheckSilent(cluster::Table table, const std::string& prefix, Duration lease,
                     const std::vector<std::string>& users);
  Status WriteAll(const Records& records);

  const StoreOwner owner_;
  const std::string first_cursor_;
  std::unique_ptr<cluster::ControlPlane> plane_;
  std::unique_ptr<remoting::AsioIo> io_;
  std::unique_ptr<cluster::ControlPlaneStateCatalog> catalog_;
};

// Returns the NOT_FOUND for a store that has nothing of the owner.
Status UnknownOwner(const std::string& store, const StoreOwner& owner);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_PLANE_STORE_H_
