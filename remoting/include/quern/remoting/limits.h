// The limits of remoting: every queue, table, retry and frame has one here. A test reaches each of
// them.
//
//   if (header.bytes > limits::kFrameBytesMax) return CloseReason::kFrameTooLarge;
//
// Constants only.

#ifndef QUERN_REMOTING_LIMITS_H_
#define QUERN_REMOTING_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::remoting::limits {

// Handshake. Until it completes, nothing beyond these limits is held for an unknown peer.
inline constexpr uint32_t kHelloBytesMax = 4096;      // whole frame
inline constexpr size_t kPendingHandshakesMax = 256;  // accepted connections without a Hello
inline constexpr size_t kHelloNameBytesMax = 255;     // cluster, datacenter, node id, address
inline constexpr size_t kConnectionsMax = 4096;       // of one Network, both directions
inline constexpr size_t kLinksMax = 2048;             // the part of them that streams may take
inline constexpr size_t kPeersMax = 65536;            // addresses that messages were sent to
inline constexpr size_t kClosedProcessesMax = 4096;   // see ClosePeer; the oldest is dropped
inline constexpr size_t kCloseDetailBytesMax = 256;

// TLS. A stranger costs no more than its ClientHello until that is complete.
inline constexpr size_t kClientHelloBytesMax = 4096;
inline constexpr size_t kStrangersMax = 4096;  // accepted connections without a whole ClientHello
inline constexpr size_t kRoleBytesMax = 64;    // the role of a key or certificate

// Frames.
inline constexpr uint32_t kMessageBytesMax = 4u << 20;  // a body that is not cut into chunks
inline constexpr uint32_t kFrameBytesMax = kMessageBytesMax + (64u << 10);  // and its envelope
inline constexpr size_t kBatchBytesSoft = 64u << 10;  // a batch above this starts a new frame
inline constexpr Duration kFrameRatePatience = std::chrono::seconds(2);
inline constexpr size_t kFrameRateBytesMin = 1024;  // bytes per second, after kFrameRatePatience

// Compression.
inline constexpr size_t kCompressorsMax = 16;  // of a node, the built-in ones included
inline constexpr size_t kCompressorNameBytesMax = 32;

// Large bodies.
inline constexpr size_t kLargeBytesMax = 64u << 20;  // the highest WireOptions::message_bytes_max
inline constexpr size_t kChunkBytes = 64u << 10;
inline constexpr size_t kTransfersInterleaved = 8;  // per connection; further bodies wait
inline constexpr size_t kTransferBytesMax = 2 * kLargeBytesMax;  // begun, and its message not sent
// After this time without a large lane, chunks travel on the lane of their message.
inline constexpr Duration kLargeLanePatience = std::chrono::seconds(2);
inline constexpr Duration kLargeLaneIdle = std::chrono::seconds(60);  // then it is closed

// Lanes and credits.
inline constexpr int kUserLanesMax = 16;
inline constexpr uint32_t kMessageOverheadBytes = 256;  // what a message costs besides its bytes
inline constexpr size_t kWindowBytesMin = 256u << 10;   // of a connection, even on a full node
// Handled messages are reported after this time, or at once when there are so many.
inline constexpr Duration kReportPeriod = std::chrono::milliseconds(10);
inline constexpr uint32_t kReportMessagesMax = 4096;
inline constexpr uint32_t kReportBytesMax = 1u << 20;

// Batching. Traffic is dense if so many messages of workers come, at least one per kDenseGap.
inline constexpr uint64_t kDenseMessages = 16;
inline constexpr Duration kDenseGap = std::chrono::microseconds(12);
// Each peer costs a write, so the delay grows with their number.
inline constexpr Duration kBatchDelayPerPeer = std::chrono::microseconds(200);
inline constexpr Duration kBatchDelayMax = std::chrono::milliseconds(1);

// Envelope.
inline constexpr size_t kTypeNameBytesMax = 255;
inline constexpr uint32_t kTypesMax = 4096;  // declared per connection and direction
inline constexpr size_t kLayoutBytesMax = 16 * 1024 * 1024;  // of all those types together
inline constexpr size_t kActorPathBytesMax = 512;  // also applies to each asker in a call chain
inline constexpr size_t kCallChainMax = 64;
inline constexpr size_t kStatusMessageBytesMax = 4096;            // longer ones are cut
inline constexpr Duration kDeadlineMax = std::chrono::hours(24);  // longer ones are clamped

// Queues and tables.
inline constexpr size_t kQueuedMessagesMax = 1u << 17;       // unwritten system messages per peer
inline constexpr size_t kQueuedBytesMax = 64u << 20;         // and their bytes
inline constexpr size_t kRequestsOutstandingMax = 1u << 20;  // per set of lanes, over all peers
inline constexpr size_t kUnsentBytesHigh = 1u << 20;         // then a stream gets no more messages
inline constexpr uint32_t kRequestsInFlightMax = 65536;      // per connection and direction

// After this time OnHigherViewVersion is repeated for a version that the node still lacks.
inline constexpr Duration kViewVersionRepeat = std::chrono::seconds(1);

// Names of hosts.
inline constexpr size_t kNameLookupsMax = 32;  // at a time; further names wait
inline constexpr Duration kListenLookupMax = std::chrono::seconds(10);  // for a name to listen on

// Timers and dialling.
inline constexpr Duration kTickPeriod = std::chrono::milliseconds(500);  // timeouts, pings
inline constexpr Duration kRedialMin = std::chrono::milliseconds(20);
inline constexpr Duration kRedialMax = std::chrono::seconds(1);
inline constexpr Duration kCloseLinger = std::chrono::seconds(1);  // time to send the last bytes
inline constexpr int kListenBacklog = 1024;
inline constexpr size_t kReadBytes = 256u << 10;  // at most, per read

}  // namespace quern::remoting::limits

#endif  // QUERN_REMOTING_LIMITS_H_
