// The examples in the headers of gossip's value types.

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "quern/gossip/metadata.h"
#include "quern/gossip/timing.h"

namespace {

TEST(GossipValueExamplesTest, Timing) {
  quern::gossip::Timing timing = quern::gossip::Timing::Wan();
  timing.indirect_probes = 5;
  quern::Status valid = timing.Validate();

  EXPECT_TRUE(valid.ok());
}

TEST(GossipValueExamplesTest, Metadata) {
  quern::gossip::Metadata metadata;
  quern::Status set = metadata.Set("load", "123.45");
  std::optional<double> exact = metadata.Get<double>("load");  // empty: the value is text
  int64_t lenient = metadata.AsInt("load");                    // 123

  EXPECT_TRUE(set.ok());
  EXPECT_FALSE(exact.has_value());
  EXPECT_EQ(lenient, 123);
}

}  // namespace
