#include "quern/remoting/compressor.h"

#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "compression/algorithms.h"
#include "frame/frame_compression.h"

namespace quern::remoting {
namespace {

using std::string_view_literals::operator""sv;

std::shared_ptr<const Compressor> Named(std::string_view name) {
  for (const auto& compressor : BuiltInCompressors()) {
    if (compressor->name() == name) return compressor;
  }
  return nullptr;
}

// Returns `bytes` arbitrary bytes, each repeated `run` times.
std::string Text(size_t bytes, size_t run = 40) {
  std::string text;
  for (uint64_t state = bytes; text.size() < bytes;) {
    state = state * 6364136223846793005u + 1;
    text.append(run, static_cast<char>(state >> 56));
  }
  return text.substr(0, bytes);
}

// Returns the text, or the name of the failure's code.
std::string Unpacked(const Compressor& compressor, std::string_view packed, size_t declared) {
  std::vector<char> out(declared);
  const Status status = compressor.Decompress(packed, out);
  return status.ok() ? std::string(out.begin(), out.end())
                     : absl::StatusCodeToString(status.code());
}

class CompressorTest : public testing::TestWithParam<const char*> {
 protected:
  std::string Pack(std::string_view text, size_t room) const {
    std::vector<char> out(room);
    out.resize(compressor_->Compress(text, out));
    return {out.begin(), out.end()};
  }
  std::string Pack(std::string_view text) const { return Pack(text, 2 * text.size() + 100); }
  std::string Unpack(std::string_view packed, size_t declared) const {
    return Unpacked(*compressor_, packed, declared);
  }

