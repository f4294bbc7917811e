// Passes outgoing messages from any thread to a Network's executor. The sender's thread encodes its
// message and takes a credit for it. One wake-up of the executor covers everything queued since the
// last one.
//
//   any thread:  outbox->PushUser(peer, message, nullptr);   // kAccepted, kFull, kDown, kClosed
//   executor:    outbox->Take(&taken);
//                for (Entry* entry : taken.peers) outbox->TakeUser(entry, lane, &messages, &asks);
//                outbox->Release(entry, lane, handled, window);
//
// The outbox of a lent LaneSet has a LaneLoop in the place of the executor.
//
// Push*, Reply, Cancel and ReportCredits are thread-safe; all other methods are for the executor.
// Shared, because a Replier may outlive its Network; after Close() it has no effect.

#ifndef QUERN_REMOTING_SRC_NETWORK_OUTBOX_H_
#define QUERN_REMOTING_SRC_NETWORK_OUTBOX_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "base/short_lock.h"
#include "connection/tell_run.h"
#include "flow/admission.h"
#include "lanes/lane_loop.h"
#include "network/message_queue.h"
#include "quern/remoting/network.h"

namespace quern::remoting {

struct OutboundAsk {
  Network::OnReply done{};
  Time deadline = kNever;
  uint64_t number = 0;  // UserMessage::number
  bool direct = false;  // AskDirectly()
};

struct OutboundSystem {
  SystemBody body{};
  Time deadline = kNever;
  std::function<void(StatusOr<SystemBody>)> done{};  // empty: one way
  uint64_t request_id = 0;

  size_t bytes() const { return sizeof(*this) + body.bytes.size(); }
};

// A reply, sent on the channel that carried the request.
struct OutboundSystemReply {
  uint64_t channel = 0;
  uint64_t request_id = 0;
  StatusOr<SystemBody> reply;
};

class PeerQueue;

struct PeerAddressHash {
  size_t operator()(const PeerAddress& peer) const;
};

// The result points into `fields`, which are those of the message.
PreparedFields Prepare(const UserMessage& message, const EnvelopeFields& fields);
// Returns the lane for the hash of a receiver, counted from 0.
inline size_t LaneOf(uint64_t receiver, size_t lanes) { return ((receiver >> 32) * lanes) >> 32; }

class Outbox : public std::enable_shared_from_this<Outbox> {
 public:
  enum class Push { kAccepted, kFull, kDown, kClosed };

  // The messages queued for one peer since they were last taken. Pointers to it stay valid until
  // Remove(). Only the Outbox uses the members below `queue`.
  struct Entry {
    struct Lane {
      Admission admission;
      MessageQueue messages;
      std::vector<OutboundAsk> asks{};  // of the messages that are asks, in their order
    };

    const PeerAddress address;
    const size_t user_lanes;
    PeerQueue* queue = nullptr;  // executor only
    const uint64_t salt;         // makes its flows differ from those of other entries
    std::vector<Lane> lanes{};
    std::vector<OutboundSystem> system{};
    size_t system_messages = 0;  // accepted and not written yet
    size_t system_bytes = 0;
    bool dirty = false;          // listed in Taken::peers
    bool down = false;           // the last dial failed and the pause after it is not over
    bool closed = false;         // closed by ClosePeer
    bool refuses_tells = false;  // see PeerQueue::SetMissing()
    bool is_missed = false;      // listed for TakeMissed()
    std::string dial_error{};
  };

  struct Taken {
    explicit Taken(BufferPool& buffers) : replies(buffers) {}

    std::vector<Entry*> peers;  // that have new messages
    MessageQueue replies;
    std::vector<OutboundSystemReply> system_replies;
    std::vector<uint64_t> cancelled;  // numbers of asks, which may have ended
    std::vector<uint64_t> reporting;  // channels whose credits are due
    uint64_t of_workers = 0;          // the number of messages and replies that could be batched
    size_t messages = 0;              // user messages and replies
    size_t bytes = 0;                 // their bodies and fields
  };

  // `drain` runs on `executor` after a push, once for everything queued since the last Take().
  Outbox(Executor& executor, std::function<void()> drain, WireOptions options = {})
      : options_(std::move(options)), executor_(executor), drain_(std::move(drain)) {}

  // Returns an outbox that `loop` drains, and that shares the budget of the node with this one. Call it
  // before the first message.
  std::shared_ptr<Outbox> NewSibling(std::shared_ptr<LaneLoop> loop);

  // A client cannot be dialled, and keeps only the first lane open.
  size_t LanesTo(const PeerAddress& peer) const {
    return peer.address.empty() ? 1 : static_cast<size_t>(options_.user_lanes);
  }

  const WireOptions& options() const { return options_; }
  const std::shared_ptr<BufferPool>& buffers() const { return buffers_; }

