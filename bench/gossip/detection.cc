// How soon failures are detected, and how seldom healthy members are declared failed.

#include <algorithm>
#include <chrono>
#include <cmath>

#include "experiment.h"
#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using gossip::MemberChange;
using gossip::Timing;

constexpr size_t kSize = 100;

void MeasureDetection(Experiment& experiment, const Timing& timing,
                      void (SimMembers::*kill)(SimMember&), const BySize& p50, const BySize& p99) {
  for (const size_t size : experiment.sizes) {
    Samples samples;
    experiment.Repeat(size, experiment.Trials(size), timing, [&](SimMembers& cluster) {
      SimMember& victim = AnyMember(cluster);
      (cluster.*kill)(victim);
      samples.Add(Seconds(AwaitAll(cluster, [&victim](SimMember& member) {
        return Sees(member, victim.id, gossip::MemberState::kFailed);
      })));
      QUERN_CHECK(cluster.Grow(1));
    });
    const size_t runs = samples.size();
    experiment.Print(
        {size, "failed everywhere, p50, s", runs, samples.Percentile(50), At(p50, size)});
    experiment.Print(
        {size, "failed everywhere, p99, s", runs, samples.Percentile(99), At(p99, size)});
  }
}

// Returns how often any member declares one failed whose index is `first_healthy` or more.
double CountFalseVerdicts(const Experiment& experiment, const Timing& timing, Duration length,
                          const std::function<void(SimMembers&)>& disturb,
                          size_t first_healthy = 0) {
  double verdicts = 0;
  SimMembers cluster(experiment.seed, timing);
  Form(cluster, kSize);
  for (SimMember* observer : cluster.running()) {
    observer->on_change = [&](MemberChange change, const gossip::Member& member) {
      if (change != MemberChange::kFailed) return;
      if (std::stoul(member.name.substr(1)) >= first_healthy) verdicts += 1;
    };
  }
  disturb(cluster);
  cluster.time().RunFor(length);
  return verdicts;
}

struct Stalls {
  Duration longest;
  bool frozen;  // false: only its packets are held, as in the experiments of the Lifeguard paper
};

// Stalls a member again and again. In between it runs for 1 ms to 4 s, evenly on a log scale.
void KeepStalling(SimMembers& cluster, Executor& director, SimMember& member, Stalls stalls) {
  const Duration run = 1ms * (1 << cluster.random().Below(13));
  director.PostAfter(run, [&cluster, &director, &member, stalls] {
    const Duration stall = 5s + Duration(cluster.random().Below((stalls.longest - 5s).count()));
    if (stalls.frozen) {
      member.executor->Freeze();
    } else {
      cluster.fabric().Host(member.address).held_until = cluster.time().Now() + stall;
    }
    director.PostAfter(stall, [&cluster, &director, &member, stalls] {
      member.executor->Thaw();
      KeepStalling(cluster, director, member, stalls);
    });
  });
}

}  // namespace

void MeasureHostLossLan(Experiment& experiment) {
  MeasureDetection(experiment, Timing::Lan(), &SimMembers::KillHost, {5, 5, 6, 9}, {6, 7, 8, 12});
}

void MeasureHostLossLocal(Experiment& experiment) {
  MeasureDetection(experiment, Timing::Local(), &SimMembers::KillHost, {1.5, 2, 2.5, 3.5},
                   {2.5, 3, 4, 5});
}

void MeasureCrash(Experiment& experiment) {
  MeasureDetection(experiment, Timing::Lan(), &SimMembers::KillProcess,
                   {kNoLimit, kNoLimit, kNoLimit, kNoLimit}, {1, 1, 1, kNoLimit});
}

void MeasurePacketLoss(Experiment& experiment) {
  if (!experiment.Wants(kSize)) return;
  const auto count = [&](const Timing& timing, double loss, size_t minutes) {
    return CountFalseVerdicts(experiment, timing, minutes * 1min, [loss](SimMembers& cluster) {
      cluster.fabric().faults().loss = loss;
    });
  };
  const size_t minutes = experiment.Scaled(60);
  const auto title = [](const std::string& what, size_t length) {
    return "false verdicts in " + std::to_string(length) + " min, " + what;
  };
  const Timing udp_only{.reliable_probes = false};
  const double node_hours = static_cast<double>(kSize * minutes) / 60;
  experiment.Print({kSize, title("no loss", minutes), 1, count({}, 0, minutes), 0});
  experiment.Print({kSize, title("10% loss", minutes), 1, count({}, 0.1, minutes), 0});
  experiment.Print({kSize, title("10% loss, UDP probes", minutes), 1, count(udp_only, 0.1, minutes),
                    node_hours / 1000});
  const size_t brief = experiment.Scaled(10);
  const double plain = count({.reliable_probes = false, .lifeguard = false}, 0.3, brief);
  experiment.Print({kSize, title("30% loss, UDP probes, plain", brief), 1, plain});
  experiment.Print(
      {kSize, title("30% loss, UDP probes", brief), 1, count(udp_only, 0.3, brief), plain / 4});
}

void MeasureStalls(Experiment& experiment) {
  if (!experiment.Wants(kSize)) return;
  constexpr size_t kSlow = 10;
  const size_t minutes = experiment.Scaled(10);
  const auto count = [&](const Timing& timing, Stalls stalls) {
    const auto disturb = [stalls](SimMembers& cluster) {
      Executor& director = *cluster[kSlow].executor;  // of a member that never stalls
      for (size_t i = 0; i < kSlow; ++i) KeepStalling(cluster, director, cluster[i], stalls);
    };
    return CountFalseVerdicts(experiment, timing, minutes * 1min, disturb, kSlow);
  };
  for (const bool frozen : {true, false}) {
    const std::string title = "false verdicts in " + std::to_string(minutes) + " min, " +
                              (frozen ? "frozen for " : "packets held for ");
    const double plain = count({.lifeguard = false}, {20s, frozen});
    experiment.Print({kSize, title + "5-20 s, plain", 1, plain});
    experiment.Print({kSize, title + "5-20 s", 1, count({}, {20s, frozen}), plain / 50});
    experiment.Print({kSize, title + "5-10 s", 1, count({}, {10s, frozen}), 0});
  }
}

void MeasureOneWayLinks(Experiment& experiment) {
  if (!experiment.Wants(kSize)) return;
  const size_t minutes = experiment.Scaled(60);
  const auto block = [](SimMembers& cluster) {
    for (const SimMember* from : cluster.running()) {
      for (const SimMember* to : cluster.running()) {
        if (cluster.random().Below(100) == 0) cluster.fabric().Block(from->address, to->address);
      }
    }
  };
  experiment.Print({kSize, "false verdicts in " + std::to_string(minutes) + " min, 1% blocked", 1,
                    CountFalseVerdicts(experiment, {}, minutes * 1min, block), 0});
}

}  // namespace quern::bench