  const std::shared_ptr<const Compressor> compressor_ = Named(GetParam());
  const std::string text_ = Text(2000);
};

INSTANTIATE_TEST_SUITE_P(All, CompressorTest, testing::Values("zstd", "brotli", "gzip"),
                         [](const auto& test) { return test.param; });
#ifdef QUERN_WITH_SNAPPY
INSTANTIATE_TEST_SUITE_P(Optional, CompressorTest, testing::Values("snappy"),
                         [](const auto& test) { return test.param; });
#endif

TEST_P(CompressorTest, RestoresTextsOfEverySize) {
  for (const size_t bytes : {0, 1, 1024, 65537, 4 << 20, 3}) {
    for (const std::string& text : {Text(bytes), Text(bytes, 1)}) {
      EXPECT_TRUE(Unpack(Pack(text), bytes) == text) << bytes;
    }
  }
}

TEST_P(CompressorTest, ShrinksARepetitiveText) {
  EXPECT_EQ(Unpack(Pack(text_, text_.size() / 4), text_.size()), text_);
}

TEST_P(CompressorTest, ReturnsZeroIfTheResultDoesNotFit) {
  const std::string packed = Pack(text_);

  for (size_t room = 0; room < packed.size(); ++room) EXPECT_EQ(Pack(text_, room), "") << room;
  EXPECT_EQ(Pack(Text(4096, 1), 4095), "");

  EXPECT_EQ(Pack(text_), packed);
}

TEST_P(CompressorTest, RefusesAWrongDeclaredSize) {
  for (const size_t declared : {size_t{0}, text_.size() - 1, text_.size() + 1}) {
    EXPECT_EQ(Unpack(Pack(text_), declared), "DATA_LOSS") << declared;
  }
  EXPECT_EQ(Unpack(Pack(std::string(8 << 20, 'x')), 100), "DATA_LOSS");
}

TEST_P(CompressorTest, RefusesAnInputThatIsCutOff) {
  const std::string packed = Pack(text_);

  for (size_t bytes = 0; bytes < packed.size(); ++bytes) {
    EXPECT_EQ(Unpack(packed.substr(0, bytes), text_.size()), "DATA_LOSS") << bytes;
  }
}

TEST_P(CompressorTest, RefusesTrailingBytes) {
  EXPECT_EQ(Unpack(Pack(text_) + '\0', text_.size()), "DATA_LOSS");
  EXPECT_EQ(Unpack(Pack(text_) + Pack(text_), text_.size()), "DATA_LOSS");
}

TEST_P(CompressorTest, ADamagedInputDoesNotAffectTheNext) {
  const std::string packed = Pack(text_);

  for (size_t bit = 0; bit < 8 * packed.size(); ++bit) {
    std::string damaged = packed;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
    const std::string result = Unpack(damaged, text_.size());

    ASSERT_TRUE(result == "DATA_LOSS" || result.size() == text_.size()) << result;
    ASSERT_EQ(Unpack(packed, text_.size()), text_) << bit;
  }
}

TEST_P(CompressorTest, ServesSeveralThreads) {
  std::vector<std::jthread> threads;
  for (const size_t bytes : {30000, 40000, 50000, 60000}) {
    threads.emplace_back([this, text = Text(bytes)] {
      for (int i = 0; i < 200; ++i) ASSERT_TRUE(Unpack(Pack(text), text.size()) == text);
    });
  }
}

TEST(BuiltInCompressorsTest, ZstdIsPreferred) {
  std::string names;
  for (const auto& compressor : BuiltInCompressors()) names.append(compressor->name()) += ' ';

  EXPECT_EQ(names, Named("snappy") ? "zstd brotli gzip snappy " : "zstd brotli gzip ");
}

TEST(BuiltInCompressorsTest, EachNamesItsPackage) {
  for (const auto& compressor : BuiltInCompressors()) {
    EXPECT_THAT(HowToBuildWith(compressor->name()), testing::HasSubstr("-dev"));
  }
  EXPECT_THAT(HowToBuildWith("snappy"), testing::HasSubstr("install libsnappy-dev"));
  EXPECT_EQ(HowToBuildWith("lz4"), "");
}

// Each of these holds "hi" in an uncompressed block. The zstd frame declares a window of 2 GiB.
constexpr std::string_view kZstdHi = "\x28\xB5\x2F\xFD\x00\xA8\x11\x00\x00hi"sv;
constexpr std::string_view kBrotliHi = "\x8F\x00\x80hi\x03"sv;
constexpr std::string_view kGzipHi =
    "\x1F\x8B\x08\0\0\0\0\0\0\x03\x01\x02\0\xFD\xFFhi\xAC\x2A\x93\xD8\x02\0\0\0"sv;

TEST(BuiltInCompressorsTest, ReadTheStandardFormats) {
  EXPECT_EQ(Unpacked(*Named("zstd"), kZstdHi, 2), "hi");
  EXPECT_EQ(Unpacked(*Named("brotli"), kBrotliHi, 2), "hi");
  EXPECT_EQ(Unpacked(*Named("gzip"), kGzipHi, 2), "hi");
}

TEST(BuiltInCompressorsTest, ZstdAcceptsOnlyOneOrdinaryFrame) {
  constexpr std::string_view kSkippable = "\x50\x2A\x4D\x18\0\0\0\0"sv;

  EXPECT_EQ(Unpacked(*Named("zstd"), kSkippable, 0), "DATA_LOSS");
  EXPECT_EQ(Unpacked(*Named("zstd"), std::string(kZstdHi).append(kZstdHi), 4), "DATA_LOSS");
}

#ifdef QUERN_WITH_SNAPPY
TEST(BuiltInCompressorsTest, SnappyIsUsedOnlyIfWantedAndKnownToThePeer) {
  const Compressors own(BuiltInCompressors());
  const auto chosen = [&](std::string_view wanted, const std::vector<std::string>& of_peer) {
    return own.Choose(wanted, of_peer).value().compressor->name();
  };

  EXPECT_EQ(chosen("snappy", own.names()), "snappy");
  EXPECT_EQ(chosen("snappy", {"zstd", "brotli", "gzip"}), "zstd");
  EXPECT_EQ(chosen("auto", own.names()), "zstd");
  EXPECT_EQ(chosen("zstd", {"gzip", "snappy"}), "gzip");
}

TEST(BuiltInCompressorsTest, SnappyLeavesItsPlaceToAProgramThatUsesAllOthers) {
  struct Numbered : Compressor {
    explicit Numbered(size_t number) : text("own-" + std::to_string(number)) {}
    std::string_view name() const override { return text; }
    size_t Compress(std::string_view, std::span<char>) const override { return 0; }
    Status Decompress(std::string_view, std::span<char>) const override { return {}; }
    std::string text;
  };
  WireOptions wire;
  for (size_t i = BuiltInCompressors().size() - 1; i < limits::kCompressorsMax; ++i) {
    wire.compressors.push_back(std::make_shared<Numbered>(i));
  }

  EXPECT_EQ(wire.Validate(), absl::OkStatus());
  wire.compression = "snappy";
  EXPECT_TRUE(absl::IsInvalidArgument(wire.Validate()));
}

TEST(BuiltInCompressorsTest, SnappyReadsOnlyARawBlockThatStaysInItsText) {
  const auto snappy = Named("snappy");

  EXPECT_EQ(Unpacked(*snappy, "\x06\x04hi\x01\x02"sv, 6), "hihihi");     // a literal and a copy
  EXPECT_EQ(Unpacked(*snappy, "\x06\x04hi\x01\x03"sv, 6), "DATA_LOSS");  // from before the text
  EXPECT_EQ(Unpacked(*snappy, "\x06\x04hi\x05\x02"sv, 6), "DATA_LOSS");  // beyond its end
  EXPECT_EQ(Unpacked(*snappy, "\xFF\xFF\xFF\xFF\x0F\x04hi"sv, 2), "DATA_LOSS");  // of 4 GiB
  EXPECT_EQ(Unpacked(*snappy, "\xFF\x06\0\0sNaPpY"sv, 895), "DATA_LOSS");  // the framing format
}
#endif

TEST(BuiltInCompressorsTest, BrotliGetsNoWindowFarAboveTheDeclaredSize) {
  const std::string header = "\xCF\xFF\xFF\xFF";  // a window and an uncompressed block of 16 MiB
  const std::string text(16 << 20, 'x');
  std::string out(100, ' ');

  EXPECT_THAT(Named("brotli")->Decompress(header + "x", out).ToString(),
              testing::HasSubstr("RING_BUFFER"));
  EXPECT_TRUE(Unpacked(*Named("brotli"), header + text + '\x03', text.size()) == text);
}

}  // namespace
}  // namespace quern::remoting
