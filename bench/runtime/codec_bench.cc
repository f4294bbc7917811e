// Compares the derived codec of a plain struct with protobuf's generated code for the same fields.
// The time of an iteration is that of encoding or decoding one message.

#include <benchmark/benchmark.h>

#include <cstdint>
#include <string>
#include <vector>

#include "codec_bench.pb.h"
#include "quern/runtime/codec.h"

namespace quern::bench {
namespace {

struct Line {
  std::string item;
  int32_t amount = 0;
  double price = 0;
};
struct Order {
  int64_t number = 0;
  std::string customer;
  std::string street;
  bool paid = false;
  double total = 0;
  int32_t currency = 0;
  uint64_t created = 0;
  Line first;
  std::vector<int32_t> discounts;
  std::vector<std::string> tags;
  std::vector<Line> lines;
};

Order MakeOrder(int lines) {
  Order order{.number = 123'456,
              .customer = "Ada Lovelace",
              .street = "12 St James's Square, London",
              .paid = true,
              .total = 99.5,
              .currency = 978,
              .created = 1'700'000'000'000,
              .first = {"tea", 3, 2.5},
              .discounts = {5, 10, 300},
              .tags = {"new", "by post"},
              .lines = {}};
  for (int i = 0; i < lines; ++i) order.lines.push_back({"article " + std::to_string(i), i, 1.5});
  return order;
}

std::string Encoded(const Order& order) {
  std::string bytes;
  Codec<Order>::Encode(order, &bytes);
  return bytes;
}

template <typename M>
void Encode(benchmark::State& state, int lines) {
  M message;
  if (!Codec<M>::Decode(Encoded(MakeOrder(lines)), &message).ok()) {
    state.SkipWithError("the two do not read each other");
    return;
  }
  std::string bytes;
  for (auto _ : state) {
    bytes.clear();
    Codec<M>::Encode(message, &bytes);
    benchmark::DoNotOptimize(bytes.data());
  }
  state.SetBytesProcessed(state.iterations() * static_cast<int64_t>(bytes.size()));
}

template <typename M>
void Decode(benchmark::State& state, int lines) {
  const std::string bytes = Encoded(MakeOrder(lines));
  for (auto _ : state) {
    M message;
    if (!Codec<M>::Decode(bytes, &message).ok()) state.SkipWithError("does not parse");
    benchmark::DoNotOptimize(&message);
  }
  state.SetBytesProcessed(state.iterations() * static_cast<int64_t>(bytes.size()));
}

void RegisterCodecBenchmarks() {
  for (const int lines : {0, 50}) {
    const std::string size = lines == 0 ? " small" : " large";
    const auto add = [&](const std::string& name, void (*run)(benchmark::State&, int)) {
      benchmark::RegisterBenchmark((name + size).c_str(), run, lines);
    };
    add("codec/encode struct", Encode<Order>);
    add("codec/encode protobuf", Encode<ProtoOrder>);
    add("codec/decode struct", Decode<Order>);
    add("codec/decode protobuf", Decode<ProtoOrder>);
  }
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) {
  quern::bench::RegisterCodecBenchmarks();
  benchmark::Initialize(&argc, argv);
  if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
  benchmark::RunSpecifiedBenchmarks();
}
