// Pays 60 wages into three accounts. Nothing here mentions nodes or datacenters, and the output is the same
// however many there are, because each grain exists once among all of them. Ctrl-C ends it.
//
//   payroll                                                # one process
//   quern dev --nodes 3 -- payroll                         # three nodes
//   quern dev --dcs us-east,eu-west --rtt 80ms -- payroll  # two datacenters

#include <quern/cluster_node.h>
#include <quern/quern.h>

#include <array>
#include <chrono>
#include <iostream>
#include <string>

using namespace std::chrono_literals;

constexpr int64_t kWages = 60;
constexpr std::array kPeople = {"ada", "grace", "linus"};

struct SumApi : quern::Protocol<int64_t(int64_t)> {  // adds a number, answers the sum
  static constexpr std::string_view kKind = "sum";
};
struct Sum : quern::Grain<SumApi> {
  quern::StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  quern::State<int64_t> sum{this};
};

// UNAVAILABLE guarantees that the message has not run, so it is safe to send it again.
int64_t Add(quern::Context& context, std::string_view key, int64_t n) {
  for (;;) {
    const quern::StatusOr<int64_t> sum = context.Grain<SumApi>(key).Ask(n, 1min);
    if (!absl::IsUnavailable(sum.status()) || !context.Sleep(100ms).ok()) return sum.value();
  }
}

struct Pay {};
struct ClerkApi : quern::Protocol<void(Pay)> {};

// The clerks of all processes draw numbers from one grain. The one that finishes last prints the result.
struct Clerk : quern::Actor<ClerkApi> {
  void On(const Pay&, quern::Context& context) {
    int paid_here = 0;
    for (int64_t number = 0; (number = Add(context, "drawn", 1)) <= kWages; ++paid_here) {
      Add(context, kPeople[number % kPeople.size()], 100 * number);
      if (Add(context, "paid", 1) < kWages) continue;
      for (const char* person : kPeople) {
        const int64_t balance = Add(context, person, 0);
        std::cout << person << " has " << balance << "\n";
      }
      std::cout << kWages << " wages are paid" << std::endl;
    }
    std::cerr << "this process has paid " + std::to_string(paid_here) + "\n";
  }
};

int main() {
  const auto node =
      quern::ClusterNode::Start({.kinds = {quern::KindOf<Sum>()}, .log = quern::LogLevel::kWarn})
          .value();
  node->Spawn<Clerk>("clerk").value().Tell(Pay{});
  return node->RunUntilSignal().ok() ? 0 : 1;
}
