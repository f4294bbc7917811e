#include "control_plane/grain_state_record.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "../runtime/heap_bytes.h"

namespace quern::cluster::grain_state_record_test {

// A store remembers such a record for each grain that it has written, even after that has ended.
TEST(GrainStateRecordTest, ARecordWithoutDataHoldsNoMemoryOfItsData) {
  constexpr size_t kStateBytes = size_t{256} * 1024;
  const GrainStateRecord saved = GrainStateRecord().Saved(
      {.data = std::string(kStateBytes, 'x'), .schema_version = 1, .marks = {{"till", 1}}});
  std::vector<GrainStateRecord> remembered(100);
  const size_t before = HeapBytes();

  for (GrainStateRecord& record : remembered) record = saved.WithoutData();

  EXPECT_LT(HeapBytes(), before + kStateBytes);
}

}  // namespace quern::cluster::grain_state_record_test
