// Asks the home rule about every grain of one kind that has a claim or a stored state, and compares the answer
// with the place of that grain (docs/internals/datacenters.md). It writes nothing. For a single thread, which all
// functions block.

#ifndef QUERN_NODE_SRC_HOMES_KIND_HOMES_H_
#define QUERN_NODE_SRC_HOMES_KIND_HOMES_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "homes/home_note.h"
#include "homes/home_stores.h"

namespace quern::internal {

// The ways in which a program would hide the state of one kind.
struct HomeChanges {
  // Adds a change. `facts` tell it from every other one.
  void Add(const GrainId& id, std::string_view facts, const std::function<std::string()>& text);

  uint64_t earlier = 0;    // the accepted changes, so that a repeated one has another fingerprint
  std::string first = {};  // what it is, and how the state is moved
  std::set<uint64_t> fingerprints = {};
};

class KindHomes {
 public:
  // The references must outlive the KindHomes.
  struct Program {
    const std::string& kind;
    const HomeFunction& rule;
    const std::string& scope;  // as in HomeNote; empty if no host of the kind has recorded it
    const std::string& datacenter;
    bool is_alone;    // no other datacenter has run
    bool is_settled;  // as HomeNote::settled
    bool changes_scope;
    bool
        keeps_json;  // then no state is taken over, and queries would find one that was only copied
  };

  // `claims` become those of the program, as they are stored once its changes are accepted.
  KindHomes(const Program& program, const HomeStores& stores, ClaimsOfKind& claims,
            HomeChanges& changes)
      : program_(program), stores_(stores), claims_(claims), changes_(changes) {}

  // Call this first.
  void CompareClaims();

  // Compares the states that have no claim, and gives them one.
  Status CompareStates();

  // Finds the states that another datacenter has kept in its own store since they became global.
  Status FindLeftIn(const std::string& datacenter);

  // Returns the keys whose claims have to be written.
  const std::set<std::string>& rewritten() const { return rewritten_; }
  // Returns true if CompareStates() has found global grains whose only state is in the own store.
  bool has_left_states() const { return has_left_states_; }

 private:
  using ClaimRecord = datacenter::ClaimRecord;

  // Returns the claim that the program would make, without a home for Origin::kCall. Returns nothing if the rule
  // throws, which fails the calls of that grain and so hides no state.
  std::optional<ClaimRecord> Wanted(const std::string& key) const;
  Status CompareOwnStates(std::vector<std::string>& now_global);
  void CompareGlobalState(const std::string& key);
  void OnLeftState(const std::string& key, bool is_changing);
  void AddMove(const std::string& key, const std::string& from, const ClaimRecord& to);
  void AddLeft(const std::string& key, const std::string& datacenter);
  void AddLeftJson(const std::string& key);
  void Rewrite(const std::string& key, const ClaimRecord& claim);

  const Program program_;
  const HomeStores& stores_;
  ClaimsOfKind& claims_;
  HomeChanges& changes_;
  std::set<std::string> rewritten_;
  bool has_left_states_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_HOMES_KIND_HOMES_H_
