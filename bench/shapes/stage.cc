#include "stage.h"

#include <algorithm>
#include <ctime>

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#endif

namespace quern::bench::shapes {
namespace {

constexpr int64_t kOperationsPerTurn = 256;

}  // namespace

void CheckAnswer(const StatusOr<int64_t>& answer, int64_t wanted) {
  if (!answer.ok()) Die(answer.status().ToString());
  if (*answer != wanted) {
    Die("an answer is " + std::to_string(*answer) + ", and should be " + std::to_string(wanted));
  }
}

double MarkMeasuredPart([[maybe_unused]] bool begins) {
#ifdef CALLGRIND_START_INSTRUMENTATION
  if (begins) CALLGRIND_START_INSTRUMENTATION;
  if (!begins) CALLGRIND_STOP_INSTRUMENTATION;
#endif
  return static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
}

int64_t Stage::Run(const Plan& plan, int senders, const SendBatch& send) {
  int64_t checksum = 0;
  for (const Wave& wave : plan.waves) {
    const int64_t size = std::ssize(wave.operations);
    senders_.Run([&](int sender, int64_t turn, Context& context) {
      if (sender >= senders) return false;
      const int64_t begin = size * sender / senders + turn * kOperationsPerTurn;
      const int64_t left = size * (sender + 1) / senders - begin;
      send(std::span(wave.operations).subspan(begin, std::min(left, kOperationsPerTurn)), context);
      return left > kOperationsPerTurn;
    });
    checksum += receivers_.await(wave.receivers);
  }
  return checksum % kModulus;
}

void Stage::Rehearse(const Plan& plan, int senders, const SendBatch& send) {
  if (Run(plan, senders, send) != plan.checksum) Die("a checksum before the measurement is wrong");
}

Outcome Stage::MeasureBatches(const Setup& setup, const PlanOf& plan_of, int senders,
                              const SendBatch& send) {
  Setup tenth = setup;
  tenth.size = std::max<int64_t>(1, setup.size / 10);
  Rehearse(plan_of(tenth), senders, send);

  const Plan plan = plan_of(setup);
  const auto mark_other = [&](bool begins) {
    return receivers_.mark ? receivers_.mark(begins) : 0;
  };
  const double other_before = mark_other(true);
  MarkMeasuredPart(true);
  const Stopwatch watch;
  const auto checksum = static_cast<double>(Run(plan, senders, send));
  Outcome outcome{.messages = plan.messages, .took = watch.Stop()};
  MarkMeasuredPart(false);
  const double other_seconds = mark_other(false) - other_before;

  outcome.took.cpu_seconds += other_seconds;
  const double each = 1e9 / static_cast<double>(plan.messages);
  outcome.figures = {{"wall_ns", outcome.took.seconds * each},
                     {"cpu_ns", outcome.took.cpu_seconds * each},
                     {"checksum", checksum}};
  if (receivers_.mark) outcome.figures.emplace_back("receiver_cpu_ns", other_seconds * each);
  outcome.Check("checksum", checksum, static_cast<double>(plan.checksum));
  return outcome;
}

}  // namespace quern::bench::shapes
