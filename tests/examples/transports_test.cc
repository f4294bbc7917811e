// The examples in the headers of transports. tests/remoting/transport builds this file.

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "quern/remoting/asio_io.h"
#include "quern/remoting/memory_network.h"
#include "quern/remoting/websocket_mount.h"
#include "quern/remoting/wire_options.h"
#include "quern/testing/transport_conformance.h"

namespace transport_examples {

// ---- memory_network.h and testing/transport_conformance.h

TEST(TransportConformanceTest, MemoryConforms) {
  const auto first_executor = quern::remoting::AsioIo::Start({}).value();
  const auto second_executor = quern::remoting::AsioIo::Start({}).value();
  quern::remoting::MemoryNetwork memory;
  std::unique_ptr<quern::remoting::Transport> first = memory.NewTransport(*first_executor);
  std::unique_ptr<quern::remoting::Transport> second = memory.NewTransport(*second_executor);

  quern::Status conforms = quern::testing::CheckTransport({
      .listener = {first.get(), first_executor.get()},
      .dialler = {second.get(), second_executor.get()},
      .listen_address = "web-1:0",
  });
  EXPECT_TRUE(conforms.ok()) << conforms;

  first_executor->Stop();
  second_executor->Stop();
}

// ---- websocket_mount.h

quern::Status Mount(int descriptor, const std::string& received) {
  auto mount = std::make_shared<quern::remoting::WebSocketMount>();
  quern::remoting::WireOptions wire{.websocket = {.mount = mount}};
  // In the server, for a request to /quern:
  quern::Status taken = mount->Upgrade(descriptor, received);
  return taken;
}

}  // namespace transport_examples
