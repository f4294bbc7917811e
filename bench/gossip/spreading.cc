// How soon and how reliably joins, leaves, metadata and broadcasts reach all members.

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "experiment.h"
#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using gossip::Member;
using gossip::MemberChange;
using gossip::MemberId;

// Returns `count` random times within `span`, in order.
std::vector<Duration> RandomTimes(SimMembers& cluster, size_t count, Duration span) {
  std::vector<Duration> times(count);
  for (Duration& time : times) time = Duration(cluster.random().Below(span.count()));
  std::ranges::sort(times);
  return times;
}

// Starts members in a random order within `span`. Each keeps joining all `seeds`. Returns the time
// from the last start until all views agree.
std::optional<Duration> StartCold(uint64_t seed, size_t size, Duration span,
                                  const std::vector<std::string>& seeds, bool shuffled) {
  SimMembers cluster(seed);
  cluster.fabric().Host("dead").down = true;
  std::vector<size_t> order(size);
  for (size_t i = 0; i < size; ++i) {
    order[i] = i;
    if (shuffled) std::swap(order[i], order[cluster.random().Below(i + 1)]);
  }
  Duration elapsed{};
  for (const Duration start : RandomTimes(cluster, size, span)) {
    cluster.time().RunFor(start - std::exchange(elapsed, start));
    const std::string number = std::to_string(order[cluster.running().size()]);
    SimMember& member = cluster.Start({.address = std::string("h").append(number)});
    for (const std::string& address : seeds) cluster.KeepJoining(member, address);
  }
  return cluster.AwaitConvergence(2min);
}

// Lets one member leave and exit under packet loss, and replaces it. Returns the time until all have
// seen it leave, and counts the other events about it.
std::optional<Duration> LeaveOnce(SimMembers& cluster, double& wrong) {
  SimMember& leaver = AnyMember(cluster);
  const Time start = cluster.time().Now();
  size_t unaware = cluster.running().size() - 1;
  std::optional<Duration> taken;
  for (SimMember* observer : cluster.running()) {
    observer->on_change = [&](MemberChange change, const Member& member) {
      if (member.id != leaver.id) return;
      if (change != MemberChange::kLeft) wrong += 1;
      if (change == MemberChange::kLeft && --unaware == 0) taken = cluster.time().Now() - start;
    };
  }
  cluster.fabric().faults().loss = 0.1;
  bool done = false;
  leaver->Leave([&done](const Status& /*result*/) { done = true; });
  cluster.time().RunUntil([&done] { return done; }, 1min);
  cluster.KillProcess(leaver);
  cluster.Await([&taken] { return taken.has_value(); }, 1min);
  for (SimMember* observer : cluster.running()) observer->on_change = nullptr;
  cluster.fabric().faults().loss = 0;
  QUERN_CHECK(cluster.Grow(1));
  return taken;
}

// Checks that each member's events about each other member come in a possible order.
class EventChecker {
 public:
  void Watch(SimMember& observer) {
    observer.on_change = [this, index = observer.index](MemberChange change, const Member& member) {
      const bool was_live = live_.contains({index, member.id});
      const bool needs_live = change != MemberChange::kJoined && change != MemberChange::kRemoved;
      violations_ += was_live == needs_live ? 0 : 1;
      if (member.live()) live_.emplace(index, member.id);
      if (!member.live()) live_.erase({index, member.id});
    };
  }
  double violations() const { return violations_; }

 private:
  std::set<std::pair<size_t, MemberId>> live_;
  double violations_ = 0;
};

}  // namespace

void MeasureJoin(Experiment& experiment) {
  const std::map<int, BySize> limits = {
      {0, {0.3, 0.7, 0.9, 1.8}}, {10, {0.5, 1, 1.2, 2.2}}, {30, {1, 1.5, 1.8, 3}}};
  for (const size_t size : experiment.sizes) {
    std::map<int, std::pair<Samples, Samples>> samples;
    experiment.Repeat(size - 1, experiment.Trials(size), {}, [&](SimMembers& cluster) {
      const bool last = samples[0].first.size() + 1 == experiment.Trials(size);
      for (const auto& [percent, limit] : limits) {
        // At this size and loss, suspicions fill every datagram, which takes minutes to simulate.
        if (size == 1000 && percent == 30 && !last) continue;
        cluster.fabric().faults().loss = percent / 100.0;
        const SimMember& seed = AnyMember(cluster);
        SimMember& joiner = cluster.Start();
        cluster.KeepJoining(joiner, seed.address);
        const Time start = cluster.time().Now();
        cluster.time().RunUntil([&] { return seed->Find(joiner.id) != nullptr; }, 10min);
        const double admission = Seconds(cluster.time().Now() - start);
        const double spread =
            Seconds(AwaitAll(cluster, [&](SimMember& member) { return member->Find(joiner.id); }));
        samples[percent].first.Add(spread);
        samples[percent].second.Add(admission + spread);
        cluster.fabric().faults().loss = 0;
        QUERN_CHECK(cluster.AwaitConvergence(2min));
        joiner->Leave([](const Status& /*result*/) {});
        cluster.time().RunFor(200ms);
        cluster.KillProcess(joiner);
        cluster.time().RunFor(1s);
      }
    });
    for (auto& [percent, both] : samples) {
      const std::string loss = std::to_string(percent) + "% loss, p99, s";
      experiment.Print({size, "from the seed's view to all, " + loss, both.first.size(),
                        both.first.Percentile(99), At(limits.at(percent), size)});
      experiment.Print({size, "from the first dial to all, " + loss, both.second.size(),
                        both.second.Percentile(99)});
    }
  }
}

