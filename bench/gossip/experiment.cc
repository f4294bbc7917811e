#include "experiment.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <limits>

#include <absl/strings/str_format.h>

#include "quern/runtime/check.h"

namespace quern::bench {

using namespace std::chrono_literals;

double At(const BySize& values, size_t size) {
  return values[std::ranges::find(kSizes, size) - kSizes.begin()];
}

double Seconds(std::optional<Duration> duration) {
  if (!duration) return std::numeric_limits<double>::infinity();
  return std::chrono::duration<double>(*duration).count();
}

double Samples::Percentile(double percent) {
  std::ranges::sort(values_);
  const double rank = std::ceil(percent / 100 * static_cast<double>(values_.size()));
  return values_[std::max<size_t>(static_cast<size_t>(rank), 1) - 1];
}

bool Experiment::Wants(size_t size) const { return std::ranges::count(sizes, size) > 0; }

size_t Experiment::Scaled(double count) const {
  return static_cast<size_t>(std::max(1.0, std::round(count * scale)));
}

void Experiment::Repeat(size_t size, size_t trials, const gossip::Timing& timing,
                        const std::function<void(SimMembers&)>& trial) const {
  const size_t per_cluster = size > 100 ? 20 : 10;
  for (size_t first = 0; first < trials; first += per_cluster) {
    SimMembers cluster(seed + first / per_cluster, timing);
    Form(cluster, size);
    for (size_t i = first; i < std::min(trials, first + per_cluster); ++i) {
      RunUpTo(cluster, 1s);
      trial(cluster);
    }
  }
}

void Experiment::Print(const Figure& figure) {
  const bool limited = figure.limit != kNoLimit;
  const bool met = !limited || figure.value <= figure.limit;
  missed += met ? 0 : 1;
  const auto number = [](double value) { return absl::StrFormat("%.5g", value); };
  if (json) {
    absl::PrintF(R"({"row":"%s","members":%d,"what":"%s","seed":%d,"runs":%d,"value":%s,)"
                 R"("limit":%s,"met":%s})"
                 "\n",
                 row, figure.members, figure.what, seed, figure.runs,
                 std::isfinite(figure.value) ? number(figure.value) : "null",
                 limited ? number(figure.limit) : "null", met ? "true" : "false");
  } else {
    absl::PrintF("%-10s %5d  %-58s %6d %9s %7s%s\n", row, figure.members, figure.what, figure.runs,
                 number(figure.value), limited ? number(figure.limit) : "", met ? "" : "  MISSED");
  }
  (void)std::fflush(stdout);
}

void Form(SimMembers& cluster, size_t size) {
  QUERN_CHECK(cluster.Grow(size));
  QUERN_CHECK(AwaitAll(cluster, [](SimMember& member) { return member->stats().rumors == 0; }));
}

SimMember& AnyMember(SimMembers& cluster) {
  return *cluster.running()[cluster.random().Below(cluster.running().size())];
}

void RunUpTo(SimMembers& cluster, Duration most) {
  cluster.time().RunFor(Duration(cluster.random().Below(most.count())));
}

std::optional<Duration> AwaitAll(SimMembers& cluster,
                                 const std::function<bool(SimMember&)>& holds) {
  const auto of_member = [&holds](SimMember* member) { return holds(*member); };
  return cluster.Await([&] { return std::ranges::all_of(cluster.running(), of_member); }, 2min);
}

bool Sees(const SimMember& observer, const gossip::MemberId& id, gossip::MemberState state) {
  const gossip::Member* member = observer->Find(id);
  return member != nullptr && member->state == state;
}

}  // namespace quern::bench
