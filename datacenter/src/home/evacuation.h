// The homes that a datacenter hands over because all its members leave while messages still wait for
// grains of these homes. The messages could not follow a failover, which begins after the last leave.
//
// A home is evacuated once at most, so datacenters that stop together do not pass it around.
// Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_EVACUATION_H_
#define QUERN_DATACENTER_SRC_HOME_EVACUATION_H_

#include <cstdint>
#include <map>
#include <string>

#include "home/home_context.h"
#include "home/succession.h"

namespace quern::datacenter {

class Evacuation {
 public:
  explicit Evacuation(const HomeContext& context) : context_(context) {}

  // Returns true if all members leave, and a successor would then take the homes at once.
  bool IsPossible() const;

  // Asks for the move of a home that is held here. Returns true while it is worth waiting for.
  bool Request(const HomeInfo& home);

  // Returns the datacenter to which the keeper should hand this tenure now, or "".
  std::string RecipientOf(const HomeInfo& home, const Succession& succession) const;

  // Returns how long messages wait for an evacuation.
  Duration patience() const { return context_.lease.length / 2; }

 private:
  struct Requested {
    uint64_t term;
    Time at;
  };

  const HomeContext& context_;
  std::map<std::string, Requested> requested_;  // by home
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_EVACUATION_H_
