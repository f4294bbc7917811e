#include "map/agreed_clock.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/hybrid_clock.h"
#include "quern/gossip/limits.h"

namespace quern::gossip {
namespace {

constexpr Duration kSmallStepMax = std::chrono::minutes(1);
constexpr Duration kRivalRetention = std::chrono::hours(1);
constexpr size_t kRivalsMax = 8;

// Keeps differences of times from overflowing. It is in the year 2189.
constexpr WallTime kTimeMax(Duration(int64_t{3} << 61));

Duration Distance(Duration a, Duration b) { return std::chrono::abs(a - b); }

}  // namespace

Duration AgreedClock::OffsetOf(WallTime time) const {
  return std::clamp(time, WallTime(), kTimeMax).time_since_epoch() - Now().time_since_epoch();
}

Duration AgreedClock::MachineOffset() const { return OffsetOf(machine_.WallNow()); }

bool AgreedClock::IsNear(WallTime time) const {
  return Distance(OffsetOf(time), offset_) <= limits::kClockLeadMax;
}

bool AgreedClock::Poll() {
  const Duration machine = MachineOffset();
  NoteRival(machine);
  if (Distance(machine, offset_) > kSmallStepMax) return false;
  offset_ = machine;
  return true;
}

std::optional<AgreedClock::Step> AgreedClock::Compare(WallTime peer) {
  const Duration theirs = OffsetOf(peer);
  NoteRival(theirs);
  if (!Poll()) {
    const Duration machine = MachineOffset();
    const Duration distance = Distance(theirs, machine);
    if (distance < std::min(Distance(theirs, offset_), limits::kClockLeadMax)) {
      return StepTo(machine);
    }
  }
  confirmed_ |= IsNear(peer);
  return std::nullopt;
}

AgreedClock::Step AgreedClock::StepTo(Duration offset) {
  Step step{.size = offset - offset_};
  if (const Rival* rival = FindRival(offset); rival && step.size > limits::kClockLeadMax) {
    step.behind_since = confirmed_ ? rival->first_seen : Time::min();
  }
  confirmed_ = true;
  rivals_.clear();
  NoteRival(std::exchange(offset_, offset));  // the peer may have had the same error
  return step;
}

void AgreedClock::NoteRival(Duration offset) {
  if (offset - offset_ <= limits::kClockLeadMax) return;
  const Time now = Now();
  std::erase_if(rivals_,
                [now](const Rival& rival) { return now - rival.last_seen > kRivalRetention; });
  if (Rival* known = FindRival(offset)) {
    known->last_seen = now;
    return;
  }
  if (rivals_.size() == kRivalsMax) {
    rivals_.erase(std::ranges::min_element(rivals_, {}, &Rival::last_seen));
  }
  rivals_.push_back({offset, now, now});
}

AgreedClock::Rival* AgreedClock::FindRival(Duration offset) {
  const auto found = std::ranges::find_if(rivals_, [offset](const Rival& rival) {
    return Distance(rival.offset, offset) <= HybridClock::kSkewMax;
  });
  return found == rivals_.end() ? nullptr : &*found;
}

}  // namespace quern::gossip
