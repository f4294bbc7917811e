#include "quern/runtime/check.h"

#include <gtest/gtest.h>

namespace quern {
namespace {

TEST(DebugCheckTest, EndsATestProgramUnlessItIsCompiledOut) {
  int evaluations = 0;

  QUERN_DCHECK(++evaluations == 1);

#ifdef QUERN_DCHECKS
  EXPECT_DEATH(QUERN_DCHECK(evaluations == 0), "bug: evaluations == 0");
#else
  EXPECT_EQ(evaluations, 0);
#endif
}

}  // namespace
}  // namespace quern
