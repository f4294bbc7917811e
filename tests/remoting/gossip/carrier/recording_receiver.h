// A Receiver for tests. It records what arrives, and answers a call with "re:" and the request. The
// requests "fail", "drop" and "hold" get an error, no answer, and an answer later.

#ifndef QUERN_TESTS_GOSSIP_CARRIER_RECORDING_RECEIVER_H_
#define QUERN_TESTS_GOSSIP_CARRIER_RECORDING_RECEIVER_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "carrier/carrier.h"

namespace quern::gossip {

struct RecordingReceiver : Receiver {
  void OnPacket(const Packet& packet) override {
    packets.emplace_back(packet.bytes);
    last_sender = packet.from;
    if (on_event) on_event();
  }
  void OnCall(const Packet& packet, Respond respond) override {
    last_sender = packet.from;
    if (packet.bytes == "hold") return held.push_back(std::move(respond));
    if (packet.bytes == "fail") return respond(absl::NotFoundError("no such thing"));
    if (packet.bytes != "drop") respond("re:" + std::string(packet.bytes));
  }
  void OnPeerReset(const Peer& peer) override {
    resets.push_back(peer);
    if (on_event) on_event();
  }

  std::vector<std::string> packets;
  std::vector<Respond> held;
  std::vector<Peer> resets;
  Peer last_sender;
  std::function<void()> on_event;
};

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_CARRIER_RECORDING_RECEIVER_H_
