#include "stream/socket_link.h"

#include <array>

#include "stream_test_kit.h"

namespace quern::remoting {
namespace {

using namespace std::literals;
using enum absl::StatusCode;

struct RecordedSocket final : Stream {
  explicit RecordedSocket(std::string& to) : written(to) {}
  void Write(std::string bytes) override { written += bytes; }
  size_t unsent_bytes() const override { return 0; }
  void Close() override {}
  std::string peer_address() const override { return {}; }

  std::string& written;
};

// Compresses texts that repeat one character.
struct Repeats final : Compressor {
  std::string_view name() const override { return "repeats"; }
  size_t Compress(std::string_view text, std::span<char> out) const override {
    out[0] = text[0];
    return text.find_first_not_of(text[0]) == std::string_view::npos ? 1 : 0;
  }
  Status Decompress(std::string_view packed, std::span<char> out) const override {
    std::ranges::fill(out, packed[0]);
    return packed.size() == 1 ? Status() : absl::DataLossError("not one character");
  }
};

struct SocketEnd final : LinkEvents {
  explicit SocketEnd(SocketLink::Compressors compressors = {std::make_shared<Repeats>()})
      : link(std::move(compressors)) {
    link.Start(std::make_unique<RecordedSocket>(written));
    link.SetEvents(this);
  }
  CloseReason OnFrame(std::string_view body) override {
    frames.emplace_back(body);
    return CloseReason::kNone;
  }
  void OnWritable() override {}
  void OnEnd(const Status& why) override { end = why; }

  std::string written;
  std::vector<std::string> frames;
  Status end;
  SocketLink link;
};

TEST(SocketLinkTest, FramesArriveByteByByteAndAreCompressedIfBothSidesCan) {
  const std::vector<std::string> bodies = {"short", std::string(60'000, 'x'), Numbers(2000)};
  for (const bool can : {true, false}) {
    SocketEnd sender;
    SocketEnd receiver = can ? SocketEnd() : SocketEnd(SocketLink::Compressors());
    sender.link.OnBytes(receiver.written);

    for (const std::string_view body : bodies)
      sender.link.Send(std::array{body}, Link::Compress::kYes);
    for (const char byte : sender.written) receiver.link.OnBytes({&byte, 1});

    EXPECT_TRUE(receiver.frames == bodies);
    EXPECT_EQ(sender.written.size() < 3000, can);
  }
}

TEST(SocketLinkTest, OtherProtocolsAndMalformedFramesAreDataLoss) {
  const std::string greeting = "QUERN-STREAM/1\n";
  for (const std::string& bytes : {
           "GET"s, "QUERN-STREAM/12\n"s, "QUERN-STREAM/1 " + std::string(255, 'x'),
           greeting + "\0\0\0\0\0\0\0\0\0"s,    // an empty frame
           greeting + "\1\0\0\0\2\0\1\0\1"s,    // too long after decompression
           greeting + "\1\0\0\0\7\0\0\0\2"s,    // an unknown compressor
           greeting + "\2\0\0\0\7\0\0\0\1xy"s,  // refused by the compressor
       }) {
    SocketEnd receiver;

    receiver.link.OnBytes(bytes);

    EXPECT_EQ(receiver.end.code(), kDataLoss) << bytes;
  }
}

}  // namespace
}  // namespace quern::remoting
