// Asks from actors of this process to an actor of another one, and the bulk traffic beside them.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <string>
#include <vector>

#include "far_side.h"
#include "quern/bench/latencies.h"
#include "senders.h"
#include "slow_connections.h"

namespace quern::bench {
namespace {

constexpr int64_t kIdleAsksMax = 20'000;
constexpr int64_t kAsksBesideMax = 1'000'000;
constexpr int64_t kLargeMib = 16;
constexpr std::chrono::microseconds kSlowByteInterval{500};  // 5 s for 10,000 connections

// Actors that ask, one ask after the other. The first of them records its latencies.
template <typename Api>
class Askers {
 public:
  // The actors are spread evenly over the sinks.
  Askers(FarSide& far, int count, std::vector<Ref<Api>> sinks)
      : count_(count), senders_(far.here(), count), sinks_(std::move(sinks)) {}

  // Returns the number of asks, which is rounded to a multiple of the actors.
  int64_t Run(int64_t asks, Latencies* latencies = nullptr) {
    const int64_t each = std::max<int64_t>(1, asks / count_);
    Start(each, latencies);
    senders_.Wait();
    return each * count_;
  }

  void Start(int64_t each, Latencies* latencies) {
    senders_.Start([this, each, latencies](int sender, int64_t, Context&) {
      const Ref<Api>& sink = sinks_[static_cast<size_t>(sender) % sinks_.size()];
      const bool timed = sender == 0 && latencies != nullptr;
      for (int64_t i = 0; i < each && !stopped_; ++i) {
        const int64_t before = timed ? Nanoseconds() : 0;
        if (Must(sink.Ask(i, kPatience)) != i + 1) Die("a sink has given a wrong answer");
        if (timed) latencies->Add(Nanoseconds() - before);
      }
      return false;
    });
  }

  void Rest(Duration time) {
    senders_.Run([time](int sender, int64_t, Context& context) {
      if (sender == 0) Must(context.Sleep(time));
      return false;
    });
  }

  void Stop() {
    stopped_ = true;
    senders_.Wait();
  }

 private:
  const int count_;
  Senders senders_;
  const std::vector<Ref<Api>> sinks_;
  std::atomic<bool> stopped_ = false;
};

void AddQuantiles(const std::string& prefix, Latencies& latencies, Outcome* outcome) {
  outcome->figures.emplace_back(prefix + "p50_ns", latencies.Quantile(0.5));
  outcome->figures.emplace_back(prefix + "p99_ns", latencies.Quantile(0.99));
  outcome->figures.emplace_back(prefix + "p999_ns", latencies.Quantile(0.999));
}

// A comparison of one actor's asks without and with other traffic.
class LatencyProbe {
 public:
  // Measures the asks while nothing else happens.
  LatencyProbe(FarSide& far, const Setup& setup) : far_(far), askers_(far, 1, far.NewSinks(1)) {
    const int64_t asks = std::min(kIdleAsksMax, 20 * setup.size);
    askers_.Run(asks / 10);
    askers_.Run(asks, &idle_);
  }

  // Measures `traffic`, and the asks during it.
  Outcome Beside(const std::function<int64_t()>& traffic) {
    askers_.Start(kAsksBesideMax, &beside_);
    Outcome outcome = far_.Measure(traffic);
    askers_.Stop();
    AddQuantiles("idle_", idle_, &outcome);
    AddQuantiles("", beside_, &outcome);
    outcome.figures.emplace_back("asks", beside_.count());
    return outcome;
  }

