#include "base/buffer_pool.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace quern::remoting {
namespace {

TEST(BufferPoolTest, CapacitiesArePowersOfTwoFrom256BytesTo4MiB) {
  BufferPool pool;

  EXPECT_EQ(pool.Take(0).capacity(), 256u);
  EXPECT_EQ(pool.Take(257).capacity(), 512u);
  EXPECT_EQ(pool.Take((2 << 20) + 1).capacity(), 4u << 20);
  pool.Give(pool.Take((4 << 20) + 1));
  EXPECT_EQ(pool.bytes(), 0u) << "a larger buffer is not kept";
}

TEST(BufferPoolTest, AGrowingBufferKeepsItsBytesAndReturnsItsMemory) {
  BufferPool pool;
  std::string buffer = pool.Take(1);
  buffer.append("kept");
  const char* const first = buffer.data();

  pool.Reserve(&buffer, 1000);

  EXPECT_EQ(buffer, "kept");
  EXPECT_EQ(buffer.capacity(), 1024u);
  const std::string again = pool.Take(1);
  EXPECT_EQ(static_cast<const void*>(again.data()), first);
  EXPECT_EQ(again, "");
}

TEST(BufferPoolTest, AfterABurstOnlyTheBuffersInUseStay) {
  BufferPool pool;
  std::vector<std::string> burst(100);
  for (std::string& buffer : burst) buffer = pool.Take(1024);
  for (std::string& buffer : burst) pool.Give(std::move(buffer));

  pool.Trim();
  EXPECT_EQ(pool.bytes(), 100u * 1024);
  pool.Give(pool.Take(1024));
  pool.Trim();
  EXPECT_EQ(pool.bytes(), 1024u);
  pool.Trim();
  EXPECT_EQ(pool.bytes(), 0u);
}

}  // namespace
}  // namespace quern::remoting
