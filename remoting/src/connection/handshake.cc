#include "connection/handshake.h"

#include <algorithm>
#include <array>

#include "connection/wire_convert.h"
#include "quern/remoting/limits.h"

namespace quern::remoting {
namespace {

std::string ToBytes(const ProcessId& id) { return std::string(id.begin(), id.end()); }

bool FromBytes(std::string_view bytes, ProcessId* id) {
  if (bytes.size() != id->size()) return false;
  std::ranges::copy(bytes, id->begin());
  return true;
}

bool IsNameOrEmpty(std::string_view name) {
  return name.empty() || IsName(name, limits::kHelloNameBytesMax);
}

}  // namespace

std::string NewNonce(Random& random) {
  const std::array<uint64_t, 2> bits = {random.Next(), random.Next()};
  return std::string(reinterpret_cast<const char*>(bits.data()), sizeof bits);
}

wire::v1::Hello MakeHello(const NodeIdentity& self, const OwnHello& own) {
  wire::v1::Hello hello;
  hello.set_magic(kMagic);
  hello.set_version_min(kProtocolMin);
  hello.set_version_max(kProtocolMax);
  hello.set_cluster_id(self.cluster_id);
  hello.set_datacenter(self.datacenter);
  hello.set_node_id(self.node_id);
  hello.set_process_id(ToBytes(self.process_id));
  hello.set_incarnation(self.incarnation);
  hello.set_role(self.role == NodeRole::kClient ? wire::v1::ROLE_CLIENT : wire::v1::ROLE_NODE);
  hello.set_features(kFeatures);
  hello.add_compressions(wire::v1::COMPRESSION_NONE);
  hello.mutable_limits()->set_frame_bytes_max(limits::kFrameBytesMax);
  hello.mutable_limits()->set_requests_in_flight_max(limits::kRequestsInFlightMax);
  hello.mutable_limits()->set_window_bytes(own.credits.window_bytes);
  hello.mutable_limits()->set_report_messages(own.credits.report_messages);
  hello.mutable_limits()->set_report_bytes(own.credits.report_bytes);
  for (const std::string& name : own.compressors) hello.add_compressors(name);
  hello.set_lane(own.lane);
  hello.set_lane_generation(own.generation);
  hello.set_nonce(own.nonce);
  hello.set_advertised_address(self.advertised_address);
  if (!IsZero(own.expected)) hello.set_expected_process_id(ToBytes(own.expected));
  return hello;
}

CloseReason ReadHello(std::string_view body, PeerHello* out) {
  wire::v1::Hello hello;
  const bool parsed = hello.ParseFromArray(body.data(), static_cast<int>(body.size()));
  if (hello.magic() != kMagic) return CloseReason::kBadMagic;
  if (!parsed) return CloseReason::kMalformedFrame;
  out->version_min = hello.version_min();
  out->version_max = hello.version_max();
  // In another protocol version the other fields may have another meaning, so do not check them.
  if (out->version_min > kProtocolMax || out->version_max < kProtocolMin) return CloseReason::kNone;

  if (!FromBytes(hello.process_id(), &out->identity.process_id) ||
      IsZero(out->identity.process_id) ||
      (!hello.expected_process_id().empty() &&
       !FromBytes(hello.expected_process_id(), &out->expected)) ||
      !IsNameOrEmpty(hello.cluster_id()) || !IsNameOrEmpty(hello.datacenter()) ||
      !IsNameOrEmpty(hello.node_id()) || !IsNameOrEmpty(hello.advertised_address()) ||
      !IsLane(hello.lane())) {
    return CloseReason::kMalformedFrame;
  }
  out->identity.cluster_id = hello.cluster_id();
  out->identity.datacenter = hello.datacenter();
  out->identity.node_id = hello.node_id();
  out->identity.incarnation = hello.incarnation();
  out->identity.role = hello.role() == wire::v1::ROLE_CLIENT ? NodeRole::kClient : NodeRole::kNode;
  out->identity.advertised_address = hello.advertised_address();
  out->frame_bytes_max = hello.limits().frame_bytes_max();
  out->features = hello.features();
  out->credits = {.window_bytes = hello.limits().window_bytes(),
                  .report_messages = hello.limits().report_messages(),
                  .report_bytes = hello.limits().report_bytes()};
  for (const std::string& name : hello.compressors()) {
    if (out->compressors.size() < limits::kCompressorsMax) out->compressors.push_back(name);
  }
  out->lane = hello.lane();
  out->generation = hello.lane_generation();
  return CloseReason::kNone;
}

CloseReason CheckHello(const PeerHello& peer, const NodeIdentity& self, const ProcessId& expected) {
  if (peer.version_min > kProtocolMax || peer.version_max < kProtocolMin) {
    return CloseReason::kVersion;
  }
  if (peer.identity.cluster_id != self.cluster_id) return CloseReason::kClusterId;
  if (peer.lane == kProbeLane) return CloseReason::kNone;
  if (peer.identity.process_id == self.process_id) return CloseReason::kSelfConnection;
  const bool asked_for_another = !IsZero(peer.expected) && peer.expected != self.process_id;
  const bool another_answers = !IsZero(expected) && peer.identity.process_id != expected;
  return asked_for_another || another_answers ? CloseReason::kWrongProcess : CloseReason::kNone;
}

}  // namespace quern::remoting
