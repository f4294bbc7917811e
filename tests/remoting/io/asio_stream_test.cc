#include <sys/socket.h>

#include <array>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "asio/io_limits.h"
#include "remoting/io/socket_rig.h"

namespace quern::remoting {
namespace {

using AsioStreamTest = EachRigTest;
INSTANTIATE_TEST_SUITE_P(Rigs, AsioStreamTest, EachRigTest::Rigs(), EachRigTest::Name);

TEST_P(AsioStreamTest, GatheredPartsOfAllSizesArriveInOrder) {
  SocketRig::Ends& ends = rig_.Connect();
  const std::string bytes = Pattern(12u << 20);
  constexpr std::array<size_t, 7> kSizes = {0, 1, 16383, 16384, 300, 16385, 100'000};
  std::vector<std::string_view> parts;
  for (size_t at = 0; at < bytes.size(); at += parts.back().size()) {
    const size_t size = parts.size() < 200 ? 3 : kSizes[parts.size() % kSizes.size()];
    parts.push_back(std::string_view(bytes).substr(at, size));
  }

  rig_.Run([&] {
    ends.client.stream->WriteGathered(std::span(parts).first(250));
    ends.client.stream->WriteGathered({});
    ends.client.stream->WriteGathered(std::span(parts).subspan(250));
  });
  rig_.Await([&] { return ends.server.got.size() >= bytes.size() && ends.client.writable > 0; });

  EXPECT_TRUE(ends.server.got == bytes);
}

TEST_P(AsioStreamTest, EachEndKnowsBothAddresses) {
  SocketRig::Ends& ends = rig_.Connect();

  EXPECT_EQ(ends.server.stream->local_address(), rig_.address());
  EXPECT_EQ(ends.client.stream->peer_address(), rig_.address());
  EXPECT_EQ(ends.client.stream->local_address(), ends.server.stream->peer_address());
}

TEST_P(AsioStreamTest, BytesWrittenAtTheOpeningArriveBeforeTheEnd) {
  const std::string bytes = Pattern(300'000);

  SocketRig::Ends& ends = rig_.Connect([&](Stream& stream) {
    stream.Write(bytes);
    stream.Close();
  });
  rig_.Await([&] { return ends.server.end.has_value(); });

  EXPECT_EQ(ends.server.end, StreamEnd::kFin);
  EXPECT_TRUE(ends.server.got == bytes);
}

std::string ReadToEnd(const Fd& fd) {
  std::string all;
  std::array<char, 4096> bytes;
  for (ssize_t n; (n = ::recv(fd.get(), bytes.data(), bytes.size(), 0)) > 0;) {
    all.append(bytes.data(), static_cast<size_t>(n));
  }
  return all;
}

TEST(AsioSocketTest, BytesWrittenBeforeCloseSurviveAStopThatFollowsAtOnce) {
  const std::string bytes = Pattern(limits::kTurnBytes);
  for (int round = 0; round < 20; ++round) {
    std::optional<SocketRig> rig(AsioIo::Options{.io_threads = 1 + round % 2 * 2});
    RigEnd& server = rig->Expect().server;
    const Fd peer = rig->Dial();
    rig->Await([&] { return server.stream != nullptr; });

    rig->Run([&] {
      for (int i = 0; i < 3; ++i) server.stream->Write(bytes);
      server.stream->Close();
    });
    rig.reset();

    EXPECT_TRUE(ReadToEnd(peer) == bytes + bytes + bytes) << "round " << round;
  }
}

TEST(AsioSocketTest, ABulkTransferLetsOtherSocketsAndClosuresTakeTurns) {
  SocketRig rig({});
  SocketRig::Ends& bulk = rig.Connect();
  SocketRig::Ends& small = rig.Connect();
  std::optional<size_t> bulk_before;

  rig.Run([&] {
    small.server.on_bytes = [&](std::string_view) {
      rig.io().Post([&] { bulk_before = bulk.server.got.size(); });
    };
    bulk.client.stream->Write(std::string(16u << 20, 'x'));
    EXPECT_GE(bulk.client.stream->unsent_bytes(), (16u << 20) - limits::kTurnBytes);
    small.client.stream->Write("?");
  });
  rig.Await([&] { return bulk_before.has_value(); });

  EXPECT_LE(*bulk_before, 4 * limits::kTurnBytes);
}

TEST(AsioSocketTest, ThePeersLastBytesAreDeliveredAfterAWriteHasFailed) {
  RigEnd end;
  SocketRig rig({});
  end.io = &rig.io();
  std::array<int, 2> pair{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, pair.data()), 0);
  ASSERT_EQ(::send(Fd(pair[1]).get(), "bye", 3, 0), 3);

  rig.Run([&] {
    end.stream = rig.transport().Adopt(pair[0], &end).value();
    end.stream->Write("too late");
  });
  rig.Await([&] { return end.end.has_value(); });
  rig.Run([&] { end.stream.reset(); });

  EXPECT_EQ(end.got, "bye");
  EXPECT_EQ(end.end, StreamEnd::kReset);
}

TEST(AsioSocketTest, OnlyAConnectedSocketIsAdopted) {
  SocketRig rig({});
  const Fd unconnected(::socket(AF_INET, SOCK_STREAM, 0));

  rig.Run([&] {
    for (const int fd : {-1, unconnected.get()}) {
      EXPECT_TRUE(absl::IsInvalidArgument(rig.transport().Adopt(fd, nullptr).status())) << fd;
    }
  });
}

TEST(AsioSocketTest, AForgedRecordEndsATlsStreamWithItsReason) {
  for (const int threads : {1, 3}) {
    SocketRig rig({.io_threads = threads}, Tls::kOn);
    SocketRig::Ends& ends = rig.Connect();
    std::string forged("\x17\x03\x03\x00\x20", 5);
    forged.append(32, 'x');

    ::send(SocketsAt(ends.client.stream->local_address()).at(0), forged.data(), forged.size(), 0);
    rig.Await([&] { return ends.server.end.has_value() && ends.client.end.has_value(); });

    EXPECT_EQ(ends.server.got, "");
    EXPECT_THAT(ends.server.stream->end_reason(), ::testing::HasSubstr("TLS connection failed"));
    EXPECT_THAT(ends.client.stream->end_reason(), ::testing::HasSubstr("bad record mac"));
    EXPECT_EQ(rig.refusals, std::vector(2, CloseReason::kTls));
  }
}

}  // namespace

}  // namespace quern::remoting
