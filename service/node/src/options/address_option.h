// Completes the addresses that people type.
//
//   CompleteAddress("listen (QUERN_LISTEN)", "7000")                  -> "127.0.0.1:7000"
//   CompleteAddress("listen (QUERN_LISTEN)", " tcp://10.0.0.5 ")      -> "10.0.0.5:0"
//   CompleteAddress("listen (QUERN_LISTEN)", "::1")                   -> "[::1]:0"
//
// Pure functions.

#ifndef QUERN_NODE_SRC_OPTIONS_ADDRESS_OPTION_H_
#define QUERN_NODE_SRC_OPTIONS_ADDRESS_OPTION_H_

#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern::internal {

// Returns HOST:PORT or unix:/PATH. If the host is missing, it is 127.0.0.1; a missing port is 0.
// A ws:// or wss:// URL stays one, and its missing port is 80 or 443.
//   INVALID_ARGUMENT  `text` is no address. The message names `option` and says what to write.
StatusOr<std::string> CompleteAddress(const std::string& option, std::string_view text);

// As CompleteAddress(), for the address that other nodes dial. A port alone and 0.0.0.0 are refused.
// An empty text stays empty.
StatusOr<std::string> CompleteAdvertised(const std::string& option, std::string_view text);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_OPTIONS_ADDRESS_OPTION_H_
