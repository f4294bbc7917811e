#include "data_folder.h"

#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>

#include "../runtime/temp_folder.h"

namespace quern::cluster {
namespace {

TEST(DataFolderTest, TheCapacityIncludesAStoreBehindALink) {
  constexpr uint64_t kStored = uint64_t{1} << 40;  // a sparse file
  const TempFolder data;
  const TempFolder other_disk;
  std::filesystem::create_directory_symlink(other_disk.path(), data.path() + "/jetstream");
  const DataFolder folder = DataFolder::Lock(data.path(), NullLogger()).value();
  const uint64_t empty = folder.Capacity();

  std::ofstream(other_disk.path() + "/1.blk").close();
  std::filesystem::resize_file(other_disk.path() + "/1.blk", kStored);

  EXPECT_GT(folder.Capacity(), empty + kStored / 2);
}

}  // namespace
}  // namespace quern::cluster
