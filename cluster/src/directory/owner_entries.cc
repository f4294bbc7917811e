#include "directory/owner_entries.h"

#include <utility>

namespace quern::cluster::internal {

OwnerEntry& OwnerEntries::Of(const GrainId& id) {
  const auto [found, is_new] = table_.try_emplace(id);
  OwnerEntry& entry = found->second;
  if (is_new) entry.claim = local_.Take(id);  // may call this function again, and fill the entry
  return entry;
}

OwnerEntry* OwnerEntries::Find(const GrainId& id) {
  const auto found = table_.find(id);
  return found == table_.end() ? nullptr : &found->second;
}

OwnerEntry* OwnerEntries::Awaiting(const GrainId& id, uint64_t ticket) {
  OwnerEntry* const entry = Find(id);
  return entry != nullptr && entry->ticket == ticket ? entry : nullptr;
}

void OwnerEntries::SetHost(OwnerEntry& entry, const remoting::ProcessId& host, const Epoch& epoch) {
  entry.host = host;
  entry.epoch = epoch;
  hosts_.AddActivation(host);
}

void OwnerEntries::Free(OwnerEntry& entry) {
  if (entry.phase != OwnerEntry::Phase::kUnplaced) hosts_.RemoveActivation(entry.host);
  entry.phase = OwnerEntry::Phase::kUnplaced;
  NewTicket(entry);
  entry.confirmed = entry.choosing = false;
  entry.term = 0;
  entry.claimed_gone = {};
}

void OwnerEntries::Clear() {
  table_.clear();
  hosts_.ForgetActivations();
}

std::vector<GrainId> OwnerEntries::ids() const {
  std::vector<GrainId> ids;
  ids.reserve(table_.size());
  for (const auto& [id, entry] : table_) ids.push_back(id);
  return ids;
}

std::vector<DirectoryEntry> OwnerEntries::placed() const {
  std::vector<DirectoryEntry> all;
  for (const auto& [id, entry] : table_) {
    if (entry.phase == OwnerEntry::Phase::kUnplaced) continue;
    const bool active = entry.phase == OwnerEntry::Phase::kActive && entry.confirmed;
    all.push_back({id, entry.epoch, entry.host, active});
  }
  return all;
}

}  // namespace quern::cluster::internal
