// The frame of the measurements: which sizes and seeds run, and how a figure is printed beside its
// limit. RESULTS.md describes each measurement.

#ifndef QUERN_BENCH_GOSSIP_EXPERIMENT_H_
#define QUERN_BENCH_GOSSIP_EXPERIMENT_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "quern/testing/sim_members.h"

namespace quern::bench {

using testing::SimMember;
using testing::SimMembers;

// One value for each of the sizes 5, 32, 100 and 1,000.
using BySize = std::array<double, 4>;
inline constexpr std::array<size_t, 4> kSizes = {5, 32, 100, 1000};
inline constexpr double kNoLimit = -1;

double At(const BySize& values, size_t size);
double Seconds(std::optional<Duration> duration);  // infinite if there is none

class Samples {
 public:
  void Add(double value) { values_.push_back(value); }
  size_t size() const { return values_.size(); }
  double Percentile(double percent);  // by nearest rank

 private:
  std::vector<double> values_;
};

struct Figure {
  size_t members = 0;
  std::string what;
  size_t runs = 1;
  double value = 0;
  double limit = kNoLimit;
};

struct Experiment {
  bool Wants(size_t size) const;
  size_t Scaled(double count) const;  // at least 1

  // Returns how many trials a percentile of this size is taken from.
  size_t Trials(size_t size) const { return Scaled(At({500, 200, 100, 20}, size)); }

  // Runs `trial` so many times on converged clusters of `size` members, each from the next seed. A
  // trial leaves as many members as it found.
  void Repeat(size_t size, size_t trials, const gossip::Timing& timing,
              const std::function<void(SimMembers&)>& trial) const;

  void Print(const Figure& figure);

  std::string row;  // that is being measured
  uint64_t seed = 1;
  double scale = 1;
  std::vector<size_t> sizes{kSizes.begin(), kSizes.end()};
  bool json = false;
  int missed = 0;
};

// Grows a cluster, and runs it until its rumors have ended.
void Form(SimMembers& cluster, size_t size);
SimMember& AnyMember(SimMembers& cluster);
void RunUpTo(SimMembers& cluster, Duration most);  // for a random time

// Returns the time until `holds` is true of every running member, for 2 minutes at most.
std::optional<Duration> AwaitAll(SimMembers& cluster, const std::function<bool(SimMember&)>& holds);
bool Sees(const SimMember& observer, const gossip::MemberId& id, gossip::MemberState state);

// spreading.cc
void MeasureJoin(Experiment& experiment);
void MeasureColdStart(Experiment& experiment);
void MeasureLeave(Experiment& experiment);
void MeasurePartition(Experiment& experiment);
void MeasureMetadata(Experiment& experiment);
void MeasureDelivery(Experiment& experiment);

// detection.cc
void MeasureHostLossLan(Experiment& experiment);
void MeasureHostLossLocal(Experiment& experiment);
void MeasureCrash(Experiment& experiment);
void MeasurePacketLoss(Experiment& experiment);
void MeasureStalls(Experiment& experiment);
void MeasureOneWayLinks(Experiment& experiment);

// costs.cc
void MeasureIdleCost(Experiment& experiment);
void MeasureChurn(Experiment& experiment);
void MeasureMemory(Experiment& experiment);
void MeasureBroadcastCost(Experiment& experiment);

}  // namespace quern::bench

#endif  // QUERN_BENCH_GOSSIP_EXPERIMENT_H_