  // Queue a valid message. Unless the result is kAccepted, the arguments are unchanged. `done` is
  // null for a tell.
  Push PushUser(const PeerAddress& peer, UserMessage& message, Network::OnReply* done) {
    return PushUser(peer, message, Prepare(message, EnvelopeFields(message)), done,
                    /*direct=*/false);
  }
  Push PushUser(const PeerAddress& peer, UserMessage& message, const PreparedFields& fields,
                Network::OnReply* done, bool direct);
  Push PushSystem(const PeerAddress& peer, OutboundSystem& item);
  void Reply(uint64_t channel, uint64_t request_id, UserReply& reply);
  void Reply(OutboundSystemReply reply);
  void Cancel(uint64_t ask);
  void ReportCredits(uint64_t channel);

  // While it is on, the messages and replies of a worker run `drain` only when that worker is idle.
  // The caller drains by a timer as well (SendPacer).
  void SetBatching(bool on);

  // Refuses everything from now on, and runs `drain` no more.
  void Close();

  // Replaces the contents of `taken`, whose replies have been popped, and reuses its memory.
  void Take(Taken* taken);
  // Appends the messages of a lane, counted from 0, and replaces `asks`, which is empty.
  void TakeUser(Entry* entry, size_t lane, MessageQueue* messages, std::vector<OutboundAsk>* asks);
  bool HasUser(Entry* entry, size_t lane);
  std::vector<OutboundSystem> TakeSystem(Entry* entry);

  // Returns the peer's entry, and creates it if necessary. nullptr if limits::kPeersMax is reached.
  Entry* Find(const PeerAddress& peer);
  // As Find(), beyond the limit: for a peer that a sibling has accepted.
  Entry* Ensure(const PeerAddress& peer);

  // Report that messages have ended, which makes room for others.
  void Release(Entry* entry, size_t lane, std::span<const FlowAmount> ended, uint64_t window_bytes);
  void ReleaseSystem(Entry* entry, size_t bytes);

  // Removes the entry of a peer that is gone. Returns false if messages for it have come meanwhile.
  bool Remove(Entry* entry);

  // Records whether a process has a connection to this one. A client cannot be dialled, so it is down
  // while it has none.
  void SetConnected(const ProcessId& process, bool connected);

  void SetDown(Entry* entry, bool down);
  void SetRefusesTells(Entry* entry, bool refuses);
  // Returns the peers for which a tell was refused because of that since the last call.
  std::vector<PeerAddress> TakeMissed();
  void SetClosed(Entry* entry);
  // Makes the entries of that process closed from their beginning, or ends that.
  void SetRefused(const ProcessId& process, bool is_refused);
  // Records why the last dial has failed. Returns true if the one before had another reason.
  bool SetDialError(Entry* entry, const std::string& error);

  // Returns the error for a message that was refused. Thread-safe.
  Status Refusal(Push push, const PeerAddress& peer);

 private:
  template <typename Add>
  Push AddAndWake(Add add, Queued what = Queued::kNotice);
  template <typename Add>
  Push AddForLoop(Add add, Queued what);
  template <typename Add>
  Push AddToPeer(const PeerAddress& peer, Add add, Queued what = Queued::kNotice);
  void WakeForPostponed();
  Entry* FindLocked(const PeerAddress& peer, size_t peers_max);
  void ShareBudget(bool exactly);
  void Wake();
  void OnWoken();

  const WireOptions options_;
  const std::shared_ptr<BufferPool> buffers_ = std::make_shared<BufferPool>();
  Executor& executor_;
  std::function<void()> drain_;  // executor only
  std::shared_ptr<LaneLoop> loop_;
  // The unhandled bytes of all siblings, as far as they have added them. Null without siblings.
  std::shared_ptr<std::atomic<uint64_t>> node_bytes_;
  uint64_t siblings_ = 0;

  // Guards the members below it, which all threads fill and the executor empties.
  ShortLock lock_;
  bool closed_ = false;  // written under both locks
  bool woken_ = false;   // a wake-up is on its way
  bool batching_ = false;
  absl::flat_hash_map<PeerAddress, std::unique_ptr<Entry>, PeerAddressHash> peers_;
  std::set<ProcessId> refused_;
  absl::flat_hash_set<ProcessId> connected_;
  std::vector<Entry*> missed_;  // never those of clients, which Remove() frees
  Entry* last_found_ = nullptr;
  uint64_t entries_made_ = 0;
  uint64_t unhandled_bytes_ = 0;  // of all lanes of the node
  uint64_t shared_bytes_ = 0;     // the part of them that is from node_bytes_
  Taken queued_{*buffers_};

  // Held while posting, so that no thread still uses the executor once Close() has returned. It is
  // not lock_, because posting may take a system call.
  ShortLock wake_lock_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_OUTBOX_H_
