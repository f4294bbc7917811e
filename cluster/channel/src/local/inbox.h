// An Inbox is one receive buffer: its values, the receives that wait for one, and its account with
// the network. The lock of its channel guards it.

#ifndef QUERN_CHANNEL_SRC_LOCAL_INBOX_H_
#define QUERN_CHANNEL_SRC_LOCAL_INBOX_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "local/seam.h"
#include "local/value_ring.h"
#include "local/waiting.h"
#include "quern/channel/internal/handles.h"

namespace quern::channel {

// A receive, which may have to wait.
struct ReceivePlace : Place {
  // As an aggregate it would be zeroed with `rep stos`, which takes a tenth of a message's time.
  ReceivePlace(HandleState* of, void* into) : handle(of), slot(into) {}

  HandleState* handle;
  void* slot;
  Origin origin{};
  uint64_t ticket = 0;  // the receive passes it to NoteTaken()
  bool filled = false;
};

class Inbox {
 public:
  Inbox(const ValueType& type, const ReceiveOptions& options, bool tagged)
      : type_(type),
        capacity_(options.buffer),
        ring_(type, tagged),
        bytes_max_(options.buffer_bytes) {}

  size_t size() const { return ring_.size(); }
  size_t CountUnticketed() const { return ring_.CountUnticketed(); }
  size_t capacity() const { return capacity_; }
  uint64_t received() const { return received_; }
  // Receives wait only while the buffer is empty.
  IntrusiveList<ReceivePlace>& waiting() { return waiting_; }

  // Returns how many values senders of this process may put in now. For a rendezvous that is an upper
  // bound, because a Select that waits here may be decided elsewhere.
  [[gnu::always_inline]] size_t room() const {
    const size_t free = Free();
    return free > kept_ ? free - kept_ : 0;
  }
  // Returns true if Put() cannot fail, given that there is room.
  bool certain() const { return capacity_ > 0 || !waiting_.front()->shared(); }

  // Moves a value to a waiting receive or into the buffer. Returns false if there is no room.
  [[gnu::always_inline]] bool Put(void* value, const ValueTag& tag, Aftermath& after) {
    if (!waiting_.empty() && HandOver(value, tag, after)) return true;
    if (ring_.size() >= capacity_) return false;
    ring_.Push(value, tag);
    bytes_ += tag.bytes;
    WakeWatcher(after);
    return true;
  }

  // Undoes a receive, even if the buffer then holds more than its capacity.
  void PutBack(void* value, const ValueTag& tag, Aftermath& after);

  // A watcher stands for a receive that waits without a fiber, and takes no value itself. It is woken
  // once: by a value, by Dismiss(), or by another receive, which would get all values.
  const NetworkWake& watcher() const { return watcher_; }
  void SetWatcher(NetworkWake watcher) { watcher_ = std::move(watcher); }
  void WakeWatcher(Aftermath& after) {
    if (watcher_ != nullptr) TakeWatcher(after);
  }
  size_t waiting_receives() const { return waiting_.size() + (watcher_ != nullptr ? 1 : 0); }

  // Returns the slack (Parker::Park) of a receive that is about to wait. If values have passed through the
  // buffer since the last wait, a sender works ahead, and may as well fill it. Otherwise each value is
  // awaited, like a reply, and there is no slack.
  size_t TakeSlack() { return std::exchange(was_used_, false) ? capacity_ : 0; }

  // Moves the oldest value of the buffer to `place`.
  [[gnu::always_inline]] void Take(ReceivePlace& place) {
    ValueTag tag;
    ring_.Pop(place.slot, &tag);
    bytes_ -= tag.bytes;
    was_used_ = true;
    Fill(place, tag);
  }

  // Notes room for one more value. If this process `has_senders` and the network contends with
  // them, every second time it is kept for the network.
  void NoteRoom(bool has_senders, Aftermath& after) {
    if (wake_ != nullptr) NoteRoomForNetwork(has_senders, after);
  }
  // Notes that a receive has found no value.
  void NoteEmpty(Aftermath& after);

  // Reports the value with this ticket as handled to the network.
  void Report(uint64_t ticket, const Status& status, Aftermath& after);

  // Ends the waits of one handle, or of all with null. The callers try again.
  void Dismiss(const HandleState* handle, Aftermath& after);

  // Removes the values that will be delivered again, and wakes the network for the last time.
  void Close(Aftermath& after);
  // Removes those values, and returns their tickets.
  std::vector<uint64_t> DropTicketed(Aftermath& after);

  // ---- For the network (seam.h)

  // Replaces the function that wakes it, and forgets what the previous one has waited for. Tickets
  // stay valid.
  void Bind(NetworkWake wake);
  size_t NetworkRoom() const { return NetworkRoomBytes() == 0 ? 0 : Free(); }
  size_t NetworkRoomBytes() const { return bytes_ < bytes_max_ ? bytes_max_ - bytes_ : 0; }
  void WakeAfter(size_t room);
  void SetContended(bool contended);
  // Notes that the network has used room, which may have been kept for it.
  void NoteOffered(size_t count) { kept_ -= std::min(count, kept_); }
  void TakeHandled(std::vector<Handled>* out);
  bool TakeDemand();

 private:
  size_t Free() const {
    return capacity_ == 0 ? waiting_.size() : capacity_ - std::min(capacity_, ring_.size());
  }
  bool HandOver(void* value, const ValueTag& tag, Aftermath& after);
  void Fill(ReceivePlace& place, const ValueTag& tag) {
    place.filled = true;
    place.origin = tag.origin;
    place.ticket = tag.ticket;
    ++received_;
  }
  void TakeWatcher(Aftermath& after);
  void NoteRoomForNetwork(bool has_senders, Aftermath& after);

  const ValueType& type_;
  const size_t capacity_;
  ValueRing ring_;
  IntrusiveList<ReceivePlace> waiting_;
  uint64_t received_ = 0;
  size_t bytes_ = 0;
  size_t kept_ = 0;  // room that senders of this process leave to the network
  NetworkWake wake_;
  NetworkWake watcher_;

  const size_t bytes_max_;
  size_t wake_after_ = 0;  // 0: the network does not wait for room
  size_t grown_ = 0;       // room since it last looked
  bool contended_ = false;
  bool networks_turn_ = false;
  bool was_used_ = false;         // the buffer, since TakeSlack()
  std::vector<Handled> handled_;  // at most the tickets that the network has given out
  bool was_bound_ = false;
  bool awaits_demand_ = false;  // no receive has found the buffer empty since TakeDemand()
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_INBOX_H_
