// A home is a set of grains that fail over together (docs/operate/datacenters.md). Each datacenter has a home
// with its name, and holds it. After a loss or a drain another datacenter holds it, under a higher
// term.
//
//   quern::datacenter::HomeOptions homes;
//   homes.claims = true;
//   homes.successors = {"us-east", "us-west"};
//   options.homes = homes;
//
// The options and HomeInfo are plain values.

#ifndef QUERN_DATACENTER_HOMES_H_
#define QUERN_DATACENTER_HOMES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::datacenter {

// Copies state from the store of this datacenter to a place where the next holder of its home finds
// it. A home moves without a loss only after these functions have succeeded. Thread-safe. Nothing
// blocks; each `done` is called once, on any thread.
class HomeMirror {
 public:
  using Done = std::function<void(Status)>;

  virtual ~HomeMirror() = default;

  // Copies what this process has saved under the term and not copied yet.
  virtual void Flush(uint64_t term, Done done) = 0;

  // Copies what any process of this datacenter has saved under the term and not copied, such as one
  // that has crashed. Grains may run meanwhile.
  virtual void Reconcile(uint64_t term, Done done) = 0;

  // Takes the revision of a claim that was added to the global control plane, as StoreGuard::NoteCreated() does.
  virtual void NoteClaimCreated(uint64_t /*revision*/) {}
};

struct HomeOptions {
  // Makes a grain with GrainScope::kAutomatic global if the home rule names no datacenter for it. If
  // false, such a grain lives in the datacenter of its caller.
  bool claims = false;
  // The datacenters that take over the homes of this one, the first choice first. Empty: any other.
  std::vector<std::string> successors = {};
  // How long the successors wait after this datacenter has been silent for the length of its nodes'
  // lease (Succession::IsLost). Duration::max(): until it is drained.
  Duration failover_after = Duration::zero();
  HomeMirror* mirror = nullptr;  // outlives the node; null: no kind is mirrored
  // Recovers a global control plane that has lost writes. If false, global grains and locks stop until
  // all nodes have restarted, and a loss between two runs is not noticed.
  bool recovers = true;
  // The region whose store has the state of this datacenter's home; empty: the global store has it. A home is served
  // only by datacenters with the same value.
  std::string store_region = {};
  // That value by datacenter, where their leases may be out of date after a migration.
  std::map<std::string, std::string> store_regions = {};
  // Returns true for the kinds whose grains get a claim even if the rule names their home. Such a grain then
  // starts only where its claim says. Empty: there are none.
  std::function<bool(const std::string& kind)> claims_named = {};
};

// A home as one node knows it.
struct HomeInfo {
  std::string name;
  std::string holder;       // the datacenter that serves its grains
  uint64_t generation = 0;  // starts at 1 and rises with each move
  uint64_t term = 0;        // the Epoch::home_term of its grains: the generation, then nine digits
  bool moving = false;      // the holder is handing it over

  bool operator==(const HomeInfo&) const = default;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_HOMES_H_
