// The seam between the ends of named channels in this process and the network. The hub gives the
// network an Outlet for each sending handle and an Inlet for each receive buffer. The network pulls
// from outlets and pushes into inlets, in batches, and the ends only wake it.
//
// Thread-safe; no function waits. The network calls them from one thread at a time.

#ifndef QUERN_CHANNEL_SRC_LOCAL_SEAM_H_
#define QUERN_CHANNEL_SRC_LOCAL_SEAM_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/channel/close_reason.h"
#include "quern/channel/options.h"
#include "quern/channel/origin.h"
#include "quern/channel/receipt.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"

namespace quern::channel {

// Returns the weight of a receiver for a key: the heaviest one gets the value (rendezvous hashing;
// Thaler and Ravishankar, 1998). The mixing function is that of SplitMix64.
constexpr uint64_t KeyWeight(uint64_t key_hash, uint64_t receiver_id) {
  uint64_t x = key_hash ^ receiver_id;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

// A value on its way out. Each one that was taken must be passed to Finish() or GiveBack().
struct Outgoing {
  std::string bytes{};  // at most kChannelValueBytesMax
  Time deadline = kNever;
  uint64_t key_hash = 0;  // XXH3 of SendCall::key
  uint64_t sequence = 0;  // for Origin
  std::shared_ptr<Parcel> receipt{};
};

struct Incoming {
  std::string_view bytes{};
  Origin origin{};
  uint64_t ticket = 0;    // if it is not 0, it returns through TakeHandled()
  internal::Sign sign{};  // of the sender's type
};

// A value that the program has dealt with. One that is destroyed unread is never reported.
struct Handled {
  uint64_t ticket = 0;
  Status status{};  // the argument of Nack(), or the error of the handler; else OK
};

// The state of an end, for the network.
struct EndState {
  bool closed = false;  // for good
  // Set if Close() was called, which the other side must learn. It is not set if the handle was just
  // destroyed or the hub has stopped: the other side then waits for a successor.
  std::optional<CloseReason> reason{};
};

// The common part of outlets and inlets.
class NetworkEnd {
 public:
  virtual ~NetworkEnd() = default;

  virtual const std::string& name() const = 0;
  virtual const std::string& type_name() const = 0;
  virtual uint64_t id() const = 0;  // random, and not 0

  // Sets the function that announces news. It is called on any thread and without a lock, possibly
  // within a call of the network itself, and for a moment after Unbind(). It must only post.
  virtual void Bind(std::function<void()> wake) = 0;
  // Forgets the function and the state that the network has set. Values that were taken must have
  // been finished or given back. The hub calls it after the network has detached; idempotent.
  virtual void Unbind() = 0;

  // A close always wakes the network, once.
  virtual EndState state() const = 0;
};

class Outlet : public NetworkEnd {
 public:
  struct Requests {
    bool room = false;  // a TrySend() has found the receivers full, or a Select waits for them
    bool withdrawal = false;  // IsWithdrawn() has become true for a value
  };

  virtual const SendOptions& options() const = 0;
  virtual internal::Sign sign() const = 0;

  // Tells the number of receivers in other processes. While it is above 0, all values go through
  // Take(), and the network also chooses among the inlets of this process. With 0, the values that
  // were not taken return to the receivers here. `reason` is why the last remote one is gone:
  // kReceivers if it has called Close(), or kOtherType with INVALID_ARGUMENT. Sends then fail unless
  // this process has a receiver; the outlet itself applies SendOptions::stay_open.
  virtual void SetReceivers(size_t count, std::optional<CloseReason> reason) = 0;

  // Appends up to `max` values to `out`, in their order, and returns how many. After a call that
  // returns fewer than `max`, the next value wakes the network.
  virtual size_t Take(size_t max, std::vector<Outgoing>* out) = 0;

  // Tells that `count` taken values have left the node, or have ended without leaving it. A Send()
  // returns once the values that are not freed fit into options().buffer + `window`, its own
  // included. So `window` is the number of values that could leave at once: the unused credits.
  // TrySend() and Select count a window of 0 as 1, unless the receivers are full.
  virtual void Free(size_t count, size_t window) = 0;

  // Tells whether all receivers have said that they have no credit for this sender.
  virtual void SetFull(bool full) = 0;

  // Returns what has happened since the last call. Each of these wakes the network.
  virtual Requests TakeRequests() = 0;
  // Returns true if the Send() of a taken value was cancelled. It should end unless it has left.
  virtual bool IsWithdrawn(const Outgoing& value) const = 0;

  // Gives the same final outcome to several values. It does not free them. The network owes each
  // taken value an outcome soon after its deadline, and after Close() as well.
  virtual void Finish(std::span<Outgoing> values, const Verdict& verdict) = 0;

  // Puts values that were taken, have never left and were not freed back at the front, in order.
  virtual void GiveBack(std::span<Outgoing> values) = 0;

  // state().closed becomes true only when every value has its outcome, so a close never overtakes a
  // value.
};

// The knowledge of a network about an inlet, which outlives that network.
struct InletMemory {
  virtual ~InletMemory() = default;
};

class Inlet : public NetworkEnd {
 public:
  struct Offered {
    size_t taken = 0;  // the first so many values are accepted
    // Says why the next one was not taken: OK if the buffer is full or there was none,
    // FAILED_PRECONDITION if the inlet is closed, and DATA_LOSS if that value cannot be decoded.
    Status status{};
    size_t room = 0;  // as Room() afterwards
  };

  virtual const ReceiveOptions& options() const = 0;

  // Returns how many values it would take now; with a buffer of 0, how many receives wait. After
  // this call and after Offer(), the network is woken once when the room has grown by `wake_after`
  // values, or a receive finds the buffer empty and the room has grown at all. 0 means no wake.
  virtual size_t Room(size_t wake_after) = 0;

  // Decodes values on the calling thread, and puts them into the buffer or hands them to receives
  // that wait.
  virtual Offered Offer(std::span<const Incoming> values, size_t wake_after) = 0;

  // Tells whether a sender in another process waits for credit. Senders of this process then leave
  // every second freed slot, so that Room() shows it.
  virtual void SetContended(bool contended) = 0;

  // Returns how many more encoded bytes it would take. One value may exceed that.
  virtual size_t RoomBytes() const = 0;

  // Returns how many values wait in the buffer.
  virtual size_t Unread() const = 0;

  // Appends the values that were handled since the last call. The next one wakes the network. Call
  // it once more after state() has reported the close.
  virtual void TakeHandled(std::vector<Handled>* out) = 0;

  // Removes the unread values that have a ticket, because another receiver will get them. Returns
  // their tickets.
  virtual std::vector<uint64_t> TakeBack() = 0;

  // Returns true if a receive waits, or has found the buffer empty since the last call. The next
  // receive that finds it empty wakes the network.
  virtual bool TakeDemand() = 0;

  // Tells the number of senders in other processes. `reason` is set if the last one has called
  // Close(), and not if it was lost. Receives then fail once the buffer is empty, unless this process
  // has a sender; the inlet itself applies ReceiveOptions::stay_open.
  virtual void SetSenders(size_t count, std::optional<CloseReason> reason) = 0;

  // Keeps `memory` for the next network of this end, and returns what was kept before. The tickets
  // of one network return to the next.
  virtual std::shared_ptr<InletMemory> Exchange(std::shared_ptr<InletMemory> memory) = 0;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_SEAM_H_
