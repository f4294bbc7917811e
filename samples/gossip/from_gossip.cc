// The basic usage of paularlott/gossip: a fixed id, encryption, compression, a handler, a broadcast.

#include <quern/gossip/gossip.h>

#include <future>
#include <iostream>

using quern::gossip::Gossip;

int main() {
  quern::gossip::GossipOptions options;
  options.transport.listen = "127.0.0.1:0";                // UDP and TCP
  options.transport.passphrases = {"your secret phrase"};  // optional: enables encryption
  options.transport.wire.compression = "zstd";             // optional
  std::promise<std::string> received;
  auto existing = Gossip::Start(options).value();
  existing->On<std::string>([&](const std::string& text, const quern::gossip::Member& from) {
    received.set_value("Received message from " + from.id.ToString() + ": " + text);
  });

  options.id = quern::gossip::MemberId::Parse("01960f9b-72ca-7a51-9efa-47c12f42a138").value();
  auto cluster = Gossip::Start(options).value();
  if (auto joined = cluster->Join({existing->address()}); !joined.ok()) {
    std::cerr << "Warning: " << joined.status() << "\n";  // it keeps trying
  }
  if (!cluster->Broadcast("Hello cluster!").ok()) return 1;

  std::cout << received.get_future().get() << "\n";
}
