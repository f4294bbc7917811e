// The state of the two ends of a channel, and of a value between them. The lock of the channel guards
// all fields that are neither const nor atomic.

#ifndef QUERN_CHANNEL_SRC_LOCAL_ENDS_H_
#define QUERN_CHANNEL_SRC_LOCAL_ENDS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "local/inbox.h"
#include "local/unsettled.h"
#include "local/value_ring.h"
#include "local/waiting.h"
#include "quern/channel/close_reason.h"
#include "quern/channel/options.h"
#include "quern/channel/receipt.h"

namespace quern::channel {

class ChannelCore;

// A receive buffer, which the copies of a Receiver share.
struct ReceiveEnd : std::enable_shared_from_this<ReceiveEnd> {
  ReceiveEnd(std::shared_ptr<ChannelCore> of, const ValueType& type, const ReceiveOptions& given,
             uint64_t random_id)
      : core(std::move(of)), id(random_id), inbox(type, given, random_id != 0), options(given) {}

  const std::shared_ptr<ChannelCore> core;
  const uint64_t id;  // 0 on a channel without a name
  Inbox inbox;
  Unsettled unsettled{};
  const ReceiveOptions options;
  size_t handles = 1;                   // that are open
  std::optional<CloseReason> reason{};  // of Close() on one of them
  size_t remote_senders = 0;
  std::optional<CloseReason> senders_reason{};  // given since the last sender has opened
  size_t copies_waiting = 0;                    // of broadcasts, in the SendQueue
  std::shared_ptr<InletMemory> memory{};        // between two networks
  // The hub, if it can return this buffer to an actor that restarts. Constant once the end is open.
  const void* reopened_by = nullptr;
};

// A value that waits for a receiver. It is on the stack of its sender, or else part of a Parcel.
struct SendPlace : Place {
  SendEnd* end = nullptr;
  const HandleState* handle = nullptr;  // null in a Parcel
  void* value = nullptr;
  uint64_t key_hash = 0;
  Time deadline = kNever;
};

struct SendCallPlace : SendPlace {
  std::optional<Receipt> result{};
  std::shared_ptr<Parcel> parcel{};  // set instead if the value was packed while the call waited
};

// A value that may outlast the call that sent it, and its outcome. The value is either an object or
// encoded.
class Parcel : public SendPlace {
 public:
  Parcel(std::shared_ptr<SendEnd> from, const ValueType& type)
      : sender(std::move(from)), type_(type) {
    end = sender.get();
  }
  ~Parcel() {
    if (value != nullptr) type_.destroy(value);
  }
  Parcel(const Parcel&) = delete;
  Parcel& operator=(const Parcel&) = delete;

  // Returns memory in which the caller constructs the object; it then sets `value`.
  void* Allocate() {
    memory_ = ValueMemory(type_, 1);
    return memory_.get();
  }

  const std::shared_ptr<SendEnd> sender;
  std::shared_ptr<Parcel> self{};  // while it is in a queue
  std::string bytes{};
  uint64_t sequence = 0;
  bool blocks = false;                 // its Send() may not return yet
  std::atomic<bool> withdrawn{false};  // its Send() was cancelled while the network had it

  // Set with release after the last write to `verdict`, which receipts then read without the lock.
  std::atomic<bool> settled{false};
  Verdict verdict{};
  IntrusiveList<Place> watchers{};

  // A broadcast has one copy per receiver.
  size_t copies_open = 0;
  std::shared_ptr<Parcel> original{};
  ReceiveEnd* copy_for = nullptr;

 private:
  const ValueType& type_;
  ValueMemory memory_;
};

// The state that the copies of a Sender share.
struct SendEnd : std::enable_shared_from_this<SendEnd> {
  SendEnd(std::shared_ptr<ChannelCore> of, const SendOptions& given, uint64_t random_id)
      : core(std::move(of)), id(random_id), options(given), cursor(random_id >> 32) {}

  // Returns true while its values go through the network. Without the lock that is only a hint.
  bool remote() const { return remote_receivers.load(std::memory_order_relaxed) > 0; }
  bool broadcasts() const { return options.choice == ReceiverChoice::kBroadcast; }
  // Returns true if a value that finds no room waits in a Parcel.
  bool packs() const { return options.buffer > 0 || broadcasts() || remote(); }
  // Returns true once no value can come from it any more.
  bool finished() const { return handles == 0 && unsettled == 0; }

  const std::shared_ptr<ChannelCore> core;
  const uint64_t id;  // 0 on a channel without a name
  const SendOptions options;
  size_t cursor;  // of the round robin
  uint64_t sequence = 0;
  std::atomic<size_t> remote_receivers{0};
  size_t handles = 1;                             // that are open
  std::optional<CloseReason> reason{};            // of Close() on one of them
  std::optional<CloseReason> receivers_reason{};  // given since the last receiver has opened

  size_t held = 0;                 // parcels that have not left the process
  size_t unsettled = 0;            // parcels without an outcome
  std::vector<Parcel*> blocked{};  // parcels whose Send() waits, the oldest first
  IntrusiveList<Place> flushers{};

  IntrusiveList<SendPlace> outgoing{};  // parcels for Outlet::Take()
  size_t window = 0;
  bool full = false;       // Outlet::SetFull()
  bool asks_room = false;  // these two are the Outlet::Requests
  bool withdraws = false;
  Time grace_ends = Time::min();  // until then, cancelled sends still wait for the network
  NetworkWake wake{};
  bool wakes = false;  // the next outgoing parcel wakes the network
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_ENDS_H_
