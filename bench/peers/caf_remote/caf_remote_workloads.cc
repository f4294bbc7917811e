// The workloads between two processes (bench/remote) for Debian's CAF 0.17 and its middleman.

#include <algorithm>
#include <caf/all.hpp>
#include <caf/io/all.hpp>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "quern/bench/finish.h"
#include "quern/bench/latencies.h"
#include "quern/bench/other_process.h"
#include "quern/bench/workload.h"

namespace quern::bench {
namespace {

constexpr char kHost[] = "127.0.0.1";
constexpr int64_t kWindow = 20'000;  // unconfirmed messages of all senders in a paced workload

struct Config : caf::actor_system_config {
  explicit Config(int workers) {
    load<caf::io::middleman>();
    set("scheduler.max-threads", workers);
  }
};

// A sink answers a number with the sum of it, 1, and the loads since the last number.
caf::behavior Sink(caf::stateful_actor<int64_t>* self) {
  self->state = 0;
  return {[self](const std::string&) { ++self->state; },
          [self](int64_t number) { return number + 1 + std::exchange(self->state, 0); },
          [self](caf::spawn_atom) { return self->spawn(Sink); }};
}

[[noreturn]] void Serve(int workers) {
  Config config(workers);
  caf::actor_system system(config);
  const auto port = system.middleman().publish(system.spawn(Sink), 0, kHost);
  if (!port) Die("cannot listen: " + system.render(port.error()));
  ServeAt(std::to_string(*port));
}

struct Job {
  caf::actor sink;
  int64_t left;
  int64_t batch;  // the loads before each ask; with 0, the asks are counted instead
  Latencies* latencies;
  Finish* finish;
};

void Send(caf::event_based_actor* self, Job job) {
  if (job.left == 0) return job.finish->One();
  const int64_t loads = std::min(job.left, job.batch);
  for (int64_t i = 0; i < loads; ++i) self->send(job.sink, std::string(32, 'x'));
  job.left -= std::max<int64_t>(1, loads);
  const int64_t before = Nanoseconds();
  self->request(job.sink, caf::infinite, job.left).then([=](int64_t answer) {
    if (answer != job.left + 1 + loads) Die("a sink has given a wrong answer or count");
    if (job.latencies != nullptr) job.latencies->Add(Nanoseconds() - before);
    Send(self, job);
  });
}

template <int kSenders, int64_t kBatch>
Outcome Measure(const Setup& setup) {
  const OtherProcess other({std::to_string(setup.workers)});
  Config config(setup.workers);
  caf::actor_system system(config);
  const auto first =
      system.middleman().remote_actor(kHost, static_cast<uint16_t>(std::stoi(other.address())));
  if (!first) Die("cannot connect: " + system.render(first.error()));
  std::vector<caf::actor> sinks(kSenders, *first);
  const caf::scoped_actor self(system);
  for (int i = 1; kBatch > 0 && i < kSenders; ++i) {
    self->request(*first, caf::infinite, caf::spawn_atom::value)
        .receive([&](const caf::actor& sink) { sinks[i] = sink; },
                 [&](const caf::error& error) { Die(system.render(error)); });
  }

  Finish finish;
  const auto run = [&](int64_t size, Latencies* of_first) {
    const int64_t each = std::max<int64_t>(1, size / kSenders);
    finish.Expect(kSenders);
    const Stopwatch watch;
    for (const caf::actor& sink : sinks) {
      system.spawn(Send, Job{sink, each, kBatch, std::exchange(of_first, nullptr), &finish});
    }
    finish.Wait();
    return Outcome{.messages = each * kSenders, .took = watch.Stop()};
  };
  Latencies latencies(setup.size);
  run(setup.size / 10, nullptr);
  Outcome outcome = run(setup.size, &latencies);
  outcome.figures = {{"p50_ns", latencies.Quantile(0.5)}, {"p99_ns", latencies.Quantile(0.99)}};
  return outcome;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) {
  using namespace quern::bench;  // NOLINT: a list of names
  if (const auto arguments = ArgumentsOfOtherProcess(argc, argv))
    Serve(std::stoi(arguments->at(0)));
  constexpr bool kWarmUp = false;  // Measure() does it
  return RunProgram(argc, argv, "caf",
                    {{"remote-tell", 80'000, &Measure<1, INT64_MAX>, kWarmUp},
                     {"remote-tell/paced", 80'000, &Measure<1, kWindow>, kWarmUp},
                     {"remote-tell-20", 80'000, &Measure<20, INT64_MAX>, kWarmUp},
                     {"remote-tell-20/paced", 80'000, &Measure<20, kWindow / 20>, kWarmUp},
                     {"remote-ask", 3'000, &Measure<1, 0>, kWarmUp},
                     {"remote-ask-64", 50'000, &Measure<64, 0>, kWarmUp}});
}
