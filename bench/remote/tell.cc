// One-way messages from actors of this process to actors of another one.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <vector>

#include "../workloads/random.h"
#include "far_side.h"
#include "senders.h"

namespace quern::bench {
namespace {

constexpr int64_t kBatch = 1000;  // messages per turn of a sender
constexpr int64_t kActorsPerNode = 2000;
constexpr Duration kBackoff = std::chrono::milliseconds(1);

// Repeats an attempt until it succeeds.
template <typename Attempt>
void BackOffUntil(Context& context, const Attempt& succeeds) {
  for (Duration waited{}; !succeeds(); waited += kBackoff) {
    if (waited > kPatience) Die("the sinks have not handled their messages within a minute");
    Must(context.Sleep(kBackoff));
  }
}

template <typename Api, typename M>
void Send(const Ref<Api>& sink, const M& message, Context& context) {
  BackOffUntil(context, [&] { return sink.Tell(message) != TellResult::kFull; });
}

// Messages from one actor to another keep their order, so the answer includes all earlier loads.
template <typename Api>
void ConfirmLoads(const Ref<Api>& sink, int64_t sent, Context& context) {
  StatusOr<int64_t> handled;
  BackOffUntil(context, [&] {
    handled = sink.Ask(CountLoads{}, kPatience);
    return !absl::IsResourceExhausted(handled.status());
  });
  if (Must(handled) != sent)
    Die("a sink has handled " + std::to_string(*handled) + " of " + std::to_string(sent) +
        " messages");
}

// Returns different loads of JSON records with random numbers, so that a compressor has real work.
template <size_t kBytes>
std::vector<Load<kBytes>> NewBatch() {
  Xorshift random(1);
  std::vector<Load<kBytes>> batch(kBatch);
  for (Load<kBytes>& load : batch) {
    std::string text;
    while (text.size() < kBytes) {
      text += R"({"order":)" + std::to_string(random.Below(1'000'000'000)) + R"(,"cents":)" +
              std::to_string(random.Below(100'000)) + "}";
    }
    text.copy(load.bytes.data(), kBytes);
  }
  return batch;
}

template <size_t kBytes, typename Api>
Outcome Tell(FarSide& far, const Setup& setup, Shape shape, const std::vector<Ref<Api>>& sinks) {
  Senders senders(far.here(), shape.senders);
  const auto batch = NewBatch<kBytes>();
  const auto tell = [&](int64_t messages) {
    const int64_t each = std::max<int64_t>(1, messages / shape.senders);
    senders.Run([&](int sender, int64_t round, Context& context) {
      const int64_t left = each - round * kBatch;
      for (int64_t i = 0; i < std::min(left, kBatch); ++i) Send(sinks[sender], batch[i], context);
      if (left <= kBatch) ConfirmLoads(sinks[sender], each, context);
      return left > kBatch;
    });
    return each * shape.senders;
  };
  tell(setup.size / 10);
  return far.Measure([&] { return tell(setup.size); });
}

}  // namespace

Outcome Tell32Bytes(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  return Tell<32>(far, setup, shape, far.NewSinks(shape.senders));
}

Outcome Tell1Kib(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  return Tell<1024>(far, setup, shape, far.NewSinks(shape.senders));
}

Outcome TellGrain(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  Must(far.Grain().Ask(CountLoads{}, kPatience));  // so that no tell waits for its location
  return Tell<32, SinkGrainApi>(far, setup, shape, {far.Grain()});
}

Outcome TellAtRandom(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  Senders senders(far.here(), shape.senders);
  const auto sinks = far.NewSinks(shape.nodes * std::min(kActorsPerNode, setup.size));
  return far.Measure([&] {
    const int64_t end = Nanoseconds() + setup.size * 1'000'000;
    std::atomic<int64_t> sent = 0;
    senders.Run([&](int, int64_t, Context& context) {
      Xorshift random(sent += kBatch);
      for (int64_t i = 0; i < kBatch; ++i)
        Send(sinks[random.Below(sinks.size())], Empty{}, context);
      return Nanoseconds() < end;
    });
    senders.Run([&](int sender, int64_t, Context& context) {
      const auto all_handled = [&] { return sinks[0].Ask(CountEmpties{}).value_or(0) == sent; };
      if (sender == 0) BackOffUntil(context, all_handled);
      return false;
    });
    return sent.load();
  });
}

Outcome TellAllocations(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  Senders senders(far.here(), 1);
  const Ref<SinkApi> sink = far.NewSink();
  const auto batch = NewBatch<32>();
  const int64_t rounds = std::max<int64_t>(1, setup.size / kBatch);
  return far.MeasureAllocations([&] {
    senders.Run([&](int, int64_t round, Context& context) {
      for (const Load<32>& load : batch) Send(sink, load, context);
      ConfirmLoads(sink, kBatch, context);
      return round + 1 < rounds;
    });
    return rounds * kBatch;
  });
}

}  // namespace quern::bench
