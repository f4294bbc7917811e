#include "node/global_store_note.h"

#include <functional>
#include <utility>

#include <absl/strings/str_join.h>

#include "quern/cluster/keys.h"
#include "quern/cluster/store_guard.h"

namespace quern::datacenter {

std::string GlobalStoreNoteKey(std::string_view cluster, std::string_view datacenter) {
  return cluster::KeySpace(cluster, 0).Key("global_store", datacenter);
}

std::string RecoveryId(uint64_t store_id, uint64_t era) {
  return cluster::CensusIdText(StableHash(GrainId("era", std::to_string(era)), store_id));
}

GlobalStoreNote::GlobalStoreNote(HomeContext& context, RecordTable& datacenters)
    : context_(context), datacenters_(datacenters) {
  context_.may_open = std::bind_front(&GlobalStoreNote::MayOpen, this);
  datacenters.Observe([this] { UpdateIfChanged(); });
  context_.era.Observe([this](const Era&) {
    waiting_era_.reset();
    UpdateIfChanged();
  });
  Tick();
}

void GlobalStoreNote::SetCoordinator(bool is_coordinator) {
  is_coordinator_ = is_coordinator;
  UpdateIfChanged();
}

// A node that starts may have written an acceptance.
void GlobalStoreNote::Tick() {
  if (is_coordinator_ || waiting_era_.has_value()) Update();
  context_.executor->PostAfter(context_.lease.renew_every, [this] { Tick(); });
}

void GlobalStoreNote::UpdateIfChanged() {
  if (is_coordinator_ && IsChanged()) Update();
}

void GlobalStoreNote::Update() {
  if (datacenters_.origin() == 0 || std::exchange(is_updating_, true)) return;
  notes_.Read(key_, [this](const std::optional<Notes::State>& read) {
    if (read.has_value()) note_ = read->value;
    is_updating_ = read.has_value() && is_coordinator_ && IsChanged();
    if (!is_updating_) return;
    notes_.Write(key_, {Next(), read->revision}, [this](bool applied, const auto& stored) {
      is_updating_ = false;
      if (stored.has_value()) note_ = stored->value;
      if (applied) UpdateIfChanged();
    });
  });
}

// Running nodes follow a new id only through a recovery, and an acceptance ends with that.
v1::GlobalStoreNote GlobalStoreNote::Next() const {
  v1::GlobalStoreNote next = note_;
  const bool is_usable = context_.era.usable();
  if (next.store_id() == 0 || (is_usable && context_.options.recovers))
    next.set_store_id(datacenters_.origin());
  if (is_usable) {
    next.clear_accepted();
    next.clear_place();
  }
  // A datacenter that has stopped may return at its former addresses.
  v1::GlobalStoreNote running;
  for (const auto& [name, entry] : datacenters_.entries()) {
    if (name == context_.datacenter) continue;
    for (const remoting::PeerAddress& gateway : entry.info.gateways)
      running.add_gateways(gateway.address);
  }
  if (!running.gateways().empty()) *next.mutable_gateways() = running.gateways();
  return next;
}

// A datacenter that has renewed its record here uses this store. One that is retired takes no homes anywhere.
bool GlobalStoreNote::MayOpen(const Era& era, const std::vector<std::string>& names,
                              Time sealed_at) {
  std::vector<std::string> silent;
  for (const std::string& name : names) {
    const RecordTable::Entry* const entry = datacenters_.EntryOf(name);
    const bool consents =
        entry != nullptr &&
        ((entry->renewal.seen && entry->renewal.at > sealed_at) ||
         (entry->info.drained && entry->info.state == DatacenterState::kInactive));
    if (!consents && name != context_.datacenter) silent.push_back(name);
  }
  // The deputy reads the note only while it waits, so what it has from before may be out of date.
  if (silent.empty() || (note_.accepted() && (is_coordinator_ || waiting_era_ == era.number)))
    return true;
  if (std::exchange(waiting_era_, era.number) == era.number) return false;
  if (!is_coordinator_) note_.clear_accepted();
  context_.logger.Log(
      LogLevel::kError,
      "the recovery of the global control plane waits for datacenters that may use another one",
      {{"datacenters", absl::StrJoin(silent, ",")},
       {"advice",
        "Start them on this store. If they have stopped, restart one node with "
        "QUERN_ACCEPT_GLOBAL_STORE=" +
            RecoveryId(datacenters_.origin(), era.number)}});
  return false;
}

}  // namespace quern::datacenter
