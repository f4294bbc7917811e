// The parts that several tests of transports use.

#ifndef QUERN_TESTS_REMOTING_TRANSPORT_TRANSPORT_FIXTURES_H_
#define QUERN_TESTS_REMOTING_TRANSPORT_TRANSPORT_FIXTURES_H_

#include <chrono>
#include <deque>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "asio/websocket/websocket_transport.h"
#include "quern/remoting/asio_io.h"
#include "quern/testing/sim_transport.h"
#include "quern/testing/transport_conformance.h"
#include "runtime/temp_folder.h"

namespace quern::remoting {

// One end of a connection, with all that has happened to it.
struct RecordedEnd final : StreamEvents {
  void OnBytes(std::string_view bytes) override { received.append(bytes); }
  void OnWritable() override {}
  void OnEnd(StreamEnd how) override { end = how; }

  void Dial(Transport& transport, const std::string& address) {
    transport.Connect(address, std::chrono::seconds(1), this, [this](auto dialled) {
      status = dialled.status();
      if (dialled.ok()) stream = *std::move(dialled);
    });
  }

  Status status = absl::UnknownError("the dial has not ended");
  std::unique_ptr<Stream> stream;
  std::string received;
  std::optional<StreamEnd> end;
};

inline Transport::AcceptCallback AcceptInto(std::deque<RecordedEnd>& ends) {
  return [&ends](std::unique_ptr<Stream> stream) {
    ends.emplace_back().stream = std::move(stream);
    return &ends.back();
  };
}

// Replaces a file by a new one, and returns its path.
inline std::string WriteFile(const TempFolder& folder, const std::string& name,
                             const std::string& text) {
  std::string path = folder.path() + "/" + name;
  std::ofstream(path + ".new") << text;
  std::filesystem::rename(path + ".new", path);
  return path;
}

// The key is that of the example in RFC 6455, 1.3.
inline std::string UpgradeText(const std::string& path, const std::string& headers = "") {
  return "GET " + path +
         " HTTP/1.1\r\nHost: web-1\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n"
         "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" +
         headers + "\r\n";
}

// Returns a client's frame with at most 125 bytes. `first` has the FIN bit and the opcode.
inline std::string ClientFrame(int first, const std::string& payload) {
  std::string frame{static_cast<char>(first), static_cast<char>(0x80 | payload.size()), 1, 1, 1, 1};
  for (const char byte : payload) frame.push_back(static_cast<char>(byte ^ 1));
  return frame;
}

// Runs the conformance suite between two I/O threads.
inline Status CheckSockets(const AsioIo::Options& options, testing::TransportUnderTest subject) {
  const auto first = AsioIo::Start(options).value();
  const auto second = AsioIo::Start(options).value();
  subject.listener = {&first->transport(), first.get()};
  subject.dialler = {&second->transport(), second.get()};
  return testing::CheckTransport(subject);
}

// WebSockets above the simulated network. Addresses without a scheme give plain streams, on which a
// test plays the other side.
class SimulatedWebSockets : public ::testing::Test {
 protected:
  Status Listen(const std::string& address, WebSocketOptions options = {}) {
    auto listener = Above(*server_, std::move(options)).Listen(address, AcceptInto(accepted_));
    if (listener.ok()) listeners_.push_back(std::move(*listener));
    return listener.status();
  }

  RecordedEnd& Dial(const std::string& address, WebSocketOptions options = {}) {
    dialled_.emplace_back().Dial(Above(*client_, std::move(options)), address);
    Settle();
    return dialled_.back();
  }

  RecordedEnd& Send(RecordedEnd& end, const std::string& bytes) {
    end.stream->Write(bytes);
    Settle();
    return end;
  }

  void Settle() { time_.RunFor(std::chrono::milliseconds(1)); }

  Transport& Above(Transport& below, WebSocketOptions options) {
    return *transports_.emplace_back(
        NewWebSocketTransport(below, *executor_, {.websocket = std::move(options)}));
  }

  const TempFolder folder_;
  testing::VirtualTime time_;
  testing::SimNetwork network_{time_, /*seed=*/1};
  const std::unique_ptr<Executor> executor_ = time_.NewExecutor();
  const std::unique_ptr<Transport> server_ = network_.NewTransport("server", *executor_);
  const std::unique_ptr<Transport> client_ = network_.NewTransport("client", *executor_);
  std::deque<std::unique_ptr<Transport>> transports_;
  std::deque<std::unique_ptr<Listener>> listeners_;
  std::deque<RecordedEnd> accepted_;
  std::deque<RecordedEnd> dialled_;
};

}  // namespace quern::remoting

#endif  // QUERN_TESTS_REMOTING_TRANSPORT_TRANSPORT_FIXTURES_H_
