// Runs functions as actors of a StepSystem, so that tests decide when each of them moves.

#ifndef QUERN_TESTS_CHANNEL_LOCAL_LOCAL_KIT_H_
#define QUERN_TESTS_CHANNEL_LOCAL_LOCAL_KIT_H_

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "quern/channels.h"
#include "quern/runtime/function_actor.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::testing {

struct Job {
  std::function<void(Context&)> run;
};
struct JobApi : Protocol<void(Job)> {};

// Starts `run` in an actor of its own.
inline Ref<JobApi> StartWithContext(System& system, std::function<void(Context&)> run) {
  Ref<JobApi> actor = SpawnFunction<JobApi>(system, [](const Job& job, Context& context) {
                        job.run(context);
                      }).value();
  actor.Tell(Job{std::move(run)});
  return actor;
}

// Starts `run` in an actor of its own, and returns when it has ended or waits.
inline Ref<JobApi> Go(StepSystem& system, std::function<void()> run) {
  Ref<JobApi> actor = StartWithContext(system, [run = std::move(run)](Context&) { run(); });
  system.RunUntilIdle();
  return actor;
}

// Receives the values that are there now.
template <typename T>
std::vector<T> Drain(const Receiver<T>& receiver) {
  std::vector<T> values;
  while (std::optional<T> value = receiver.TryReceive()) values.push_back(*std::move(value));
  return values;
}

MATCHER_P2(EndedAs, outcome, code, "") {
  *result_listener << "which is " << arg.outcome() << ": " << arg.status();
  return arg.outcome() == outcome && arg.status().code() == code;
}

}  // namespace quern::testing

#endif  // QUERN_TESTS_CHANNEL_LOCAL_LOCAL_KIT_H_
