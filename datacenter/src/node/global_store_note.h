// A datacenter's note in its own control plane of the global store that it uses, and of the other datacenters'
// gateways (docs/internals/datacenters.md). The coordinator keeps it up to date, and CheckGlobalStore() reads it.
//
// A store that has lost writes may be a second one, while a silent datacenter still uses the first. So this
// class also decides whether a recovery may end. Executor only.

#ifndef QUERN_DATACENTER_SRC_NODE_GLOBAL_STORE_NOTE_H_
#define QUERN_DATACENTER_SRC_NODE_GLOBAL_STORE_NOTE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "home/home_context.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "registry/record_table.h"

namespace quern::datacenter {

// Returns the key of the note in Table::kControl.
std::string GlobalStoreNoteKey(std::string_view cluster, std::string_view datacenter);

// Returns the id by which an operator lets one recovery of one store end without some datacenters.
std::string RecoveryId(uint64_t store_id, uint64_t era);

class GlobalStoreNote {
 public:
  // Sets HomeContext::may_open. The context must have its own control plane. Stop the context's executor before
  // this object is destroyed.
  GlobalStoreNote(HomeContext& context, RecordTable& datacenters);

  void SetCoordinator(bool is_coordinator);

 private:
  using Notes = cluster::internal::TypedRecords<v1::GlobalStoreNote>;

  void Tick();
  void UpdateIfChanged();
  void Update();
  v1::GlobalStoreNote Next() const;
  bool IsChanged() const { return Next().SerializeAsString() != note_.SerializeAsString(); }
  bool MayOpen(const Era& era, const std::vector<std::string>& names, Time sealed_at);

  HomeContext& context_;
  const RecordTable& datacenters_;
  const std::string key_ = GlobalStoreNoteKey(context_.cluster, context_.datacenter);
  Notes notes_{*context_.own, context_.executor, context_.lease.renew_every};
  v1::GlobalStoreNote note_;  // as it was last read
  bool is_coordinator_ = false;
  bool is_updating_ = false;
  std::optional<uint64_t> waiting_era_;  // whose recovery lacks a datacenter
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_GLOBAL_STORE_NOTE_H_
