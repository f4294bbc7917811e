// Traffic, CPU time and memory of one member.

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>

#include "experiment.h"
#include "quern/bench/process.h"
#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;

struct Rates {
  double datagrams = 0;
  double bytes = 0;
  double cpu_percent = 0;
};

// Runs the cluster, and returns what one member sends and uses per second on average.
Rates RunIdle(SimMembers& cluster, Duration length) {
  for (const SimMember* member : cluster.running())
    cluster.fabric().Host(member->address).sent = {};
  const std::clock_t cpu_before = std::clock();
  cluster.time().RunFor(length);
  const double cpu = static_cast<double>(std::clock() - cpu_before) / CLOCKS_PER_SEC;
  const double member_seconds = Seconds(length) * static_cast<double>(cluster.running().size());
  Rates rates{.cpu_percent = 100 * cpu / member_seconds};
  for (const SimMember* member : cluster.running()) {
    const testing::SimTraffic& sent = cluster.fabric().Host(member->address).sent;
    rates.datagrams += static_cast<double>(sent.datagrams) / member_seconds;
    rates.bytes += static_cast<double>(sent.bytes) / member_seconds;
  }
  return rates;
}

}  // namespace

void MeasureIdleCost(Experiment& experiment) {
  for (const size_t size : experiment.sizes) {
    SimMembers cluster(experiment.seed);
    Form(cluster, size);
    const Rates idle = RunIdle(cluster, 60s);
    cluster.fabric().faults().loss = 0.1;
    const Rates lossy = RunIdle(cluster, 60s);
    experiment.Print({size, "datagrams per member and second", 1, idle.datagrams, 6});
    experiment.Print({size, "bytes per member and second", 1, idle.bytes, 1024});
    experiment.Print({size, "bytes per member and second, 10% loss", 1, lossy.bytes, 4096});
    if (size < 1000) continue;
    experiment.Print(
        {size, "% of a core per member, without sockets and seals", 1, idle.cpu_percent, 0.5});
  }
}

void MeasureChurn(Experiment& experiment) {
  constexpr size_t kSize = 1000;
  if (!experiment.Wants(kSize)) return;
  SimMembers cluster(experiment.seed);
  Form(cluster, kSize);
  for (const SimMember* member : cluster.running())
    cluster.fabric().Host(member->address).sent = {};
  Samples kibibytes;
  size_t longest_queue = 0;
  // One restart every 600 ms, and one sample every second.
  for (size_t step = 1; step <= 300; ++step) {
    cluster.time().RunFor(200ms);
    for (const SimMember* member : cluster.running()) {
      longest_queue = std::max(longest_queue, (*member)->stats().rumors);
      if (step % 5 != 0) continue;
      uint64_t& bytes = cluster.fabric().Host(member->address).sent.bytes;
      kibibytes.Add(static_cast<double>(std::exchange(bytes, 0)) / 1024);
    }
    if (step % 3 != 0) continue;
    SimMember& victim = cluster[step / 3];
    cluster.KillProcess(victim);
    const std::string seed = AnyMember(cluster).address;
    cluster.KeepJoining(cluster.Start({.address = victim.address}), seed);
  }
  const double settling = Seconds(cluster.AwaitConvergence(2min));
  experiment.Print(
      {kSize, "longest queue of rumors", 1, static_cast<double>(longest_queue), kSize});
  experiment.Print(
      {kSize, "KiB that a member sends in a second, p50", 1, kibibytes.Percentile(50)});
  experiment.Print(
      {kSize, "KiB that a member sends in a second, p99", 1, kibibytes.Percentile(99)});
  experiment.Print(
      {kSize, "KiB that a member sends in a second, peak", 1, kibibytes.Percentile(100), 64});
  experiment.Print({kSize, "from the last restart to equal views, s", 1, settling, 15});
}

void MeasureMemory(Experiment& experiment) {
  for (const size_t size : experiment.sizes) {
    if (size < 100) continue;  // the fixed cost of a member would dominate
    const int64_t before = HeapBytes();
    SimMembers cluster(experiment.seed);
    Form(cluster, size);
    experiment.Print({size, "bytes of heap per known member", 1,
                      static_cast<double>(HeapBytes() - before) / static_cast<double>(size * size),
                      2048});
  }
}

void MeasureBroadcastCost(Experiment& experiment) {
  for (const size_t size : experiment.sizes) {
    SimMembers cluster(experiment.seed);
    Form(cluster, size);
    const size_t origins = std::min<size_t>(size, 10);
    Samples latencies;
    const auto send = [&](size_t count) {
      for (size_t i = 0; i < count; ++i) {
        const std::string now = std::to_string(cluster.time().Now().time_since_epoch().count());
        QUERN_CHECK(cluster[i % origins].broadcaster->Broadcast(now).ok());
        cluster.time().RunFor(10ms);
      }
      cluster.time().RunFor(1s);
      uint64_t copies = 0;
      for (const SimMember* member : cluster.running())
        copies += member->broadcaster->stats().copies;
      return static_cast<double>(copies);
    };
    const double first = send(origins);
    for (SimMember* member : cluster.running()) {
      member->on_broadcast = [&](const gossip::Member& /*origin*/, std::string_view payload) {
        const Time sent{Duration(std::stoll(std::string(payload)))};
        latencies.Add(1000 * Seconds(cluster.time().Now() - sent));
      };
    }
    const size_t messages = experiment.Scaled(200);
    const double later = send(messages) - first;
    QUERN_CHECK(latencies.size() == messages * (size - 1));
    experiment.Print({size, "copies per member, first message of an origin", origins,
                      first / static_cast<double>(origins * (size - 1))});
    experiment.Print({size, "copies per member, later messages", messages,
                      later / static_cast<double>(latencies.size()), 1.3});
    experiment.Print({size, "latency, p99, ms", messages, latencies.Percentile(99), 50});
  }
}

}  // namespace quern::bench
