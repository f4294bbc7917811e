// The sending half of a connection of a user lane: writes messages and replies, and keeps account of
// them until the peer reports them.
//
// A large body travels ahead of its message, in chunks. The message is held here until the peer has
// the body, and so are the later messages of the same sender to the same receiver. Order therefore
// depends on this connection alone, and all other messages pass.
//
// Hold the lock of its LaneSet.

#ifndef QUERN_REMOTING_SRC_NETWORK_LANE_SENDER_H_
#define QUERN_REMOTING_SRC_NETWORK_LANE_SENDER_H_

#include <cstdint>
#include <map>
#include <string>

#include <absl/container/flat_hash_map.h>

#include "chunk/chunk_cutter.h"
#include "flow/send_window.h"
#include "network/network_context.h"

namespace quern::remoting {

class LaneSender {
 public:
  // The place of a message in its queue. A reply has none.
  struct Origin {
    MessageSource* source = nullptr;
    uint64_t number = 0;
  };

  // `connection` is open.
  LaneSender(NetworkContext& env, Connection& connection);

  // Adds a message or reply to the connection, holds it, or drops it. May move `large_body`. Returns true if
  // it was added.
  bool Send(const QueuedMessage& message, Origin origin, std::string* large_body, Time now);
  // Adds a tell of the type that was added last, at the same `now`. Returns false, and does nothing, if that
  // needs Send().
  bool SendRepeat(const QueuedMessage& tell, MessageSource& source);

  // Sends what has waited for this body. Returns false if the transfer is unknown.
  bool OnArrived(uint64_t transfer);

  // Sends the held messages at once with their bodies, as far as they fit into frames.
  void SendHeld();

  // Ends all messages, because the connection has ended.
  void End(const std::string& why);

  // Returns true if the peer has received all messages.
  bool idle() const { return held_.empty() && window_.all_received(); }
  // Counts the program's tells that the peer has not confirmed.
  uint64_t CountTells();

  SendWindow& window() { return window_; }
  ChunkCutter& chunks() { return chunks_; }

 private:
  // A message that owns its text.
  struct Held {
    QueuedMessage View() const;

    QueuedMessage message;
    Origin origin;
    std::string type_name;
    std::string fields;
    std::string body;  // unless it has a transfer
  };

  void Hold(const QueuedMessage& message, Origin origin, std::string* large_body);
  void Resume(Held held, Time now);
  bool Write(const QueuedMessage& message, Origin origin, Time now);
  bool WriteReply(const QueuedMessage& reply, Time now);
  void WriteError(uint64_t request_id, const UserReply& error);
  void DropFenced(const QueuedMessage& message, Origin origin);
  bool IsWanted(const QueuedMessage& message, Time now) const;
  void Drop(const QueuedMessage& message, Origin origin, const Status& why);

  NetworkContext& env_;
  Connection& connection_;
  const bool has_chunks_;
  SendWindow window_;
  ChunkCutter chunks_;
  std::map<uint64_t, Fifo<Held>> held_;              // by pair; the first one has a transfer
  absl::flat_hash_map<uint64_t, uint64_t> pair_of_;  // by transfer
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LANE_SENDER_H_
