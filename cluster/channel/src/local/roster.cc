#include "local/roster.h"

#include <algorithm>
#include <utility>

#include "local/seam.h"

namespace quern::channel {
namespace {

template <typename End>
void Erase(std::vector<std::shared_ptr<End>>& ends, const End& end, Aftermath& after) {
  const auto found = std::ranges::find(ends, &end, &std::shared_ptr<End>::get);
  after.Keep(std::move(*found));
  ends.erase(found);
}

bool HasRoom(const std::shared_ptr<ReceiveEnd>& end) { return end->inbox.room() > 0; }

}  // namespace

void KeepReason(std::optional<CloseReason>& kept, const CloseReason& reason) {
  if (!kept.has_value() || kept->status.ok()) kept = reason;
}

uint64_t Roster::received() const {
  uint64_t sum = received_by_removed_;
  for (const auto& end : receivers_) sum += end->inbox.received();
  return sum;
}

void Roster::Add(std::shared_ptr<SendEnd> end) {
  senders_.push_back(std::move(end));
  for (const auto& receiver : receivers_) receiver->senders_reason.reset();
}

void Roster::Add(std::shared_ptr<ReceiveEnd> end) {
  receivers_.push_back(std::move(end));
  for (const auto& sender : senders_) {
    std::optional<CloseReason>& reason = sender->receivers_reason;
    if (reason.has_value() && reason->cause == CloseCause::kReceivers) reason.reset();
  }
}

void Roster::Remove(SendEnd& end, Aftermath& after) {
  Erase(senders_, end, after);
  after.Wake(end.wake);
  for (const auto& receiver : receivers_) {
    if (end.reason.has_value()) {
      KeepReason(receiver->senders_reason, *end.reason);
    }
    if (Ending(*receiver) != nullptr) receiver->inbox.Dismiss(nullptr, after);
  }
}

void Roster::Remove(ReceiveEnd& end, Aftermath& after) {
  received_by_removed_ += end.inbox.received();
  Erase(receivers_, end, after);
  end.inbox.Close(after);
  if (!end.reason.has_value()) return;
  for (const auto& sender : senders_) {
    KeepReason(sender->receivers_reason, *end.reason);
  }
}

void Roster::Shut(const CloseReason& reason, Aftermath& after) {
  if (shut_.has_value()) return;
  shut_ = reason;
  for (const auto& receiver : receivers_) receiver->inbox.Dismiss(nullptr, after);
}

const CloseReason* Roster::Ending(const ReceiveEnd& end) const {
  if (shut_.has_value()) return &*shut_;
  if (!senders_.empty() || end.remote_senders > 0 || end.options.stay_open) return nullptr;
  return end.senders_reason.has_value() ? &*end.senders_reason : nullptr;
}

size_t Roster::ChooseAmongMany(const SendEnd& end, uint64_t key_hash) const {
  if (receivers_.empty()) return kNone;
  if (end.options.choice == ReceiverChoice::kByKey) {
    const auto weight = [key_hash](const auto& one) { return KeyWeight(key_hash, one->id); };
    const auto heaviest = std::ranges::max_element(receivers_, {}, weight);
    return HasRoom(*heaviest) ? static_cast<size_t>(heaviest - receivers_.begin()) : kNone;
  }
  // Receivers with equal room take turns, too.
  size_t chosen = kNone;
  size_t most = 0;
  for (size_t i = 0; i < receivers_.size(); ++i) {
    const size_t index = (end.cursor + i) % receivers_.size();
    const size_t room = receivers_[index]->inbox.room();
    if (room <= most) continue;
    if (end.options.choice == ReceiverChoice::kRoundRobin) return index;
    chosen = index;
    most = room;
  }
  return chosen;
}

bool Roster::AnyHasRoom() const { return std::ranges::any_of(receivers_, HasRoom); }

bool Roster::AllHaveRoom() const {
  return !receivers_.empty() && std::ranges::all_of(receivers_, HasRoom);
}

}  // namespace quern::channel
