#include "base/process_usage.h"

#include <gtest/gtest.h>

#include "../../runtime/french_numbers.h"

namespace quern::admin {
namespace {

TEST(ProcessUsageTest, ResidentBytesAreKnownUnderAnyGlobalLocale) {
  const FrenchNumbers locale;

  EXPECT_GT(ResidentBytes(), 0u);
}

}  // namespace
}  // namespace quern::admin
