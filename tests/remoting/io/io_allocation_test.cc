#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <string>

#include <gtest/gtest.h>
#include <openssl/opensslv.h>

#include "remoting/io/socket_rig.h"
#include "runtime/allocation_count.h"

namespace quern::remoting {
namespace {

constexpr int kSteps = 50;
// OpenSSL 3.0 allocates four small blocks per record, and 3.5 six.
constexpr int kLibsslBlocksPerRecord =
    OPENSSL_VERSION_MAJOR == 3 && OPENSSL_VERSION_MINOR == 0 ? 4 : 6;

// Returns the allocations of kSteps steps, each of which ends by raising `done`. Pools grow whenever
// the threads meet in a new way, so the best of several rounds is the steady state.
int64_t SteadyAllocations(std::atomic<int>& done, const std::function<void()>& step) {
  int64_t fewest = INT64_MAX;
  for (int round = 0; round < 10 && fewest > 0; ++round) {
    AllocationCount::Begin();
    for (int i = 0; i < kSteps; ++i) {
      const int before = done;
      step();
      done.wait(before);
    }
    fewest = std::min(fewest, AllocationCount::End());
  }
  return fewest;
}

void Raise(std::atomic<int>& done) {
  ++done;
  done.notify_one();
}

TEST(EventLoopTest, PostsAndTimersAllocateNothing) {
  std::atomic<int> done = 0;
  const auto io = AsioIo::Start({.spin = {}}).value();
  const auto raise = [&done] { Raise(done); };

  EXPECT_EQ(SteadyAllocations(done, [&] { io->Post(raise); }), 0);
  EXPECT_EQ(SteadyAllocations(done, [&] { io->PostAfter({}, raise); }), 0);
}

struct CopyingFilter final : StreamFilter {
  void Outgoing(std::string_view bytes, std::string* out) override { out->append(bytes); }
  size_t Incoming(std::string_view bytes, std::string* out) override {
    out->append(bytes);
    return bytes.size();
  }
};

using IoAllocationTest = EachRigTest;
INSTANTIATE_TEST_SUITE_P(Rigs, IoAllocationTest, EachRigTest::Rigs(), EachRigTest::Name);

TEST_P(IoAllocationTest, ReadsAndWritesAllocateNothingOutsideOpenSsl) {
  const int64_t per_record = std::get<Tls>(GetParam()) == Tls::kOn ? kLibsslBlocksPerRecord : 0;
  const auto offload = [](Stream& stream) { stream.Offload(std::make_shared<CopyingFilter>()); };
  SocketRig::Ends& ends = rig_.Connect(offload, offload);
  std::atomic<int> done = 0;

  for (const int64_t size : {100, 200'000}) {
    const std::string half = Pattern(size / 2);
    const std::array<std::string_view, 2> parts = {half, half};
    int64_t got = 0;
    rig_.Run([&] {
      ends.server.on_bytes = [&](std::string_view bytes) {
        got += std::ssize(bytes);
        if (got % size == 0) Raise(done);
      };
    });
    const auto write = [&] { ends.client.stream->WriteGathered(parts); };

    EXPECT_LE(SteadyAllocations(done, [&] { rig_.io().Post(write); }),
              kSteps * (size / 16384 + 1) * per_record);
  }
  rig_.io().Stop();
}

}  // namespace

}  // namespace quern::remoting
