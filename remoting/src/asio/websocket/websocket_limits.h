// The limits of WebSocket connections. A test reaches each of them.

#ifndef QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LIMITS_H_
#define QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LIMITS_H_

#include <chrono>
#include <cstddef>

namespace quern::remoting::limits {

inline constexpr size_t kHttpHeaderBytesMax = 8u << 10;  // of a request or a response
inline constexpr size_t kUpgradeBytesMax = 64u << 10;    // received before the upgrade, with TLS
inline constexpr size_t kUpgradesMax = 1024;  // accepted connections before it, per listener
inline constexpr std::chrono::seconds kUpgradeTimeout{3};
inline constexpr size_t kUnreadPongBytesMax = 64u << 10;  // for a peer that pings and does not read
inline constexpr size_t kTokenBytesMax = 4096;

}  // namespace quern::remoting::limits

#endif  // QUERN_REMOTING_SRC_ASIO_WEBSOCKET_WEBSOCKET_LIMITS_H_
