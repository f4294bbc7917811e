// Checks whose own records cannot be written.

#include <filesystem>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/nats/collected_log.h"
#include "../../runtime/temp_folder.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/memory_state_store.h"
#include "release/first_layouts.h"
#include "state_store/last_save.h"

namespace quern::refused_checks_test {

using ::testing::HasSubstr;

struct Bill {
  int64_t cents = 0;
};

class StoreWithoutNotes final : public StateStore {
 public:
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    if (id.kind == "quern.store") return done(absl::InvalidArgumentError("no such table"));
    inner_.Claim(id, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    inner_.Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override {
    inner_.Clear(claim, timeout, std::move(done));
  }
  uint64_t refused_writes() const override { return 0; }

 private:
  MemoryStateStore inner_;
};

TEST(RefusedChecksTest, AMessageWithoutALayoutWaitsWhileTheStoreRefusesItsDescription) {
  const internal::MessageType type([] { return std::string("test.Bill"); },
                                   internal::LayoutSchema<Bill>());
  std::string bare;
  Codec<Bill>::Encode({7}, &bare);
  StoreWithoutNotes store;
  SystemOptions options;
  options.state_store = &store;
  const auto system = System::Start(std::move(options)).value();

  for (const bool may_be_unchecked : {false, true}) {
    cluster::CollectedLog log;
    internal::FirstLayouts layouts(may_be_unchecked, log);
    layouts.Enter(*system, /*has_datacenters=*/false);

    EXPECT_EQ(type.Check(bare).ok(), may_be_unchecked);
    if (!may_be_unchecked) {
      EXPECT_THAT(log.Text(), HasSubstr("QUERN_ALLOW_UNAUDITED_STORE"));
    }
  }
}

TEST(RefusedChecksTest, AFileOfTheLastSaveThatCannotBeWrittenIsRefused) {
  const TempFolder folder;
  const std::string path = folder.path() + "/state_store.c.saved";
  std::filesystem::create_directory(path);

  const Status refused = internal::LastSave::Open(path).status();

  EXPECT_TRUE(absl::IsFailedPrecondition(refused));
  EXPECT_THAT(std::string(refused.message()), HasSubstr(path));
  std::filesystem::remove(path);
  EXPECT_TRUE(internal::LastSave::Open(path).ok());
}

}  // namespace quern::refused_checks_test
