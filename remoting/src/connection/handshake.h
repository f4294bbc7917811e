// The handshake: each side sends one Hello before anything else is read or allocated. Pure
// functions.
//
//   dialler                             acceptor
//   Hello(lane, generation, expected) ->
//                                    <- Hello(generation), then Close(reason) if it refuses
//
// A bad magic number, a malformed Hello or one that is too large is refused without an answer. If
// the version or cluster id does not match, the acceptor still answers, so that the dialler can
// report the reason.

#ifndef QUERN_REMOTING_SRC_CONNECTION_HANDSHAKE_H_
#define QUERN_REMOTING_SRC_CONNECTION_HANDSHAKE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "frame/frame.h"
#include "quern/remoting/network.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {

inline constexpr uint32_t kMagic = 0x4E525551;  // "QURN" in the order of the bytes on the wire
inline constexpr uint32_t kProtocolMin = 0;
inline constexpr uint32_t kProtocolMax = 0;

// The bits of Hello.features. A feature is used only if both sides set its bit.
inline constexpr uint64_t kFeatureCredits = 1;
inline constexpr uint64_t kFeatureChunks = 2;  // and the large lane
inline constexpr uint64_t kFeatureLanes = 4;   // user lanes beyond the first
inline constexpr uint64_t kFeatures = kFeatureCredits | kFeatureChunks | kFeatureLanes;

// The fields of wire.proto's Limits that concern credits.
struct CreditTerms {
  uint64_t window_bytes = 0;
  uint32_t report_messages = 0;
  uint32_t report_bytes = 0;
};

// The contents of a peer's Hello.
struct PeerHello {
  NodeIdentity identity;
  uint32_t version_min = 0;
  uint32_t version_max = 0;
  uint32_t frame_bytes_max = 0;
  uint32_t lane = 0;
  uint64_t generation = 0;
  ProcessId expected{};  // the process that the peer expects; zero accepts any
  uint64_t features = 0;
  CreditTerms credits;
  std::vector<std::string> compressors;
};

// The contents of our own Hello, except for the identity. NetworkContext::NewHello() fills it.
struct OwnHello {
  uint16_t lane = kUserLane;
  uint64_t generation = 0;
  ProcessId expected{};  // the process to reach; zero accepts any
  std::string nonce{};
  CreditTerms credits{};
  std::vector<std::string> compressors{};
};

inline bool IsZero(const ProcessId& id) { return id == ProcessId{}; }

// Returns 16 random bytes for OwnHello::nonce.
std::string NewNonce(Random& random);

wire::v1::Hello MakeHello(const NodeIdentity& self, const OwnHello& own);

// Parses and checks the body of a Hello. Returns kBadMagic or kMalformedFrame if it is invalid.
CloseReason ReadHello(std::string_view body, PeerHello* out);

// Checks whether `peer` may talk to `self`. `expected` is the process that we dialled; zero accepts
// any. A probe accepts every process of the cluster.
//   kVersion         The protocol versions do not overlap.
//   kClusterId       The peer belongs to another cluster.
//   kSelfConnection  The peer is this process.
//   kWrongProcess    Another process than expected answers.
CloseReason CheckHello(const PeerHello& peer, const NodeIdentity& self, const ProcessId& expected);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_HANDSHAKE_H_
