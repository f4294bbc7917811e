// Work pulling: workers count primes, each taking a job when it is free. One of them dies with its
// first job, which then goes to another. One job fails everywhere, and is given up.

#include <chrono>
#include <iostream>
#include <map>
#include <vector>

#include "quern/delivery.h"
#include "quern/quern.h"

using namespace std::chrono_literals;

struct Count {
  int below = 0;
};

// A worker is an ordinary actor or grain.
struct SieveApi : quern::Protocol<int(Count)> {
  static constexpr std::string_view kKind = "sieve";
};

struct Sieve : quern::Actor<SieveApi> {
  quern::StatusOr<int> On(const Count& job) {
    if (job.below < 0) return absl::InvalidArgumentError("the bound is negative");
    std::vector<bool> composite(job.below);
    int primes = 0;
    for (int n = 2; n < job.below; ++n) {
      if (composite[n]) continue;
      ++primes;
      for (int multiple = 2 * n; multiple < job.below; multiple += n) composite[multiple] = true;
    }
    return primes;
  }
};

// This worker stops without an answer.
struct Doomed : quern::Actor<SieveApi> {
  void On(const Count&, quern::Context& context, quern::Deferred<int>) { context.Stop(); }
};

// A worker may also join by itself. On another node, the path is "//node/primes".
quern::Status Volunteer(quern::System& system, const quern::Ref<SieveApi>& worker) {
  auto pool = system.Find<quern::WorkPoolApi>("/primes");
  return pool.ok() ? quern::JoinWorkPool(*pool, worker) : pool.status();
}

int main() {
  quern::System system("primes");
  std::map<int, quern::StatusOr<int>> results;

  const auto report = [&](const Count& job, const quern::StatusOr<int>& primes) {
    results[job.below] = primes;
  };
  auto pool = quern::WorkPool<Count, int>::Open(system, {.name = "primes"}, report).value();
  quern::Status added = pool.AddWorker(system.Spawn<Sieve>("first").value());
  added.Update(Volunteer(system, system.Spawn<Doomed>("second").value()));
  added.Update(Volunteer(system, system.Spawn<Sieve>("third").value()));
  if (!added.ok()) return 1;

  for (int below : {10, 100, 1000, -1, 10'000, 100'000}) {
    if (!pool.Submit(Count{below}).ok()) return 1;  // waits while the pool is full
  }
  const quern::Status all = pool.Flush(30s);
  if (absl::IsDeadlineExceeded(all)) return 1;

  for (const auto& [below, primes] : results) {
    std::cout << "below " << below << ": ";
    if (primes.ok()) {
      std::cout << *primes << " primes\n";
    } else {
      std::cout << primes.status().message() << "\n";
    }
  }
}
