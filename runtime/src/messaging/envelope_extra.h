// An EnvelopeExtra holds what only some envelopes carry: those that go to another node or came from
// one, those with headers, timer ticks, and messages of routers.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_ENVELOPE_EXTRA_H_
#define QUERN_RUNTIME_SRC_MESSAGING_ENVELOPE_EXTRA_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "memory/blocks.h"
#include "quern/runtime/credit.h"
#include "quern/runtime/headers.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/network_port.h"
#include "scheduler/environment.h"
#include "timer/tick_mark.h"

namespace quern::internal {

// A further bit of Envelope::flags, which no template needs: the asker does not wait for the answer.
inline constexpr uint8_t kAskerContinuesFlag = Envelope::kActed << 1;

// An object that is destroyed when its message ends.
class EndNotice : public InBlock {
 public:
  virtual ~EndNotice() = default;
};

class EnvelopeExtra : public InBlock {
 public:
  EnvelopeExtra() = default;
  ~EnvelopeExtra();
  EnvelopeExtra(const EnvelopeExtra&) = delete;
  EnvelopeExtra& operator=(const EnvelopeExtra&) = delete;

  // Records the target of a message that came from a peer, and keeps its system alive. `kind` lives
  // as long as that.
  void ComesTo(Environment& system, std::string_view kind);

  // Returns the system of a message that came from a peer, else null.
  Environment* receiver() const { return receiver_; }
  // Returns true if a network layer may hold the message: a proxy has stamped it, or it came from a
  // peer.
  bool stamped() const { return target || receiver_ != nullptr; }
  // Returns the name of the target of a stamped message.
  std::string TargetName() const { return target ? target->Path() : std::string(kind_); }
  // Returns the kind of the target of a message that came from a peer.
  std::string_view kind() const { return kind_; }

  SenderStamp sender;
  Headers headers;
  Credit credit;                    // of a message from a peer
  const WireEntry* wire = nullptr;  // encodes the message and its reply
  CellPtr<Cell> target;  // a ProxyCell, if it was sent on this node; keeps the system alive
  std::vector<std::string> call_chain;  // paths; see RemoteMessage::call_chain()
  // The bytes of a message from a peer, if they have fields that this program lacks. It is forwarded
  // as those.
  std::unique_ptr<const std::string> original;
  std::shared_ptr<TickMark> tick;  // notifies a repeating timer when this tick has ended
  bool is_tick = false;
  bool tick_begun = false;     // the tick's handler has begun, and has not put it aside for later
  bool own_result = false;     // the result of a pipe, sent to the actor that started the pipe
  bool through_owner = false;  // the ActorOwner of the receiver has forwarded it
  bool is_fenced = false;      // its delivery checks the epoch of its sender (SenderFence)
  uint64_t timer = 0;          // the TimerId of a tick, else 0
  int crashes = 0;             // how often a handler failed on this message (Supervisor::SkipAfter)
  // A routee's count of messages, decremented when this one ends.
  std::shared_ptr<std::atomic<int64_t>> load;
  Duration max_age = {};                  // of an ask, until the proxy of its grain has seen it
  std::unique_ptr<EndNotice> end_notice;  // is destroyed before `target`

 private:
  Environment* receiver_ = nullptr;  // counted
  std::string_view kind_;
};

// Returns the envelope's extra, creating it if there is none. Keeps the sender's id.
EnvelopeExtra& ExtraOf(Envelope& envelope);
inline EnvelopeExtra* FindExtra(const Envelope& envelope) {
  return (envelope.flags & Envelope::kExtra) ? envelope.extra : nullptr;
}
inline uint64_t SenderIdOf(const Envelope& envelope) {
  return (envelope.flags & Envelope::kExtra) ? envelope.extra->sender.actor_id : envelope.sender_id;
}
// Returns the headers that the message carries.
inline Headers HeadersOf(const Envelope& envelope) {
  return (envelope.flags & Envelope::kExtra) ? envelope.extra->headers : Headers();
}
// Makes the message carry `headers`. Set its sender first.
void SetHeaders(Envelope& envelope, const Headers& headers);
// Returns an error text followed by "(trace 4bf92f..)" if there is a trace id.
std::string WithTrace(std::string text, std::string_view trace_id);
// Gives a new copy of a message the sender and the headers of the original.
void CopyOrigin(const Envelope& original, Envelope& copy);

// For the mailbox, when the node is no longer its stub: frees the block. The block of an ask is
// freed only if the asker has released it too.
void ReleaseBlock(Envelope* envelope);
// For the asker, when it no longer needs the ask. Frees the block if the mailbox has released it.
void ReleaseAsker(Envelope* envelope);
// For the asker: gives up waiting. Returns true if no reply will ever be written; the asker must
// then not touch the envelope again. False if the reply has been written or is being written.
bool AbandonAsk(Envelope* envelope);

// Returns the status of the reply in the slot of an ask, whatever the type of that reply is.
const Status& StatusInSlot(const void* slot);

// For a Deferred. Once it has set kDeferred, it may answer the ask, and the block stays until
// EndDeferral() or DropDeferral().
//
// Returns true if the caller may construct the reply; it must then call FinishReply().
bool ClaimDeferred(Envelope* envelope);
// For the handler: notes that it has had effects, if it has a Deferred.
void NoteEffectsForDeferred(Envelope* envelope);
// Releases the block after the ask was answered, by this Deferred or otherwise.
void EndDeferral(Envelope* envelope);
// Releases the block without an answer. The ask is answered ABORTED with the path of `handler`,
// unless its handler still runs: then the end of the handler answers it.
void DropDeferral(Envelope* envelope, const Cell& handler);

// Returns a wake-up marker that carries the time `now`. It is queued directly in front of
// `message`, to measure how long that waits.
Envelope* AllocateStamp(Time now, const Envelope& message);
Time TimeOfStamp(const Envelope& stamp);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_ENVELOPE_EXTRA_H_