 private:
  FarSide& far_;
  Askers<SinkApi> askers_;
  Latencies idle_{kIdleAsksMax};
  Latencies beside_{kAsksBesideMax};
};

template <typename Api>
Outcome MeasureAsks(FarSide& far, const Setup& setup, Shape shape, std::vector<Ref<Api>> sinks) {
  Askers<Api> askers(far, shape.senders, std::move(sinks));
  Latencies latencies(setup.size / shape.senders);
  askers.Run(setup.size / 10);
  Outcome outcome = far.Measure([&] { return askers.Run(setup.size, &latencies); });
  AddQuantiles("", latencies, &outcome);
  return outcome;
}

}  // namespace

Outcome Ask(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  return MeasureAsks(far, setup, shape, far.NewSinks(1));
}

Outcome AskOwnSinks(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  return MeasureAsks(far, setup, shape, far.NewSinks(shape.senders));
}

Outcome AskGrain(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  return MeasureAsks<SinkGrainApi>(far, setup, shape, {far.Grain()});
}

Outcome PacedAsks(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  Senders senders(far.here(), 1);
  const Ref<SinkApi> sink = far.NewSink();
  Latencies latencies(setup.size);
  Outcome outcome = far.Measure([&] {
    const int64_t began = Nanoseconds();
    senders.Run([&](int, int64_t round, Context& context) {
      const int64_t early = began + (round + 1) * 1'000'000'000 / shape.per_second - Nanoseconds();
      if (early > 0) Must(context.Sleep(std::chrono::nanoseconds(early)));
      const int64_t before = Nanoseconds();
      if (Must(sink.Ask(round, kPatience)) != round + 1) Die("a sink has given a wrong answer");
      latencies.Add(Nanoseconds() - before);
      return round + 1 < setup.size;
    });
    return setup.size;
  });
  AddQuantiles("", latencies, &outcome);
  return outcome;
}

Outcome AskAllocations(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  Askers<SinkApi> askers(far, shape.senders, far.NewSinks(1));
  return far.MeasureAllocations([&] { return askers.Run(setup.size); });
}

Outcome RestAfterAsks(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  Askers<SinkApi> askers(far, 64, far.NewSinks(1));
  askers.Run(kIdleAsksMax);
  askers.Rest(std::chrono::milliseconds(100));
  Outcome outcome = far.Measure([&] {
    askers.Rest(std::chrono::milliseconds(setup.size));
    return setup.size;
  });
  for (auto& [name, value] : outcome.figures) {
    if (!name.ends_with("_cpu_ns")) continue;
    name.replace(name.size() - 2, 2, "percent");
    value /= 10'000;  // from nanoseconds per millisecond
  }
  return outcome;
}

Outcome StreamAlone(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  far.Stream(setup.size * kMib / 10);
  return far.Measure([&] {
    far.Stream(setup.size * kMib);
    return setup.size * kMib;
  });
}

Outcome AskBesideStream(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  // The stream has no warm-up, which would hide the memory that it needs.
  return LatencyProbe(far, setup).Beside([&] {
    far.Stream(setup.size * kMib);
    return setup.size * kMib;
  });
}

Outcome AskBesideLargeMessages(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  const Ref<SinkApi> sink = far.NewSink();
  const std::string body(kLargeMib * kMib, 'x');
  const int64_t count = std::max<int64_t>(1, setup.size / kLargeMib);
  Outcome outcome = LatencyProbe(far, setup).Beside([&] {
    int64_t bytes = 0;
    for (int64_t i = 0; i < count; ++i) bytes += Must(sink.Ask(body, kPatience));
    return bytes;
  });
  outcome.Check("bytes handled", static_cast<double>(outcome.messages),
                static_cast<double>(count * std::ssize(body)));
  return outcome;
}

Outcome AskBesideSlowConnections(const Setup& setup, Shape shape) {
  FarSide far(setup, shape);
  LatencyProbe probe(far, setup);
  SlowConnections connections(far.port(), setup.size);
  int64_t reopened = 0;
  Outcome outcome = probe.Beside([&] {
    reopened = connections.SendNextBytes(kSlowByteInterval);
    return setup.size;
  });
  outcome.figures.emplace_back("reopened", reopened);
  return outcome;
}

}  // namespace quern::bench
