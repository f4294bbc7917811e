// Takes the user lanes of a Network off its executor: workers write and read their sockets, and
// threads of the Network step in where no worker does (docs/internals/wire.md). Nodes and clients use
// it. The callbacks of network.h stay on the executor.

#ifndef QUERN_REMOTING_INTERNAL_WORKER_LANES_H_
#define QUERN_REMOTING_INTERNAL_WORKER_LANES_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

#include "quern/remoting/network.h"

namespace quern::remoting {

// One of several consecutive tells that differ only in their bodies.
struct GroupedTell {
  std::string_view body;
  Credit credit;
};

// So many messages are decoded before the first of them is delivered.
inline constexpr size_t kReadAheadMax = 16;

// Receives the user messages in place of the NetworkHandler.
class LaneHandler {
 public:
  // Acts as NetworkHandler::OnBorrowedMessage(), on any thread. The calls for one `reader` follow each
  // other, and all messages of a lane have the same reader. It must not suspend.
  virtual void OnLaneMessage(size_t reader, const NodeIdentity& from, UserMessage& message,
                             Credit credit, Replier replier) = 0;

  // Acts as one such call per tell. `message` has their other fields, and neither headers nor a call chain.
  virtual void OnLaneTells(size_t reader, const NodeIdentity& from, UserMessage& message,
                           std::span<GroupedTell> tells) = 0;

  // Shows the messages of the next calls of OnLaneMessage(), so that the memory of their receivers can be loaded.
  virtual void OnLaneAhead(size_t /*reader*/, std::span<const UserMessage* const> /*messages*/) {}

  // Called on each of the Network's threads, which keeps the result until it ends.
  virtual std::shared_ptr<void> OnLaneThread() { return nullptr; }

 protected:
  ~LaneHandler() = default;
};

// Returns the number of readers that suits a system with so many workers: a power of two.
size_t LaneReadersFor(int workers);

// Starts WireOptions::io_threads threads. Call it in the closure that calls Network::Start(), which
// has made `network`. Network::Stop() waits for the calls of `handler`.
//   RESOURCE_EXHAUSTED  No thread or no file descriptor is available.
Status RunLanesOnWorkers(Network& network, size_t readers, LaneHandler* handler);

// Acts as Network::AskBorrowed(), but a successful reply may reach `done` on the thread that reads it.
void AskDirectly(Network& network, const PeerAddress& peer, UserMessage& message,
                 Network::OnReply done);

// Has `work` run on one of the Network's threads, because it calls a codec. Returns false, and leaves
// it to the caller, if there is none or the Network has stopped. Stop() waits for it. Thread-safe.
bool RunBesideExecutor(Network& network, std::function<void()> work);

// Returns the user lane, from 0, on which messages for `grain` travel to a node.
size_t LaneOfGrain(Network& network, const GrainId& grain);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_WORKER_LANES_H_
