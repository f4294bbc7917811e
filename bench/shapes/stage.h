// A Stage runs plans: its actors send the operations, and it waits for the receivers, measures and
// checks.
//
//   Stage stage(system, {.await = [&](int64_t reports) { return board.Await(reports); }});
//   return stage.Measure(setup, plan_of, kTellers, [&](const Operation& o, Context&) { ... });
//
// Used by the main thread.

#ifndef QUERN_BENCH_SHAPES_STAGE_H_
#define QUERN_BENCH_SHAPES_STAGE_H_

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>

#include "../remote/senders.h"
#include "plan.h"
#include "quern/bench/workload.h"
#include "quern/quern.h"

namespace quern::bench::shapes {

inline constexpr int kTellers = 4;
inline constexpr int kAskers = 64;

// The message of most shapes. Its receiver adds up the value and the size of the text.
struct Item {
  int64_t value = 0;
  int64_t total = 0;
  std::string text;
};

// An Item that is asked. The answer is the value plus the number of the receiver that has computed it.
struct Question {
  int64_t value = 0;
  int64_t total = 0;
  std::string text;
};

// Ends the program unless an ask has returned `wanted`.
void CheckAnswer(const StatusOr<int64_t>& answer, int64_t wanted);

// Marks the begin or the end of the measured part for `valgrind --tool=callgrind --instr-atstart=no`.
// Returns the CPU seconds of this process.
double MarkMeasuredPart(bool begins);

// The process of the receivers.
struct Receivers {
  std::function<int64_t(int64_t reports)> await;  // as Board::Await()
  std::function<double(bool begins)> mark =
      nullptr;  // as MarkMeasuredPart(); null for this process
};

class Stage {
 public:
  using PlanOf = std::function<Plan(const Setup&)>;

  Stage(System& system, Receivers receivers)
      : senders_(system, kAskers), receivers_(std::move(receivers)) {}

  // Runs a plan without measuring it. Ends the program if its checksum is wrong.
  template <typename Send>
  void Prepare(const Plan& plan, int senders, Send send) {
    Rehearse(plan, senders, Batched(send));
  }

  // Runs the plan for a tenth of the size, and then measures that for the whole size. Each of
  // `senders` actors calls `send(operation, context)` for its share of each wave.
  template <typename Send>
  Outcome Measure(const Setup& setup, const PlanOf& plan_of, int senders, Send send) {
    return MeasureBatches(setup, plan_of, senders, Batched(send));
  }

 private:
  using SendBatch = std::function<void(std::span<const Operation>, Context&)>;

  template <typename Send>
  static SendBatch Batched(Send& send) {
    return [&send](std::span<const Operation> batch, Context& context) {
      for (const Operation& operation : batch) send(operation, context);
    };
  }

  // Returns the checksum that the receivers have reported.
  int64_t Run(const Plan& plan, int senders, const SendBatch& send);
  void Rehearse(const Plan& plan, int senders, const SendBatch& send);
  Outcome MeasureBatches(const Setup& setup, const PlanOf& plan_of, int senders,
                         const SendBatch& send);

  Senders senders_;
  const Receivers receivers_;
};

// Returns the plan of a shape whose receivers get Items or Questions.
inline Plan ScatteredItems(const Setup& setup) { return Plan::Scattered(setup, setup.bytes); }

}  // namespace quern::bench::shapes

#endif  // QUERN_BENCH_SHAPES_STAGE_H_
