// Measures locks on a running JetStream, for lock_rows.py. Four nodes share this process, each with
// connections of its own.
//
//   quern_lock_bench URL REPLICAS
//
// Each round prints one line of NAME=VALUE; times are in microseconds.

#include <algorithm>
#include <atomic>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "quern/cluster/nats_control_plane.h"
#include "quern/cluster/node.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/locks.h"
#include "quern/quern.h"
#include "quern/runtime/check.h"

namespace quern::bench {
namespace {

using namespace std::chrono_literals;
using cluster::CasResult;
using cluster::Table;

constexpr int kRounds = 7;
constexpr int kPairs = 1'000;
constexpr int kWaiters = 100;
constexpr int kNodes = 4;

Time Now() { return SystemClock().Now(); }

double MedianUs(std::vector<Duration> times) {
  std::ranges::sort(times);
  return std::chrono::duration<double, std::micro>(times[times.size() / 2]).count();
}

class CountingPlane : public cluster::ScopedControlPlane {
 public:
  using ScopedControlPlane::ScopedControlPlane;

  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    ++updates;
    ScopedControlPlane::Update(table, key, std::move(value), expected, timeout, std::move(done));
  }

  std::atomic<int> updates{0};
};

struct Member {
  Member(const cluster::NatsControlPlaneOptions& nats, const std::string& name)
      : connection(cluster::NatsControlPlane::Connect(nats).value()),
        leases(cluster::NatsControlPlane::Connect(nats).value()),
        system({.name = name, .workers = 1}) {
    cluster::NodeOptions options;
    options.cluster_id = nats.cluster;
    options.node_id = name;
    options.records = &records;
    options.leases = leases.get();
    node = cluster::Node::Start(system, options).value();
  }

  const std::unique_ptr<cluster::ControlPlane> connection;
  const std::unique_ptr<cluster::ControlPlane> leases;
  CountingPlane records{*connection};
  System system;
  std::unique_ptr<cluster::Node> node;
};

// The floor: two writes of one record, each awaited by the calling thread.
void MeasureTwoWrites(cluster::ControlPlane& plane, const std::string& key) {
  uint64_t revision = 0;
  const auto write = [&] {
    std::promise<uint64_t> written;
    const auto done = [&](const CasResult& result) { written.set_value(result.revision); };
    revision == 0 ? plane.Create(Table::kControl, key, "floor", 10s, done)
                  : plane.Update(Table::kControl, key, "floor", revision, 10s, done);
    revision = written.get_future().get();
    QUERN_CHECK(revision != 0);
  };
  std::vector<Duration> pairs(kPairs);
  for (Duration& pair : pairs) {
    const Time began = Now();
    write();
    write();
    pair = Now() - began;
  }
  std::cout << "floor=" << MedianUs(pairs);
}

// With `fresh`, each pair is for a lock that has never been used.
void MeasurePairs(System& system, const std::string& name, bool fresh) {
  std::vector<Duration> pairs(kPairs);
  const Time start = Now();
  int number = 0;
  for (Duration& pair : pairs) {
    const ClusterLock lock(system, fresh ? name + std::to_string(++number) : name);
    const Time began = Now();
    QUERN_CHECK(lock.Acquire().value().Release().ok());
    pair = Now() - began;
  }
  std::cout << (fresh ? " fresh=" : " pair=") << MedianUs(pairs);
  if (!fresh) std::cout << " pairs_per_s=" << kPairs / ((Now() - start) / 1.0s);
}

// Neighbours in the queue are on different nodes, so each handover crosses the network.
void MeasureHandovers(const std::vector<std::unique_ptr<Member>>& members) {
  const auto updates = [&] {
    int sum = 0;
    for (const auto& member : members) sum += member->records.updates;
    return sum;
  };
  const ClusterLock first(members.back()->system, "queue");
  LockGuard guard = first.Acquire().value();
  std::atomic<Time> released;
  std::atomic<int> served{0};
  std::atomic<int> out_of_order{0};
  std::vector<Duration> handovers(kWaiters);
  std::vector<std::thread> waiters;
  for (int i = 0; i < kWaiters; ++i) {
    waiters.emplace_back([&, i] {
      const auto mine =
          ClusterLock(members[i % kNodes]->system, "queue").Acquire({.timeout = 5min});
      QUERN_CHECK(mine.ok());
      handovers[i] = Now() - released.load();
      out_of_order += served++ == i ? 0 : 1;
      released = Now();
    });
    // A node counts its own waiters before they are in the queue, so another one is asked.
    const ClusterLock witness(members[(i + 1) % kNodes]->system, "queue");
    while (witness.Query().value().waiters <= static_cast<size_t>(i)) std::this_thread::yield();
  }
  const int before = updates();
  released = Now();
  guard = LockGuard();
  for (std::thread& waiter : waiters) waiter.join();
  std::cout << " handover=" << MedianUs(handovers) << " out_of_order=" << out_of_order
            << " attempts=" << (updates() - before) / double{kWaiters} << std::endl;
}

void Run(const std::string& url, int replicas) {
  const cluster::NatsControlPlaneOptions nats{
      .url = url, .cluster = "locks", .replicas = replicas, .connect_timeout = 1min};
  std::vector<std::unique_ptr<Member>> members;
  members.reserve(kNodes);
  for (int i = 0; i < kNodes; ++i)
    members.push_back(std::make_unique<Member>(nats, std::to_string(i)));
  for (int round = 0; round < kRounds; ++round) {
    const std::string name = "round" + std::to_string(round) + "_";
    MeasureTwoWrites(*members[0]->connection, name);
    MeasurePairs(members[0]->system, name, /*fresh=*/false);
    MeasurePairs(members[0]->system, name, /*fresh=*/true);
    MeasureHandovers(members);
  }
  std::cout << "measured" << std::endl;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: quern_lock_bench URL REPLICAS\n";
    return 2;
  }
  quern::bench::Run(argv[1], std::stoi(argv[2]));
}
