// Compares the home rule and the scopes of a program with the records of the kinds in the global control plane,
// and with every existing grain (docs/internals/datacenters.md). It writes nothing. Owner only.

#ifndef QUERN_NODE_SRC_HOMES_HOME_CHECK_H_
#define QUERN_NODE_SRC_HOMES_HOME_CHECK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "homes/home_note.h"
#include "homes/home_stores.h"
#include "homes/kind_homes.h"
#include "quern/cluster/control_plane.h"

namespace quern {
struct ClusterNodeOptions;
class System;
}  // namespace quern

namespace quern::internal {

// Returns the texts of the refusals that a start would meet: none if `global` is null, as without
// datacenters, or if `accept_new_homes` has their id. `system` hosts the kinds. Writes nothing. Blocks the thread.
//   UNAVAILABLE  A store has not answered within `join_timeout`.
StatusOr<std::vector<std::string>> HomeRefusals(const ClusterNodeOptions& options,
                                                cluster::ControlPlane* global, System& system,
                                                const HomeStores& stores = {});

// Returns true if `accept_new_homes` has this id. It may have several, separated by commas.
bool AcceptsNewHomes(const ClusterNodeOptions& options, const std::string& id);

// Returns true for the kinds whose grains have claims that the check compares.
bool HasCheckedHomes(const std::string& kind);

class HomeCheck {
 public:
  struct Result {
    // These three are empty if no state would be hidden. They do not depend on `accept_new_homes`.
    std::vector<std::string> refusals = {};  // one per kind
    std::set<uint64_t> changes = {};         // their fingerprints
    std::string id = {};                     // of all those together
    // The records that describe this program and differ from the stored ones, at the revisions of those.
    std::vector<cluster::Record> claims = {};
    std::vector<cluster::Record> notes = {};
    bool changes_scope = false;
  };

  // The references must outlive this object.
  HomeCheck(const ClusterNodeOptions& options, cluster::ControlPlane& global, System& system,
            HomeStores stores);

  // Reads the records and compares. Blocks the thread. Fails as HomeRefusals().
  StatusOr<Result> Run();

 private:
  struct Kind {
    cluster::Record record = {};
    std::optional<HomeNote> note = {};  // empty if the record is missing or damaged
    ClaimsOfKind claims = {};
  };

  StatusOr<Result> RunOnce();
  StatusOr<std::map<std::string, Kind>> Read() const;
  HomeNote Describe(const std::string& kind, const std::optional<HomeNote>& stored) const;
  Status ReadClaims(std::map<std::string, Kind>& kinds) const;
  Status CompareKind(const std::string& name, Kind& kind, Result& result) const;
  Status CompareGrains(const std::string& name, Kind& kind, HomeNote& next, HomeChanges& changes,
                       Result& result) const;

  // Returns what has changed and how the state is moved, or "" if the notes show no change that hides state.
  std::string CompareNotes(const std::string& kind, const HomeNote& stored,
                           const HomeNote& next) const;

  const ClusterNodeOptions& options_;
  cluster::ControlPlane& global_;
  const HomeStores stores_;
  std::map<std::string, std::string> scopes_;  // of the kinds that this node hosts
  std::set<std::string> with_json_;            // among those
  bool is_alone_ = true;                       // no record names another datacenter
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_HOMES_HOME_CHECK_H_
