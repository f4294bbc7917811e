// A RecordStore reads, writes and watches the records of datacenters in the global control plane, and
// puts each record that it sees into the table. It does not touch the control plane until it is used.
//
//   store.OnOpen([&] { store.Read("us-west", [](const StatusOr<cluster::Record>& read) {..}); });
//   store.Open();
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_RECORD_STORE_H_
#define QUERN_DATACENTER_SRC_REGISTRY_RECORD_STORE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/store_incarnation.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

class RecordStore {
 public:
  using ReadDone = std::function<void(const StatusOr<cluster::Record>&)>;
  using WriteDone = std::function<void(const cluster::CasResult&)>;

  RecordStore(RegistryContext& context, cluster::ControlPlane& global)
      : context_(context), global_(global) {}

  // Begins to read the identity of the store, and retries until it has it.
  void Open();
  // Reads the identity and the records again, after the store has lost writes.
  void Reopen(uint64_t era);
  bool is_open() const { return keys_.has_value(); }

  // Adds a function that is called when the store has become open.
  void OnOpen(std::function<void()> opened) { opened_.push_back(std::move(opened)); }

  // Begins or ends the watch. The end waits for a running callback of the control plane.
  void SetWatching(bool watching);
  bool watching() const { return watching_; }
  // Returns true while the watch has not reported all stored records yet.
  bool is_listing() const { return watching_ && listing_; }

  // Reads a record of an open store. Fails as ControlPlane::Get(), and with DATA_LOSS if it is not a
  // record of that datacenter.
  void Read(const std::string& id, ReadDone done);

  // Writes a record of an open store by compare-and-set. `expected` is 0 for a new one.
  void Write(v1::Datacenter record, uint64_t expected, WriteDone done);

 private:
  void OnIdentity(const StatusOr<cluster::StoreIdentity>& identity);
  void Watch();
  void OnEvent(const cluster::WatchEvent& event);
  void ExpectListing();
  void RemoveUnlisted();
  // Returns false if the record is malformed.
  bool Adopt(const cluster::Record& record);

  RegistryContext& context_;
  cluster::ControlPlane& global_;
  bool opening_ = false;
  std::optional<cluster::KeySpace> keys_;
  std::vector<std::function<void()>> opened_;
  bool watching_ = false;
  uint64_t watch_number_ = 0;  // events of earlier watches may still be queued
  // The records of the table that the watch has not reported since it began to list, with their revisions.
  std::map<std::string, uint64_t> unlisted_;
  bool listing_ = false;
  std::unique_ptr<cluster::WatchHandle> watch_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_RECORD_STORE_H_
