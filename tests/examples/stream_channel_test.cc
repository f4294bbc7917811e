// The example in the banner of quern/channel/stream_channel.h.

#include "quern/channel/stream_channel.h"

#include <array>
#include <thread>

#include <gtest/gtest.h>

#include "quern/channel/hub.h"
#include "quern/gossip/gossip.h"

namespace {

quern::Status Upload(const quern::StreamSender& files, std::string_view data) {
  auto writer = files.Begin({.label = "flights.csv", .size = data.size()});
  if (!writer.ok()) return writer.status();
  if (quern::Status written = writer->Write(data); !written.ok()) return written;
  return writer->Finish();
}

TEST(StreamChannelExampleTest, UploadsToAReceiverInTheSameProcess) {
  const auto gossip = quern::gossip::Gossip::Start().value();
  quern::Channels channels;
  channels.Attach(*gossip).IgnoreError();
  const auto archive = quern::StreamReceiver::Open(channels, *gossip, "files").value();
  const auto files = quern::StreamSender::Open(channels, *gossip, "files").value();
  const std::jthread uploader([&] { EXPECT_TRUE(Upload(files, "ORD,SFO").ok()); });

  quern::StreamReader reader = archive.Receive().value();
  std::string text;
  std::array<char, 64> buffer{};
  while (const size_t bytes = reader.ReadSome(buffer).value()) text.append(buffer.data(), bytes);

  EXPECT_EQ(text, "ORD,SFO");
}

}  // namespace
