// How a node sends messages to other nodes: compression, connections, sizes and flow control
// (docs/use/wire.md). The nodes of a cluster may have different options.
//
//   quern::remoting::WireOptions wire{.compression = "zstd", .message_bytes_max = 32 << 20};
//   quern::Status valid = wire.Validate();
//
// Plain values.

#ifndef QUERN_REMOTING_WIRE_OPTIONS_H_
#define QUERN_REMOTING_WIRE_OPTIONS_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "quern/remoting/socket_options.h"
#include "quern/remoting/websocket_options.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

class Compressor;

struct WireOptions {
  // The algorithm with which this node compresses: "zstd", "brotli", "gzip", "snappy", "none", or the
  // name of one of `compressors`. "auto" is zstd between datacenters without encryption, and otherwise none.
  // A named algorithm also compresses inside encryption, where the size of a frame can betray a secret.
  // A peer that lacks the algorithm gets the first one that both have, or none.
  std::string compression = "auto";
  size_t compress_above_bytes = 1024;  // smaller frames are sent as they are
  std::vector<std::shared_ptr<const Compressor>> compressors{};  // besides the built-in ones

  // Connections per peer for ordinary messages, 1 to 16. All messages to one actor use the same.
  int user_lanes = 1;

  // From about 16,000 messages a second on a worker's connections, those of a worker that has more
  // to do wait up to 0.2 ms per peer, 1 ms at most, so that one write carries many.
  bool batching = true;

  // The largest encoded message or reply that this node sends, at most 64 MiB.
  size_t message_bytes_max = 4 << 20;
  // A larger message travels in chunks, on a connection of its own. 64 KiB to 4 MiB.
  size_t large_above_bytes = 256 << 10;

  // The messages of this node that one actor or grain elsewhere may have left to handle. Beyond
  // that, Tell() returns kFull. Each message counts 256 bytes besides its own.
  size_t receiver_messages_max = 131072;
  size_t receiver_bytes_max = 64 << 20;
  // The unhandled messages that this node holds: from one connection, and from all of them. The
  // same budgets apply to its own messages that are not handled yet.
  size_t connection_bytes_max = 256 << 20;
  size_t node_bytes_max = 1 << 30;

  // The threads of a node or client that serve its connections where no worker does, 1 to 64.
  int io_threads = 1;
  // Nodes and clients pass the remaining options to their AsioIo; a Network ignores them.
  SocketOptions sockets{};
  WebSocketOptions websocket{};

  // INVALID_ARGUMENT names an option and the values that it may have.
  Status Validate() const;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_WIRE_OPTIONS_H_
