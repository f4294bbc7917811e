// The entries that the owner of a partition keeps for its grains. PartitionOwner makes their transitions.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_OWNER_ENTRIES_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_OWNER_ENTRIES_H_

#include <cstdint>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "directory/directory_core.h"
#include "directory/host_selector.h"

namespace quern::cluster::internal {

struct OwnerEntry {
  enum class Phase : uint8_t { kUnplaced, kOrdered, kActive, kAsking };

  Phase phase = Phase::kUnplaced;
  bool confirmed = false;     // kActive: the host has said that it serves
  bool choosing = false;      // kUnplaced: the term or the program's strategy is being asked for
  bool placed_again = false;  // since its callers were last answered
  uint64_t term = 0;          // kUnplaced: of the grain's home, once it is known
  Epoch epoch;
  Epoch claimed_gone;           // kAsking: the epoch that a caller did not find there
  std::optional<Time> ordered;  // when the host was told to activate it; unset after use
  remoting::ProcessId host{};
  uint64_t ticket = 0;  // identifies the awaited call or pause; older answers are ignored
  int64_t retries = 0;
  std::set<remoting::ProcessId> refused_by;  // hosts that refused this placement
  Status refusal;                            // the reason given by the last of them
  LocalActivations::Claim claim;
};

class OwnerEntries {
 public:
  using Table = std::unordered_map<GrainId, OwnerEntry, GrainIdHash>;

  // `hosts` counts the activations of each member.
  OwnerEntries(LocalActivations& local, HostSelector& hosts) : local_(local), hosts_(hosts) {}

  // Returns the entry, which is added if there is none. That adopts an activation of LocalActivations.
  OwnerEntry& Of(const GrainId& id);
  OwnerEntry* Find(const GrainId& id);
  // Returns the entry if it still awaits `ticket`, else nullptr.
  OwnerEntry* Awaiting(const GrainId& id, uint64_t ticket);

  // Returns a new ticket for the entry, which invalidates the one before.
  uint64_t NewTicket(OwnerEntry& entry) { return entry.ticket = ++last_ticket_; }
  void SetHost(OwnerEntry& entry, const remoting::ProcessId& host, const Epoch& epoch);
  // Records that the grain has no activation any more.
  void Free(OwnerEntry& entry);

  Table::iterator begin() { return table_.begin(); }
  Table::iterator end() { return table_.end(); }
  Table::iterator Erase(Table::iterator entry) { return table_.erase(entry); }
  void Erase(const GrainId& id) {
    table_.erase(id);
    quern::internal::ShrinkIfSparse(table_);
  }
  void Clear();

  std::vector<GrainId> ids() const;
  std::vector<DirectoryEntry> placed() const;
  size_t size() const { return table_.size(); }

 private:
  LocalActivations& local_;
  HostSelector& hosts_;
  Table table_;
  uint64_t last_ticket_ = 0;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_OWNER_ENTRIES_H_
