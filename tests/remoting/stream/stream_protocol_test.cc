#include "stream/stream_protocol.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/remoting/stream_options.h"
#include "quern/runtime/random.h"
#include "stream_fuzz.h"

namespace quern::remoting {
namespace {

using namespace std::literals;
using ::testing::ElementsAre;
using ::testing::StartsWith;

// The frames as they are on the wire. Both windows have 4 bytes.
const std::string kOpen = "C\x0A\x05\x0A\x01n\x10\x04";
const std::string kAccept = "C\x10\x04";
const std::string kCreditOfTwo = "C\x18\x02";
const std::string kFin = "C\x20\x01";
const std::string kDrained = "C\x28\x01";
const std::string kClose = "C\x32\x00"s;

struct RecordedEnd final : StreamProtocol::Actions {
  void SendFrame(std::string_view head, std::string_view data) override {
    sent.emplace_back(head).append(data);
  }
  void OnRequest(const StreamRequest&) override { protocol.Accept(4); }
  void OnAccepted(size_t) override { events += "accepted "; }
  void OnRefused(const Status& why) override { events += why.ToString(); }
  void OnData(std::string_view data) override { events.append(data).append(" "); }
  void OnCredit(size_t) override { events += "credit "; }
  void OnFin() override { events += "fin "; }
  void OnDrained() override { events += "drained "; }
  void OnClosed(std::string_view) override { events += "closed"; }

  // Returns the error of the last frame.
  std::string Receive(const std::vector<std::string>& frames) {
    Status last;
    for (const std::string& frame : frames) last = protocol.Receive(frame);
    return std::string(last.message());
  }

  StreamProtocol protocol{*this};
  std::vector<std::string> sent;
  std::string events;
};

TEST(StreamProtocolTest, AWholeStreamHasTheseBytes) {
  RecordedEnd end;

  end.protocol.Open({.name = "n", .window = 4});
  EXPECT_EQ(end.Receive({kAccept, "Dhi", kFin}), "");
  end.protocol.SendCredit(2);
  end.protocol.SendDrained();
  end.protocol.SendData("ho");
  end.protocol.SendFin();
  EXPECT_EQ(end.Receive({kCreditOfTwo, kDrained, kClose}), "");

  EXPECT_THAT(end.sent, ElementsAre(kOpen, kCreditOfTwo, kDrained, "Dho", kFin, kClose));
  EXPECT_EQ(end.events, "accepted hi fin credit drained closed");
  EXPECT_EQ(end.protocol.state(), StreamProtocol::State::kIdle);
}

TEST(StreamProtocolTest, FramesThatCrossACloseAndUnknownKindsAreIgnored) {
  RecordedEnd end;
  end.protocol.Open({.name = "n", .window = 4});

  end.protocol.Close(Status());

  EXPECT_EQ(end.Receive({kAccept, "Dhi", kFin, kClose, "C\x78\x01"}), "");
  EXPECT_THAT(end.sent, ElementsAre(kOpen, kClose));
  EXPECT_EQ(end.events, "");
}

TEST(StreamProtocolTest, ARefusalIsNeverOk) {
  RecordedEnd end;
  end.protocol.Open({.name = "n", .window = 4});

  end.Receive({kClose});

  EXPECT_THAT(end.events, StartsWith("UNAVAILABLE"));
}

TEST(StreamProtocolTest, EachViolationIsNamed) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{""}, "a frame of an unknown type"},
      {{"", kOpen}, "a frame after a violation"},
      {{"C\xFF"}, "a malformed frame"},
      {{std::string(limits::kStreamDataBytesMax + 2, 'D')}, "too large a frame"},
      {{"Dx"}, "data outside a stream"},
      {{kClose}, "a close outside a stream"},
      {{"C\x0A\x00"s}, "an invalid open"},
      {{kOpen, kOpen}, "an open during a stream"},
      {{kOpen, kAccept}, "an unexpected accept"},
      {{kOpen, "D"}, "an empty data frame"},
      {{kOpen, "D1234", "D5"}, "data beyond the window"},
      {{kOpen, kFin, "Dx"}, "data outside a stream"},
      {{kOpen, kFin, kFin}, "an unexpected fin"},
      {{kOpen, kCreditOfTwo}, "too much credit"},
      {{kOpen, kDrained}, "an unexpected drained"},
  };
  for (const auto& [frames, violation] : cases) {
    EXPECT_EQ(RecordedEnd().Receive(frames), "the peer has sent " + violation);
  }
}

TEST(StreamProtocolTest, RandomFramesAndCallsFailNoCheck) {
  const std::vector<std::string> frames = {kOpen,  kAccept, kCreditOfTwo, kFin, kDrained,
                                           kClose, "Dx",    "Dxy",        "C"};
  const auto random = SeededRandom(16);
  size_t read = 0;

  for (int run = 0; run < 20'000; ++run) {
    std::string script;
    for (int step = 0; step < 12; ++step) {
      const std::string& frame = frames[step == 0 ? 0 : random->Next() % frames.size()];
      script += static_cast<char>(frame.size()) + frame + static_cast<char>(random->Next() | 128);
    }
    read += FuzzStream(script);
  }

  EXPECT_GT(read, 100u) << "the scripts reach open streams";
}

}  // namespace
}  // namespace quern::remoting
