// A tell from another datacenter is forwarded without a call of its codec on the I/O thread.

#include <gtest/gtest.h>
#include <pthread.h>

#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <string_view>

#include "quern/cluster_node.h"
#include "quern/datacenters.h"
#include "quern/quern.h"

namespace quern::forwarded_codec_test {

struct Parcel {};

std::atomic<int> encodings = 0;
std::atomic<int> encodings_on_io = 0;

}  // namespace quern::forwarded_codec_test

template <>
struct quern::Codec<quern::forwarded_codec_test::Parcel> {
  static constexpr std::string_view kName = "test.Parcel";

  static void Encode(const forwarded_codec_test::Parcel&, std::string*) {
    std::array<char, 16> thread{};
    pthread_getname_np(pthread_self(), thread.data(), thread.size());
    ++forwarded_codec_test::encodings;
    if (std::string_view(thread.data()).ends_with("-io")) ++forwarded_codec_test::encodings_on_io;
  }
  static Status Decode(std::string_view, forwarded_codec_test::Parcel*) { return absl::OkStatus(); }
};

namespace quern::forwarded_codec_test {

constexpr Duration kTimeout = std::chrono::seconds(60);

struct DepotApi : Protocol<void(Parcel), int(int), int(std::string)> {
  static constexpr std::string_view kKind = "depot";
};
struct Depot : Grain<DepotApi> {
  void On(const Parcel&) { ++parcels; }
  int On(const int&) const { return parcels; }
  // Sends a parcel to another depot, and returns how many that has.
  StatusOr<int> On(const std::string& key, Context& context) const {
    const Ref<DepotApi> other = context.system().Grain<DepotApi>(key);
    other.Tell(Parcel{});
    return other.Ask(0);
  }
  int parcels = 0;
};

std::unique_ptr<ClusterNode> StartDepots(const std::string& datacenter, const std::string& node) {
  ClusterNodeOptions options{
      .cluster = "depots",
      .kinds = {KindOf<Depot>({.placement = {.strategy = PlacementStrategy::kLocal}})}};
  options.node = node;
  options.datacenter = datacenter;
  options.global_control_plane = "embedded";
  options.log = LogLevel::kError;
  options.system.workers = 1;
  return ClusterNode::Start(std::move(options)).value();
}

TEST(ForwardedCodecTest, TheExecutorDoesNotEncodeATellOfAnotherDatacenter) {
  const auto first = StartDepots("eu", "first");
  const auto second = StartDepots("eu", "second");
  const auto far = StartDepots("us", "far");
  ASSERT_EQ(far->datacenters().WaitFor({"eu", "us"}, kTimeout), absl::OkStatus());
  ASSERT_EQ(first->Grain<DepotApi>("to").Ask(0, kTimeout).value(), 0);
  ASSERT_EQ(far->Grain<DepotApi>("to").Ask(0, kTimeout).value(), 0);
  ASSERT_EQ(first->Drain(), absl::OkStatus());
  ASSERT_EQ(first->Grain<DepotApi>("to").Ask(0, kTimeout).value(), 0);  // it learns the new host

  EXPECT_EQ(far->Grain<DepotApi>("from").Ask(std::string("to"), kTimeout).value(), 1);

  EXPECT_GE(encodings, 2);
  EXPECT_EQ(encodings_on_io, 0);
}

}  // namespace quern::forwarded_codec_test
