#include "quern/gossip/msgpack.h"

#include <cmath>
#include <limits>
#include <map>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/runtime/internal/hex.h"
#include "quern/testing/status_matchers.h"

namespace quern::gossip {
namespace {

using ::testing::HasSubstr;
using testing::IsOk, testing::StatusIs;

struct Listing {
  std::string symbol;
  double amount = 0;
  std::vector<int64_t> sizes;
  nlohmann::json::binary_t photo;
  bool open = false;
  bool operator==(const Listing&) const = default;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Listing, symbol, amount, sizes, photo, open)

Listing Zurich() {
  return {"Zürich", 1.1, {1, -200, int64_t{1} << 40}, std::vector<uint8_t>{0, 255}, true};
}

// Python's msgpack 1.2 has written these: the fields of Zurich() in their order with a further one,
// the same sorted by name, and a timestamp.
constexpr const char* kPythonListing =
    "86a673796d626f6ca75ac3bc72696368a6616d6f756e74cb3ff199999999999aa573697a65739301d1ff38cf00"
    "00010000000000a570686f746fc40200ffa46f70656ec3a46e6f7465c0";
constexpr const char* kPythonSortedListing =
    "85a6616d6f756e74cb3ff199999999999aa46f70656ec3a570686f746fc40200ffa573697a65739301d1ff38cf"
    "0000010000000000a673796d626f6ca75ac3bc72696368";
constexpr const char* kPythonTimestamp = "d6ff6553f100";

template <typename M = nlohmann::json>
StatusOr<M> Unpacked(const std::string& bytes) {
  M value;
  if (Status read = MsgpackCodec<M>::Decode(bytes, &value); !read.ok()) return read;
  return value;
}

template <typename M>
std::string Packed(const M& value) {
  std::string bytes;
  MsgpackCodec<M>::Encode(value, &bytes);
  return bytes;
}

std::string FromHex(const char* hex) { return quern::internal::BytesOfHex(hex); }

auto IsRefusedAs(const char* why) { return StatusIs(absl::StatusCode::kDataLoss, HasSubstr(why)); }

TEST(MsgpackCodecTest, ReadsAndWritesTheBytesOfAnotherLibrary) {
  EXPECT_TRUE(Unpacked<Listing>(FromHex(kPythonListing)).value() == Zurich());
  EXPECT_EQ(Packed(Zurich()), FromHex(kPythonSortedListing));
  EXPECT_EQ(Packed(Unpacked<nlohmann::json::binary_t>(FromHex(kPythonTimestamp)).value()),
            FromHex(kPythonTimestamp));
}

TEST(MsgpackCodecTest, ReadsEveryWidthOfANumber) {
  for (const char* seven : {"07", "cc07", "cd0007", "ce00000007", "cf0000000000000007", "d007",
                            "d30000000000000007", "ca40e00000", "cb401c000000000000"}) {
    EXPECT_EQ(Unpacked<double>(FromHex(seven)).value(), 7.0) << seven;
  }
}

TEST(MsgpackCodecTest, EncodeAppends) {
  std::string bytes = "before";

  MsgpackCodec<int>::Encode(65, &bytes);

  EXPECT_EQ(bytes, "beforeA");
}

TEST(MsgpackCodecTest, KeepsTextAndNumbersThatJsonCannotHold) {
  const std::string bytes("\xFF\0\xC3", 3);
  const double infinity = std::numeric_limits<double>::infinity();

  const Listing listing = Unpacked<Listing>(Packed(Listing{bytes, infinity, {}, {}})).value();

  EXPECT_EQ(listing.symbol, bytes);
  EXPECT_EQ(listing.amount, infinity);
  EXPECT_TRUE(std::isnan(Unpacked<double>(Packed(std::nan(""))).value()));
}

TEST(MsgpackCodecTest, RefusesAnythingButOneWholeValue) {
  const std::string whole = FromHex(kPythonListing);

  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_THAT(Unpacked(whole.substr(0, size)).status(), IsRefusedAs("end of input")) << size;
  }
  EXPECT_THAT(Unpacked(whole + '\0').status(), IsRefusedAs("malformed"));
  EXPECT_THAT(Unpacked(FromHex("c1")).status(), IsRefusedAs("malformed"));
}

TEST(MsgpackCodecTest, SaysWhyAValueDoesNotFit) {
  EXPECT_THAT(Unpacked<Listing>(FromHex("80")).status(), IsRefusedAs("'symbol' not found"));
  EXPECT_THAT(Unpacked<int>(FromHex("a178")).status(), IsRefusedAs("must be number"));
  EXPECT_THAT(Unpacked(FromHex("82a178900102")).status(), IsRefusedAs("not a string, at byte 5"));
}

TEST(MsgpackCodecTest, ReadsNumbersThatAreOnlyRoundedOrReordered) {
  EXPECT_EQ(Unpacked<int>(Packed(7.0)).value(), 7);
  EXPECT_EQ(Unpacked<float>(Packed(0.1)).value(), 0.1F);
  EXPECT_EQ(Unpacked<std::set<int>>(Packed(std::vector{257, 1})).value(), std::set({1, 257}));
}

TEST(MsgpackCodecTest, RefusesLengthsBeyondTheInput) {
  for (const char* huge :
       {"dbffffffff", "c6ffffffff", "c9ffffffff01", "ddffffffff", "dfffffffff"}) {
    EXPECT_THAT(Unpacked(FromHex(huge)).status(), IsRefusedAs("end of input")) << huge;
  }
}

TEST(MsgpackCodecTest, RefusesMoreThanAHundredLevels) {
  for (const std::string& level : {FromHex("91"), FromHex("81a0"), FromHex("dc0001")}) {
    const auto nested = [&](int levels) {
      std::string bytes;
      for (int i = 0; i < levels; ++i) bytes += level;
      return bytes + '\0';
    };
    EXPECT_THAT(Unpacked(nested(100)).status(), IsOk());
    EXPECT_THAT(Unpacked(nested(101)).status(), IsRefusedAs("deeper than 100"));
    EXPECT_THAT(Unpacked(nested(1'000'000)).status(), IsRefusedAs("deeper than 100"));
  }
  EXPECT_THAT(Unpacked(Packed(std::vector<std::vector<int>>(200))).status(), IsOk());
}

TEST(MsgpackCodecTest, DamagedBytesAreReadOrRefused) {
  const std::string whole = FromHex(kPythonListing);
  for (size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    std::string damaged = whole;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));

    const Status read = Unpacked<Listing>(damaged).status();

    EXPECT_TRUE(read.ok() || absl::IsDataLoss(read)) << bit << ": " << read;
  }
}

}  // namespace
}  // namespace quern::gossip
