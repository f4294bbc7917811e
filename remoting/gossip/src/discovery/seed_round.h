// One attempt to join a set of seeds: looks up their names, and joins their addresses a few at a
// time. Each address is tried as soon as it is known, so a source that stalls delays no other.
//
// Executor only. No callback runs after the destructor.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_SEED_ROUND_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_SEED_ROUND_H_

#include <deque>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "carrier/expansion.h"
#include "carrier/problem_log.h"
#include "discovery/discovery_limits.h"
#include "discovery/seeker.h"
#include "quern/support/alarm.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {

class SeedRound {
 public:
  // The state that all rounds of a member share. It outlives them.
  struct Shared {
    Executor& executor;
    Resolver& resolver;
    Random& random;
    Seeker::Owner& owner;
    ProblemLog& problems;
    uint16_t default_port = 0;
    std::set<std::string> own_addresses{};  // in the form of a Transport
  };

  struct Options {
    limits::RoundBounds bounds;
    // The program has asked for this round. It also joins addresses that are known, returns its
    // failures instead of logging them, and ends soon after its first success.
    bool is_explicit = false;
  };

  // Takes the result, as that of Seeker::Join(). It runs once, never inside a method, and may destroy
  // the round.
  using Done = std::function<void(StatusOr<size_t>)>;

  SeedRound(Shared& shared, const Options& options, Done done);

  // Announces a source. The round does not end before Supply() was called for each one.
  void Expect() { ++sources_; }
  void Supply(std::vector<std::string> seeds);

 private:
  void OnExpanded(const MemberAddress& seed, StatusOr<Expansion> expansion);
  void Consider(const std::string& address);
  void Advance();
  void OnJoined(const std::string& address, const Status& status);
  void NoteFailure(const std::string& seed, const Problem& problem, const Status& status);
  void Finish();

  Shared& shared_;
  const Options options_;
  Done done_;
  size_t sources_ = 0;  // and lookups
  std::set<std::string> considered_;
  std::deque<std::string> waiting_;
  size_t under_way_ = 0;
  size_t attempts_ = 0;
  size_t successes_ = 0;
  std::vector<Status> failures_;  // the first few
  support::Alarm end_;
  const support::Lifetime lifetime_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_SEED_ROUND_H_
