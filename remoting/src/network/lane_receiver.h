// The receiving half of a connection of a user lane: joins messages to their large bodies, charges
// their credits, and passes them to the handler. At most limits::kRequestsInFlightMax asks await a
// reply; further ones are refused.
//
// Hold the lock of its LaneSet, which is given up while the handler runs. A peer that breaks a rule makes it close the connection.

#ifndef QUERN_REMOTING_SRC_NETWORK_LANE_RECEIVER_H_
#define QUERN_REMOTING_SRC_NETWORK_LANE_RECEIVER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "chunk/chunk_assembler.h"
#include "network/network_context.h"
#include "quern/runtime/internal/flat_table.h"

namespace quern::remoting {

// Returns the error for a request above limits::kRequestsInFlightMax.
Status TooManyRequests();

class LaneReceiver {
 public:
  // `connection` is open, and its Hello has announced `window_bytes`.
  LaneReceiver(NetworkContext& env, Connection& connection, uint64_t window_bytes);

  void OnUser(const Arrival& arrival, UserMessage& message, const Status& refusal);
  bool takes_groups() const { return env_.lane_handler != nullptr; }
  void OnTells(const Arrival& arrival, UserMessage& message, std::span<GroupedTell> tells);
  void OnAhead(std::span<const UserMessage* const> messages);
  void OnReply(const Arrival& arrival, UserReply& reply);
  void OnCancel(uint64_t request_id);
  // Handles a chunk of the kind kData, from any connection of the peer, or kDiscard.
  void OnChunk(const Chunk& chunk);

  // Records that an ask has been answered.
  void OnAnswered(uint64_t request_id);

  // Sends Credits if there is news. `credits` is memory to work in. Returns true if another report
  // will be needed.
  bool Report(Credits* credits);

 private:
  bool TakeBody(uint64_t transfer, std::string* body);
  void Deliver(UserMessage& message, Credit&& credit, Replier&& replier);
  void Refuse(const Status& why, Replier replier);

  NetworkContext& env_;
  Connection& connection_;
  const bool has_credits_;
  const uint64_t foreign_mark_;  // foreign_epoch.h
  ReceiveWindow window_;
  ChunkAssembler bodies_;
  uint32_t asks_open_ = 0;
  uint64_t delivering_ = 0;  // the ask that the handler has now, until it is answered
  quern::internal::FlatTable<std::weak_ptr<RemoteAsker>> askers_{this};  // by request id
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LANE_RECEIVER_H_
