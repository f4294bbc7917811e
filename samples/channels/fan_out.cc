// A fan-out with Select: one loop hands numbers to three workers and collects their results. It
// waits for both at once, so neither side can block the other, and it gives up if nothing moves.

#include <chrono>
#include <iostream>
#include <map>
#include <utility>

#include "quern/channels.h"

using namespace std::chrono_literals;

struct Job {
  int number;
};
struct Result {
  int number;
  int square;
};

struct WorkerApi : quern::Protocol<void(Job)> {};

class Worker : public quern::Actor<WorkerApi> {
 public:
  Worker(quern::Receiver<Job> jobs, quern::Sender<Result> results)
      : jobs_(std::move(jobs)), results_(std::move(results)) {}

  // Each job arrives as a message, and the next one is taken when the handler has returned.
  void OnStart() { feed_ = jobs_.ReceiveInto(Self()).value(); }
  quern::Status On(const Job& job) {
    return results_.Send({job.number, job.number * job.number}).Wait().status();
  }

 private:
  quern::Receiver<Job> jobs_;
  quern::Sender<Result> results_;
  quern::Feed feed_;
};

int main() {
  quern::System system("fan_out");
  const quern::Channel<Job> jobs;  // without a buffer, a job goes to a worker that is free
  const quern::Channel<Result> results;
  for (int i = 0; i < 3; ++i) {
    if (!system.SpawnUnnamed<Worker>(jobs.receiver(), results.sender()).ok()) return 1;
  }

  constexpr int kJobs = 8;
  int next = 1;
  std::map<int, int> squares;
  bool stuck = false;
  while (squares.size() < kJobs && !stuck) {
    const auto collect = [&](quern::StatusOr<Result> result) {
      if (result.ok()) squares[result->number] = result->square;
    };
    const quern::StatusOr<size_t> chosen = quern::Select(
        quern::OnSend(jobs, Job{next}, [&] { ++next; }).If(next <= kJobs),
        quern::OnReceive(results, collect), quern::OnTimeout(30s, [&] { stuck = true; }));
    if (!chosen.ok()) return 1;
  }

  for (const auto& [number, square] : squares) std::cout << number << " -> " << square << "\n";
  return stuck ? 1 : 0;
}