void MeasureColdStart(Experiment& experiment) {
  for (const size_t size : experiment.sizes) {
    Samples samples;
    for (size_t i = 0; i < experiment.Scaled(At({200, 50, 20, 2}, size)); ++i) {
      samples.Add(Seconds(StartCold(experiment.seed + i, size, 1s, {"h0"}, false)));
    }
    experiment.Print({size, "from the last start to equal views, worst, s", samples.size(),
                      samples.Percentile(100), At({1, 2, 3, 10}, size)});
  }
  if (!experiment.Wants(5)) return;
  const size_t runs = experiment.Scaled(1000);
  double islands = 0;
  for (size_t i = 0; i < runs; ++i) {
    islands += StartCold(experiment.seed + i, 5, 10s, {"dead", "h0", "h1"}, true) ? 0 : 1;
  }
  experiment.Print({5, "islands; seeds late, shuffled, one dead", runs, islands, 0});
}

void MeasureLeave(Experiment& experiment) {
  for (const size_t size : experiment.sizes) {
    Samples samples;
    double wrong = 0;
    const size_t trials = size == 32 ? experiment.Scaled(10'000) : experiment.Trials(size);
    experiment.Repeat(size, trials, {}, [&](SimMembers& cluster) {
      samples.Add(Seconds(LeaveOnce(cluster, wrong)));
    });
    experiment.Print({size, "left everywhere, 10% loss, p99, s", trials, samples.Percentile(99),
                      At({1, 1, 1, 2.5}, size)});
    experiment.Print({size, "seen as suspect or failed, 10% loss", trials, wrong, 0});
  }
}

void MeasurePartition(Experiment& experiment) {
  constexpr size_t kSize = 100;
  if (!experiment.Wants(kSize)) return;
  Samples samples;
  double violations = 0;
  for (size_t i = 0; i < experiment.Scaled(30); ++i) {
    EventChecker checker;
    SimMembers cluster(experiment.seed + i);
    cluster.OnStart([&checker](SimMember& member) { checker.Watch(member); });
    Form(cluster, kSize);
    for (size_t m = 60; m < kSize; ++m) cluster.fabric().Host(cluster[m].address).side = 1;
    cluster.time().RunFor(60s);
    cluster.fabric().Heal();
    samples.Add(Seconds(cluster.AwaitConvergence(2min)));
    violations += checker.violations();
  }
  experiment.Print({kSize, "equal views, p99, s", samples.size(), samples.Percentile(99), 5});
  experiment.Print({kSize, "events out of order", samples.size(), violations, 0});
}

void MeasureMetadata(Experiment& experiment) {
  for (const size_t size : experiment.sizes) {
    Samples samples;
    experiment.Repeat(size, experiment.Trials(size), {}, [&](SimMembers& cluster) {
      SimMember& writer = AnyMember(cluster);
      const size_t value = samples.size() + 1;
      QUERN_CHECK(writer->SetMetadata("load", value).ok());
      samples.Add(Seconds(AwaitAll(cluster, [&](SimMember& member) {
        return member->Find(writer.id)->metadata.AsUint("load") == value;
      })));
    });
    experiment.Print({size, "visible everywhere, p99, s", samples.size(), samples.Percentile(99),
                      At({1, 1, 1, 2}, size)});
    experiment.Print({size, "visible everywhere, worst, s", samples.size(), samples.Percentile(100),
                      Seconds(gossip::Timing().sync_interval)});
  }
}

void MeasureDelivery(Experiment& experiment) {
  constexpr size_t kSize = 100;
  constexpr size_t kRestarting = 5;
  constexpr size_t kOrigins = 10;
  if (!experiment.Wants(kSize)) return;
  const size_t messages = experiment.Scaled(1000) * kOrigins;
  SimMembers cluster(experiment.seed);
  Form(cluster, kSize);
  std::vector<std::map<MemberId, size_t>> next(kSize);
  double disorder = 0;
  for (size_t m = kRestarting; m < kSize; ++m) {
    cluster[m].on_broadcast = [&, m](const Member& origin, std::string_view payload) {
      disorder += payload == std::to_string(next[m][origin.id]++) ? 0 : 1;
    };
  }
  cluster.fabric().faults().loss = 0.1;
  std::vector<SimMember*> restarting(cluster.running().begin(),
                                     cluster.running().begin() + kRestarting);
  for (size_t i = 0; i < messages; ++i) {
    SimMember& origin = cluster[kRestarting + i % kOrigins];
    QUERN_CHECK(origin.broadcaster->Broadcast(std::to_string(i / kOrigins)).ok());
    cluster.time().RunFor(5ms);
    if (i % 500 != 250) continue;
    SimMember*& victim = restarting[i / 500 % kRestarting];
    cluster.KillProcess(*victim);
    victim = &cluster.Start({.address = victim->address});
    cluster.KeepJoining(*victim, origin.address);
  }
  cluster.time().RunFor(30s);
  double missing = static_cast<double>(messages * (kSize - kRestarting - 1));
  for (const auto& counts : next) {
    for (const auto& [origin, count] : counts) missing -= static_cast<double>(count);
  }
  experiment.Print({kSize, "missing deliveries", messages, missing, 0});
  experiment.Print({kSize, "duplicates, or deliveries out of order", messages, disorder, 0});
}

}  // namespace quern::bench
