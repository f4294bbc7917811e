// The role of every node in the home protocol (docs/internals/datacenters.md). It asks the keepers how long it
// may serve, counts that from when it asked, and ends the grains of homes that move. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_HOME_MEMBER_H_
#define QUERN_DATACENTER_SRC_HOME_HOME_MEMBER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "home/home_context.h"

namespace quern::datacenter {

class HomeMember {
 public:
  explicit HomeMember(HomeContext& context);

  // Follows a new view, which is already in the context.
  void OnView();

  // Returns true if this node may start grains of the term now.
  bool Serves(uint64_t term) const;

  // Returns true while the term of a moving home still starts the grains that its last handlers ask.
  bool ServesLastHandlers(uint64_t term) const { return sparing_.contains(term); }

  // Returns the term under which this node may start the grains of a home now. Thread-safe.
  std::optional<uint64_t> TermOf(std::string_view home) const;

  // Returns true if the datacenter should have a lease by now, but this node knows of none.
  bool lease_ended() const { return context_.clock.Now() >= context_.leased_until; }

  // Returns true once a keeper has given this node a lease. Only a keeper that has read the leases of all
  // datacenters does that, so the table then has all homes that existed.
  bool knows_all_homes() const { return was_leased_; }

  // Fences all grains that need a lease. For a node that ends.
  void EndLeases();

 private:
  struct Lease {
    std::string home;
    Time until;
  };

  void Extend(const HomeInfo& home, Time until);
  void DropLease(uint64_t term);
  void Tick();
  void WatchWhileAlone();
  void AskSoon();
  void Ask();
  void OnReply(Time asked, const v1::HomeLeaseReply& reply);
  void OnEra(const Era& before);
  void OnTenure(const HomeInfo* before, const HomeInfo& now);
  void Fence(uint64_t term);
  void EndGrains(const HomeInfo& home, int looks = 0, Time tells_until = kNever);
  void Flush(const HomeInfo& home);

  HomeContext& context_;
  std::vector<remoting::PeerAddress> keepers_;
  mutable absl::Mutex leases_mutex_;         // held for writing `leases_`, and by TermOf()
  std::map<uint64_t, Lease> leases_;         // by term; of homes that are held here and not moving
  std::set<uint64_t> ending_;                // terms whose grains have not all ended
  std::set<uint64_t> released_;              // terms of moving homes
  std::set<uint64_t> sparing_;               // of those: some member may still run a handler
  std::set<uint64_t> quiet_;                 // of those: all other grains here have ended
  Time answered_at_ = context_.clock.Now();  // by a keeper
  std::unique_ptr<cluster::WatchHandle> watch_;  // of all leases, while no keeper answers
  bool was_leased_ = false;
  bool asks_soon_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HOME_MEMBER_H_
