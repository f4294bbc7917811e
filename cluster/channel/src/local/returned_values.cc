#include "local/returned_values.h"

#include <map>
#include <utility>

namespace quern::channel {

void ReturnedValues::NoteSender(const SendEnd& end) {
  if (end.id == 0 || end.broadcasts()) return;
  if (senders_.size() >= 3 * kChannelEndsMax) {
    senders_.erase(senders_.begin(), senders_.end() - kChannelEndsMax);
    for (const auto& open : roster_.senders()) {
      if (!open->broadcasts()) senders_.push_back(open->id);
    }
  }
  senders_.push_back(end.id);
}

size_t ReturnedValues::TakeFrom(Inbox& inbox, Aftermath& after) {
  if (inbox.size() == 0) return 0;
  std::erase_if(stand_ins_, [](const auto& end) { return end->unsettled == 0; });
  std::map<uint64_t, std::shared_ptr<SendEnd>> stand_in_of;
  if (!roster_.shut()) {
    for (const uint64_t id : senders_) stand_in_of.try_emplace(id);
  }

  size_t lost = 0;
  std::vector<std::shared_ptr<Parcel>> parcels;
  const ValueMemory slot(identity_.type, 1);
  while (inbox.size() > 0) {
    HandleState no_handle;
    ReceivePlace place(&no_handle, slot.get());
    inbox.Take(place);
    const auto sender = stand_in_of.find(place.origin.sender);
    const bool returns = sender != stand_in_of.end();
    if (returns && sender->second == nullptr) {
      sender->second = std::make_shared<SendEnd>(nullptr, SendOptions{}, sender->first);
      stand_ins_.push_back(sender->second);
    }
    auto parcel = std::make_shared<Parcel>(returns ? sender->second : nullptr, identity_.type);
    parcel->value = parcel->Allocate();
    parcel->sequence = place.origin.sequence;
    identity_.type.move(parcel->value, slot.get());
    identity_.type.destroy(slot.get());
    if (returns) {
      parcels.push_back(std::move(parcel));
    } else {
      after.Keep(std::move(parcel));
      ++lost;
    }
  }

  total_ += parcels.size();
  for (; !parcels.empty(); parcels.pop_back()) {
    ++parcels.back()->end->unsettled;
    queue_.GiveBack(std::move(parcels.back()), after);
  }
  return lost;
}

size_t ReturnedValues::waiting() const {
  size_t sum = 0;
  for (const auto& end : stand_ins_) sum += end->unsettled;
  return sum;
}

}  // namespace quern::channel
