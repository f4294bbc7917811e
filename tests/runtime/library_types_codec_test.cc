// The codec of containers and optionals of other libraries, and of classes that extend them.

#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>
#include <gtest/gtest.h>
#include <boost/container/small_vector.hpp>
#include <boost/optional.hpp>
#include <nlohmann/json.hpp>

#include "quern/runtime/codec.h"

namespace quern {
namespace {

using internal::HasBytes;

struct Cart : std::vector<int> {
  std::string owner;
};
struct Cached : std::optional<int> {
  bool dirty = false;
};
template <typename... A>
struct Stamped : std::variant<A...> {
  int64_t stamp = 0;
};
class Ledger : public absl::flat_hash_map<int, int> {
 public:
  int sum() const { return sum_; }

 private:
  int sum_ = 0;
};
struct Document {
  nlohmann::json body;
};

static_assert(!HasBytes<Cart> && !HasBytes<Cached> && !HasBytes<Stamped<int, bool>>);
static_assert(!HasBytes<Ledger> && !HasBytes<std::map<int, Cart>> && !HasBytes<Document>);

struct Prices : std::vector<int> {
  int First() const { return front(); }
};

template <typename To, typename From>
To Reread(const From& value) {
  std::string bytes;
  To read{};
  EXPECT_EQ(internal::EncodeToStore(value, &bytes), absl::OkStatus());
  EXPECT_EQ(Codec<To>::Decode(bytes, &read), absl::OkStatus());
  return read;
}

TEST(LibraryTypesCodecTest, AContainerMayBeExtendedByFunctions) {
  EXPECT_EQ(Reread<Prices>(Prices{{7, 8}}).First(), 7);
}

TEST(LibraryTypesCodecTest, AStructThatBeginsWithTheContainerReadsItsElements) {
  struct MendedCart {
    std::vector<int> items;
    std::string owner;
  };

  EXPECT_EQ(Reread<MendedCart>(Prices{{7, 8}}).items, (std::vector{7, 8}));
}

TEST(LibraryTypesCodecTest, SmallVectorsAndOptionalsOfOtherLibrariesKeepTheirValues) {
  struct Mixed {
    boost::container::small_vector<int, 2> small;
    absl::InlinedVector<int, 2> inlined;
    boost::optional<int> some;
    boost::optional<int> none = 1;
    bool operator==(const Mixed&) const = default;
  };
  const Mixed mixed{{1, 2, 3}, {4}, 0, boost::none};

  EXPECT_TRUE(Reread<Mixed>(mixed) == mixed);
}

}  // namespace
}  // namespace quern
