#include "plan.h"

#include <algorithm>
#include <bit>

namespace quern::bench::shapes {
namespace {

constexpr int64_t kBroadcastWave = 256;  // fits the default buffer of a subscription

// The "minimal standard" generator of Park and Miller. Its products fit Erlang's small integers.
class Lehmer {
 public:
  explicit Lehmer(int64_t seed) : state_(seed % (kPrime - 1) + 1) {}

  int64_t Below(int64_t bound) {
    state_ = state_ * 48'271 % kPrime;
    return state_ % bound;
  }

  int32_t Value() { return static_cast<int32_t>(1 + Below(1000)); }

  // With skew, the ranks 1, 2-3, 4-7 and so on are equally likely: Zipf's law, in whole numbers.
  int32_t Receiver(const Setup& setup) {
    if (setup.skew == 0) return static_cast<int32_t>(Below(setup.population));
    for (;;) {
      const int64_t low = int64_t{1}
                          << Below(std::bit_width(static_cast<uint64_t>(setup.population)));
      const int64_t rank = low + Below(low);
      if (rank <= setup.population) return static_cast<int32_t>(rank - 1);
    }
  }

 private:
  static constexpr int64_t kPrime = 2'147'483'647;
  int64_t state_;
};

// `weigh` returns what a receiver adds to its sum for a value.
template <typename Weigh>
Plan Scatter(const Setup& setup, Weigh weigh) {
  Plan plan{.waves = {}, .messages = setup.size};
  Lehmer random(setup.seed);
  std::vector<int32_t> counts(setup.population);
  std::vector<int64_t> sums(setup.population);
  const int64_t length = setup.wave == 0 ? setup.size : setup.wave;
  for (int64_t left = setup.size; left > 0; left -= length) {
    Wave& wave = plan.waves.emplace_back();
    wave.operations.resize(std::min(left, length));
    for (Operation& operation : wave.operations) {
      operation.receiver = random.Receiver(setup);
      operation.value = random.Value();
      operation.first = counts[operation.receiver]++ == 0;
      sums[operation.receiver] += weigh(operation.value);
    }
    for (Operation& operation : wave.operations) operation.total = counts[operation.receiver];
    for (const Operation& operation : wave.operations) {
      if (!operation.first) continue;
      ++wave.receivers;
      plan.checksum += ChecksumOf(operation.receiver, operation.total, sums[operation.receiver]);
      sums[operation.receiver] = counts[operation.receiver] = 0;
    }
  }
  plan.checksum %= kModulus;
  return plan;
}

}  // namespace

Plan Plan::Scattered(const Setup& setup, int64_t extra) {
  return Scatter(setup, [extra](int64_t value) { return value + extra; });
}

Plan Plan::Counted(const Setup& setup) {
  return Scatter(setup, [](int64_t) { return 1; });
}

Plan Plan::EachOnce(const Setup& setup, int64_t first) {
  Plan plan{.waves = {{.operations = {}, .receivers = setup.size}}, .messages = setup.size};
  Lehmer random(setup.seed);
  for (int64_t receiver = first; receiver < first + setup.size; ++receiver) {
    const int32_t value = random.Value();
    plan.waves[0].operations.push_back({static_cast<int32_t>(receiver), value, 1, true});
    plan.checksum += ChecksumOf(receiver, 1, value + setup.bytes);
  }
  plan.checksum %= kModulus;
  return plan;
}

Plan Plan::Broadcast(const Setup& setup) {
  const int64_t publishes = std::max<int64_t>(1, setup.size / setup.population);
  Plan plan{.waves = {}, .messages = publishes * setup.population};
  Lehmer random(setup.seed);
  for (int64_t left = publishes; left > 0; left -= kBroadcastWave) {
    const auto total = static_cast<int32_t>(std::min(left, kBroadcastWave));
    Wave& wave = plan.waves.emplace_back(Wave{.operations = {}, .receivers = setup.population});
    int64_t sum = 0;
    for (int32_t i = 0; i < total; ++i) {
      wave.operations.push_back({.value = random.Value(), .total = total});
      sum += wave.operations.back().value + setup.bytes;
    }
    for (int64_t i = 0; i < setup.population; ++i) plan.checksum += ChecksumOf(i, total, sum);
  }
  plan.checksum %= kModulus;
  return plan;
}

}  // namespace quern::bench::shapes
