// A SimCluster with the faults that the tests of peer leases share. Its lease lasts 2 s.

#ifndef QUERN_TESTS_SIMULATION_OUTAGE_WORLD_H_
#define QUERN_TESTS_SIMULATION_OUTAGE_WORLD_H_

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "quern/testing/sim_cluster.h"

namespace quern::testing {

class OutageWorld : public SimCluster {
 public:
  using Names = std::vector<std::string>;

  // The nodes join in the given order. No exit can be proved, unless `options` says so.
  explicit OutageWorld(const Names& names, const SimOptions& options = {.exit_provable = false})
      : SimCluster(1, options) {
    for (const std::string& name : names) EXPECT_TRUE(Start({name}));
    RunFor(2 * options.lease.length);
  }

  // Takes the control plane from these nodes, or gives it back.
  void CutOff(const Names& names, bool on = true) {
    for (const std::string& name : names) {
      for (const char* const link : {"", ".lease", ".state"}) store().CutOff(name + link, on);
    }
  }

  // Cuts all links between the two groups.
  void Split(const Names& group, const Names& others) {
    for (const std::string& name : group) {
      for (const std::string& other : others) CutBoth(name, other);
    }
  }

  // Returns true if all these nodes may serve at every moment of the coming time.
  bool ServeFor(const Names& names, Duration duration) {
    const auto stops = [this](const std::string& name) { return !node(name).MayServe(); };
    return !RunUntil([&] { return std::ranges::any_of(names, stops); }, duration);
  }

  // Returns how long it takes until `done()`, or Duration::max() after ten minutes.
  Duration TimeUntil(const std::function<bool()>& done) {
    const Time began = time().Now();
    return RunUntil(done, std::chrono::minutes(10)) ? time().Now() - began : Duration::max();
  }
  Duration TimeUntilQuiet() {
    return TimeUntil([this] { return time().NextDue() > time().Now() && WhyNotQuiet().empty(); });
  }

  const cluster::View& ViewOf(const std::string& name) { return *node(name).membership().view(); }

  // Ends all faults, and returns the violations of the whole run.
  std::string Finish() {
    HealAll();
    RunUntilQuiet();
    return oracles().violations();
  }
};

// An OutageWorld whose peer leases last six minutes, unless the options have a length of their own.
class LongOutageWorld : public OutageWorld {
 public:
  explicit LongOutageWorld(const Names& names, const SimOptions& options = {.exit_provable = false})
      : OutageWorld(names, WithLongPeerLeases(options)) {}

 private:
  static SimOptions WithLongPeerLeases(SimOptions options) {
    Duration& outage_max = options.lease.outage_max;
    if (outage_max == SimOptions().lease.outage_max) outage_max = std::chrono::minutes(6);
    return options;
  }
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_SIMULATION_OUTAGE_WORLD_H_
