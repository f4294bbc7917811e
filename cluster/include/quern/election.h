// An Election gives a role to one candidate of a cluster at a time (docs/use/locks.md). The leader's
// function is its scope: the next leader begins only after it has returned, or after its node was
// evicted. In that case the guard has reported the loss at least a tenth of a lease before.
//
//   quern::Election election(system, "compactor");
//   quern::Status ended = election.KeepLeading([](const quern::LockGuard& term) {
//     while (term.HoldFor(10s).ok()) Compact(term.token());
//   });
//
// An election is a lock with names of its own, so a term is a LockGuard, and its number is the fencing
// token. Candidates take their turns in the order of their arrival. With datacenters, an election must name
// its LockScope.
//
// Thread-safe. A call that waits suspends a handler, and blocks a plain thread. The System must be that
// of a node of a cluster, and must outlive these objects.

#ifndef QUERN_ELECTION_H_
#define QUERN_ELECTION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "quern/locks.h"

namespace quern {

namespace cluster {
class LockReading;
}

struct CampaignOptions {
  Duration timeout = Duration::max();  // of the wait for a term, as LockOptions::timeout
  std::string value = {};              // shown to observers, such as the leader's address
  bool require_quorum = false;         // the candidate first waits for HasQuorum() (quorum.h)
  std::stop_token stop = {};           // withdraws the candidate, or ends its term
  // While this returns false, the candidate stands aside; a leader's term ends. It is called about five
  // times per second, also on the node's I/O thread, so it must not wait or throw.
  std::function<bool()> eligible = nullptr;
};

struct Leader {
  std::string node{};
  FencingToken term{};
  std::string value{};
  bool is_this_node = false;
  std::string datacenter{};  // as LockHolder::datacenter

  bool operator==(const Leader&) const = default;
};

struct LeaderEvent {
  enum class Kind : uint8_t { kElected, kLost };
  Kind kind = Kind::kElected;
  Leader leader{};
};

// Reports the leaders of an election in the order of their terms, beginning with the present one. Each
// leader is lost before the next is elected. Terms may be skipped if they are short, or if Next() is not
// called. For one caller at a time.
class LeaderObserver {
 public:
  LeaderObserver(System& system, std::string_view name, LockScope scope = LockScope::kUnspecified)
      : system_(&system), name_(name), scope_(scope) {}

  // Waits for the next event. Fails as Election::CurrentLeader(), and with:
  //   DEADLINE_EXCEEDED  Nothing has changed.
  StatusOr<LeaderEvent> Next(Duration timeout = Duration::max());

 private:
  System* system_;
  std::string name_;
  LockScope scope_;
  std::shared_ptr<cluster::LockReading> reading_;  // shared with the node
  std::optional<Leader> reported_;
  FencingToken last_term_;
};

class Election {
 public:
  using Work = std::function<void(const LockGuard& term)>;

  // `name` has 1 to 400 bytes of any kind.
  Election(System& system, std::string_view name, LockScope scope = LockScope::kUnspecified)
      : system_(&system), name_(name), scope_(scope) {}

  // Waits until this candidate leads. The term ends with the guard. Fails as ClusterLock::Acquire().
  StatusOr<LockGuard> Campaign(const CampaignOptions& options = {}) const;

  // Waits for a term, calls `work`, and resigns when that returns or throws. `work` should return as
  // soon as the term is not held any more. Fails as Campaign(), or as LockGuard::status() if the term
  // has ended before `work` returned.
  Status Lead(const Work& work, const CampaignOptions& options = {}) const;

  // Repeats Lead() after each term that was lost. Returns OK when `work` has returned by itself, with
  // its term still held. Fails as Campaign(); so it ends when the node leaves, or is asked to stop.
  Status KeepLeading(const Work& work, const CampaignOptions& options = {}) const;

  // Reads who leads. A leader that has just failed is named until its node is evicted. Fails as
  // ClusterLock::Query(), and with:
  //   NOT_FOUND  There is no leader.
  StatusOr<Leader> CurrentLeader(Duration timeout = kLockTimeoutDefault) const;

  // As CurrentLeader(), but the leader's node must also confirm that the term is held.
  //   UNAVAILABLE  It does not answer, or the term has ended there.
  StatusOr<Leader> HealthyLeader(Duration timeout = std::chrono::seconds(2)) const;

  // Returns an observer. The caller need not be a candidate. Never waits.
  LeaderObserver Observe() const { return {*system_, name_, scope_}; }

 private:
  System* system_;
  std::string name_;
  LockScope scope_;
};

}  // namespace quern

#endif  // QUERN_ELECTION_H_
