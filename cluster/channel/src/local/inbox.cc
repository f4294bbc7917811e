#include "local/inbox.h"

#include <iterator>
#include <memory>
#include <utility>

namespace quern::channel {

bool Inbox::HandOver(void* value, const ValueTag& tag, Aftermath& after) {
  while (ReceivePlace* place = waiting_.PopFront()) {
    if (!place->Claim()) continue;
    type_.move(place->slot, value);
    Fill(*place, tag);
    after.Wake(*place);
    return true;
  }
  return false;
}

void Inbox::PutBack(void* value, const ValueTag& tag, Aftermath& after) {
  --received_;
  if (HandOver(value, tag, after)) return;
  ring_.PushFront(value, tag);
  WakeWatcher(after);
}

void Inbox::TakeWatcher(Aftermath& after) { after.Wake(std::exchange(watcher_, nullptr)); }

void Inbox::NoteRoomForNetwork(bool has_senders, Aftermath& after) {
  if (has_senders && contended_) {
    networks_turn_ = !networks_turn_;
    if (networks_turn_ && kept_ < std::max<size_t>(capacity_, 1)) ++kept_;
  }
  if (++grown_ < wake_after_ || wake_after_ == 0) return;
  wake_after_ = 0;
  after.Wake(wake_);
}

void Inbox::NoteEmpty(Aftermath& after) {
  if (std::exchange(awaits_demand_, false)) after.Wake(wake_);
  if (wake_after_ == 0 || grown_ == 0) return;
  wake_after_ = 0;
  after.Wake(wake_);
}

void Inbox::Report(uint64_t ticket, const Status& status, Aftermath& after) {
  if (handled_.empty()) after.Wake(wake_);
  handled_.push_back({ticket, status});
}

void Inbox::Dismiss(const HandleState* handle, Aftermath& after) {
  WakeWatcher(after);
  for (ReceivePlace* next = waiting_.front(); next != nullptr;) {
    ReceivePlace& place = *std::exchange(next, waiting_.After(*next));
    if (handle != nullptr && place.handle != handle) continue;
    waiting_.Remove(place);
    after.Retry(place);
  }
}

void Inbox::Close(Aftermath& after) {
  Dismiss(nullptr, after);
  after.Wake(wake_);
  if (was_bound_) DropTicketed(after);
}

std::vector<uint64_t> Inbox::DropTicketed(Aftermath& after) {
  std::vector<uint64_t> tickets;
  if (ring_.empty()) return tickets;
  const auto dropped = std::make_shared<ValueRing>(type_, /*tagged=*/false);
  const ValueMemory slot(type_, 1);
  for (size_t left = ring_.size(); left > 0; --left) {
    ValueTag tag;
    ring_.Pop(slot.get(), &tag);
    (tag.ticket == 0 ? ring_ : *dropped).Push(slot.get(), tag);
    type_.destroy(slot.get());
    if (tag.ticket == 0) continue;
    tickets.push_back(tag.ticket);
    bytes_ -= tag.bytes;
  }
  after.Keep(dropped);
  return tickets;
}

void Inbox::Bind(NetworkWake wake) {
  wake_ = std::move(wake);
  was_bound_ = true;
  WakeAfter(0);
  SetContended(false);
}

void Inbox::WakeAfter(size_t room) {
  wake_after_ = room;
  grown_ = 0;
}

void Inbox::SetContended(bool contended) {
  contended_ = contended;
  if (!contended) kept_ = 0;
}

void Inbox::TakeHandled(std::vector<Handled>* out) {
  out->insert(out->end(), std::move_iterator(handled_.begin()), std::move_iterator(handled_.end()));
  handled_.clear();
}

bool Inbox::TakeDemand() { return !std::exchange(awaits_demand_, true) || waiting_receives() > 0; }

}  // namespace quern::channel
