#include "process/exit_lock.h"

#include <filesystem>
#include <optional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

namespace quern::cluster {
namespace {

class ExitLockTest : public ::testing::Test {
 protected:
  ~ExitLockTest() override { std::filesystem::remove_all(root_); }

  size_t Files() const {
    return static_cast<size_t>(std::ranges::distance(std::filesystem::directory_iterator(folder_)));
  }

  const std::string root_ = ::testing::TempDir() + "exit-lock-" + std::to_string(getpid());
  const std::string folder_ = root_ + "/processes";
  const ProcessIdentity container_{.boot_id = "boot/pid:[1]"};
  const ProcessIdentity next_container_{.boot_id = "boot/pid:[2]"};
  const remoting::ProcessId first_{1};
  const remoting::ProcessId second_{2};
  std::optional<ExitLock> held_{std::in_place, folder_, first_, container_};
};

TEST_F(ExitLockTest, AnotherPidNamespaceSeesTheExitAndNothingBefore) {
  const ExitLock witness(folder_, second_, next_container_);
  ASSERT_EQ(held_->status(), absl::OkStatus());
  EXPECT_FALSE(witness.ShowsExitOf(first_));

  held_.reset();

  EXPECT_TRUE(witness.ShowsExitOf(first_));
  EXPECT_FALSE(witness.ShowsExitOf({3})) << "it has never had a file here";
}

TEST_F(ExitLockTest, ACopyOfTheFolderProvesNothing) {
  std::filesystem::copy(folder_, root_ + "/backup");

  EXPECT_FALSE(ExitLock(root_ + "/backup", second_, next_container_).ShowsExitOf(first_));
}

TEST_F(ExitLockTest, ADiskUnderAnotherKernelProvesNothing) {
  held_.reset();

  EXPECT_FALSE(ExitLock(folder_, second_, {.boot_id = "other/pid:[1]"}).ShowsExitOf(first_));
}

TEST_F(ExitLockTest, OnlyFilesOfEndedProcessesOutsideTheViewAreDeleted) {
  const ExitLock own(folder_, second_, container_);
  own.DeleteFilesOutside({});
  EXPECT_EQ(Files(), 2u);
  held_.reset();
  View view;
  view.members.emplace_back().process_id = first_;
  own.DeleteFilesOutside(view);
  EXPECT_EQ(Files(), 2u);

  own.DeleteFilesOutside({});

  EXPECT_EQ(Files(), 1u);
}

TEST_F(ExitLockTest, AFolderThatCannotBeMadeIsNamed) {
  const ExitLock lock("/dev/null/processes", second_, container_);

  EXPECT_THAT(std::string(lock.status().message()), ::testing::HasSubstr("/dev/null/processes"));
}

}  // namespace
}  // namespace quern::cluster
