// The limits of sealed datagrams. Constants only.

#ifndef QUERN_GOSSIP_SRC_SEAL_SEAL_LIMITS_H_
#define QUERN_GOSSIP_SRC_SEAL_SEAL_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::gossip::limits {

// A datagram is dropped if so many later ones of its sender, to any member, have overtaken it.
inline constexpr uint32_t kReplayWindow = 2048;
inline constexpr size_t kSealSessionsMax = 8192;  // of other members; the least recent one goes
// Then the sender changes its key. This keeps datagrams of 1400 bytes within the limit for AES-GCM of
// RFC 8446, section 5.5.
inline constexpr uint32_t kSessionDatagramsMax = 1u << 28;
inline constexpr Duration kKeyFileCheckPeriod = std::chrono::seconds(1);
inline constexpr size_t kPassphrasesMax = 4;
inline constexpr size_t kPassphraseBytesMin = 8;

}  // namespace quern::gossip::limits

#endif  // QUERN_GOSSIP_SRC_SEAL_SEAL_LIMITS_H_
