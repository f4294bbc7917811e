#include "frame/frame_compression.h"

#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "compression_fuzz.h"
#include "quern/runtime/random.h"
#include "recording_actions.h"

namespace quern::remoting {
namespace {

using ::testing::ElementsAre;

class FrameCompressionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (names_.empty()) GTEST_SKIP() << "built without a compression library";
  }

  // Returns a compressed frame of so many zeros, which declares another size.
  std::string Bomb(const std::string& algorithm, uint32_t bytes, uint32_t declared) {
    const FrameHeader header{.bytes = static_cast<uint32_t>(kFrameHeaderBytes + bytes),
                             .type = FrameType::kUserBatch,
                             .lane = kUserLane};
    std::string frame;
    compressors_->Pack(*compressors_->Choose(algorithm, names_), header, std::string(bytes, '\0'),
                       &frame);
    std::memcpy(frame.data() + kFrameHeaderBytes + 1, &declared, sizeof declared);
    return frame;
  }

  const std::shared_ptr<Compressors> compressors_ =
      std::make_shared<Compressors>(BuiltInCompressors());
  const std::vector<std::string> names_ = compressors_->names();
};

TEST_F(FrameCompressionTest, ABombClosesTheConnectionWhateverSizeItDeclares) {
  constexpr uint32_t kBytes = 16 << 20;
  for (const std::string& algorithm : names_) {
    for (const uint32_t declared : {0u, 1000u, kBytes, UINT32_MAX}) {
      OpenPair pair;
      pair.b.local.compressors = compressors_;

      pair.b.Hear(Bomb(algorithm, kBytes, declared));

      EXPECT_THAT(pair.b.actions.log, ElementsAre("closed malformed_frame"));
      EXPECT_LT(pair.b.local.buffers->bytes(), 16u << 10);
    }
  }
}

TEST_F(FrameCompressionTest, NothingIsDecompressedBeforeTheHandshake) {
  const std::string frame = Bomb(names_.front(), 1000, 1000);
  FrameFilter filter(compressors_);
  TestEnd stranger(TestNode("b"), /*dialler=*/false);
  stranger.local.compressors = compressors_;
  std::string passed;

  for (std::string_view left = frame; !left.empty();)
    left.remove_prefix(filter.Incoming(left, &passed));
  stranger.Hear(passed);

  EXPECT_EQ(passed, frame);
  EXPECT_THAT(stranger.actions.log, ElementsAre("closed unexpected_frame"));
}

TEST_F(FrameCompressionTest, DamagedFramesFailNoCheck) {
  const auto random = SeededRandom(1);
  int accepted = 0;

  for (int round = 0; round < 2000; ++round) {
    std::string script(1 + random->Below(200), '\0');
    for (char& c : script) c = static_cast<char>(random->Next());
    accepted += FuzzCompression(script) ? 1 : 0;
  }

  EXPECT_GT(accepted, 0) << "some frames stay sound";
}

}  // namespace
}  // namespace quern::remoting
