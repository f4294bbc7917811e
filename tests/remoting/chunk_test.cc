// Large bodies on their way from a ChunkCutter to a ChunkAssembler.

#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "chunk/chunk_assembler.h"
#include "chunk/chunk_cutter.h"
#include "chunk_fuzz.h"
#include "quern/runtime/random.h"

namespace quern::remoting::chunk_test {
namespace {

using Result = ChunkAssembler::Result;

constexpr size_t kChunk = limits::kChunkBytes;

// Carries at most `count` chunks. Returns their transfers, with a '!' where a body is complete.
std::string Carry(ChunkCutter& from, ChunkAssembler& to, int count = 1000) {
  std::string log;
  for (std::optional<Chunk> chunk; count > 0 && (chunk = from.Next()); --count) {
    const Result result = to.Add(*chunk);
    log += std::to_string(chunk->transfer);
    if (result != Result::kIncomplete) log += result == Result::kComplete ? '!' : '?';
  }
  return log;
}

TEST(ChunkTest, AShortBodyDoesNotWaitForTheEndOfALongOne) {
  ChunkCutter cutter;
  ChunkAssembler assembler(1 << 20);
  cutter.Add(std::string(4 * kChunk, 'a'));
  cutter.Add(std::string(kChunk + 1, 'b'));

  EXPECT_EQ(Carry(cutter, assembler), "1212!11!");

  EXPECT_TRUE(assembler.Take(2) == std::string(kChunk + 1, 'b'));
  EXPECT_EQ(assembler.Take(2), std::nullopt);
}

TEST(ChunkTest, AtMostEightBodiesTakeTurns) {
  ChunkCutter cutter;
  ChunkAssembler assembler(4 << 20);
  for (int i = 0; i < 9; ++i) cutter.Add(std::string(kChunk + 1, 'a'));

  EXPECT_EQ(Carry(cutter, assembler), "123456781!2!3!4!5!6!7!8!99!");
}

TEST(ChunkTest, AfterARestartEachBodyIsCompleteOnce) {
  ChunkCutter cutter;
  ChunkAssembler assembler(1 << 20);
  const std::string body = std::string(kChunk, 'a') + std::string(kChunk, 'b') + "c";
  cutter.Add(body);
  cutter.Add("short");
  ASSERT_EQ(Carry(cutter, assembler, 2), "12!");
  ASSERT_TRUE(cutter.Next().has_value()) << "this one is lost";

  cutter.Restart();

  EXPECT_EQ(Carry(cutter, assembler), "1211!");
  EXPECT_TRUE(assembler.Take(1) == body);
}

TEST(ChunkTest, ChunksThatDoNotFitTheirBodyAreMalformed) {
  const std::string too_long(kChunk + 1, 'x');
  for (const Chunk& chunk : {
           Chunk{.transfer = 1, .total_bytes = 4, .offset = 2},
           Chunk{.transfer = 1, .total_bytes = 4, .offset = 3, .data = "x"},
           Chunk{.transfer = 1, .total_bytes = 4, .offset = 2, .data = "xxx"},
           Chunk{.transfer = 1, .total_bytes = 5, .offset = 2, .data = "x"},
           Chunk{.transfer = 3, .total_bytes = 4, .data = "x"},
           Chunk{.transfer = 2, .total_bytes = 2 * kChunk, .data = too_long},
           Chunk{.transfer = 2, .total_bytes = limits::kLargeBytesMax + 1, .data = "x"},
       }) {
    ChunkAssembler assembler(1 << 30);
    ASSERT_EQ(assembler.Add({.transfer = 1, .total_bytes = 4, .data = "ab"}), Result::kIncomplete);

    EXPECT_EQ(assembler.Add(chunk), Result::kMalformed);
    EXPECT_EQ(assembler.Take(1), std::nullopt);
  }
}

TEST(ChunkTest, DeclaredSizesAreBoundedUntilTheBodiesAreTaken) {
  ChunkAssembler assembler(2 * kChunk);
  const auto add = [&](uint64_t transfer) {
    return assembler.Add({.transfer = transfer, .total_bytes = 1, .data = "x"});
  };
  ASSERT_EQ(add(1), Result::kComplete);
  ASSERT_EQ(add(2), Result::kComplete);

  EXPECT_EQ(add(3), Result::kTooMuch);
  EXPECT_EQ(assembler.Take(1), "x");
  EXPECT_EQ(add(3), Result::kComplete);
}

TEST(ChunkTest, APeerThatSendsRandomChunksAndCreditsFailsNoCheck) {
  const auto random = SeededRandom(1);
  size_t bodies = 0;

  for (int round = 0; round < 400; ++round) {
    std::string script(200, '\0');
    for (char& c : script) c = static_cast<char>(random->Next());
    bodies += FuzzChunks(script);
  }

  EXPECT_GT(bodies, 0u) << "some scripts get as far as a message with a joined body";
}

}  // namespace
}  // namespace quern::remoting::chunk_test
