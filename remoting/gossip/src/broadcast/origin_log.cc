#include "broadcast/origin_log.h"

#include <algorithm>
#include <utility>

namespace quern::gossip {

uint64_t OriginLog::GapEnd() const {
  const auto held = messages_.upper_bound(next_);
  return held == messages_.end() ? kNone : held->first;
}

void OriginLog::Add(uint64_t sequence, Message message) {
  messages_.emplace(sequence, std::move(message));
  NoteEnd(sequence + 1);
}

size_t OriginLog::Evict(uint64_t sequence) {
  const auto evicted = messages_.extract(sequence);
  dropped_born_ = std::max(dropped_born_, evicted.mapped().born);
  return evicted.mapped().payload.size();
}

void OriginLog::NoteEnd(uint64_t end) { known_end_ = std::max(known_end_, end); }

const OriginLog::Message* OriginLog::Peek() const {
  const auto found = messages_.find(next_);
  return found == messages_.end() ? nullptr : &found->second;
}

bool OriginLog::Advance(Time joined) {
  started_ = started_ || Peek()->born >= joined;
  ++next_;
  return started_;
}

void OriginLog::NoteFloor(uint64_t floor, Time born, Time joined) {
  if (floor <= next_) return;
  if (started_ || born >= joined) {
    floor_ = has_floor() ? std::min(floor_, floor) : floor;
    return;
  }
  // A message that is here has been pushed to this member, and is due whatever its age.
  if (Peek() == nullptr) next_ = std::min(floor, GapEnd());
  dropped_born_ = std::max(dropped_born_, born);
}

uint64_t OriginLog::GiveUp(Time now) {
  const uint64_t end = std::min({has_floor() ? floor_ : kNone, GapEnd(), known_end_});
  const uint64_t skipped = end - std::exchange(next_, end);
  dropped_born_ = now;
  // Before the first delivery it is unknown how many of them are from before the join.
  return std::exchange(started_, true) ? skipped : 1;
}

}  // namespace quern::gossip
