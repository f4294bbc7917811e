#include "grain/shedder.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <vector>

#include "cell/actor_timers.h"
#include "grain/memory_marks.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::internal {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr size_t kChangeShare = 100;  // of the limit; a smaller change of the memory does not count
// Memory that falls by less than this share of the limit and returns has not grown. Otherwise a large grain in
// use would be shed each time that it comes back.
constexpr size_t kSwingShare = 20;
constexpr size_t kRoundShare = 8;  // of the candidates; twice as many from kShedAllMark on
// How long a grain must be idle: after a change, without one while grains are refused, and otherwise.
constexpr Duration kIdleAfterChange = milliseconds(10);
constexpr Duration kIdleWhileRefusing = seconds(1);
constexpr Duration kIdleWhileSteady = seconds(10);
constexpr Duration kRoundEveryWhileRefusing = milliseconds(250);
constexpr Duration kRoundEveryWhileSteady = seconds(1);
// In a cluster the first message is sent only when the grain is active.
constexpr Duration kIdleBeforeFirstMessage = seconds(2);
// A step holds its worker, so it ends with the shard in which it has seen so many grains.
constexpr size_t kStepGrains = 65'536;
constexpr Duration kRestPerGrain = std::chrono::microseconds(1);

struct Candidate {
  Time last_active;
  uint64_t id;
  CellPtr<Activation> activation;
};

// An eager grain that ends for idleness does not return. Quern's own grains rely on their timeouts.
bool IsCandidate(Activation& activation, Time now, Duration idle_min) {
  const GrainKind& kind = activation.kind();
  Idleness& idleness = activation.idleness();
  if (activation.acceptance().Mark() == 0) idle_min = std::max(idle_min, kIdleBeforeFirstMessage);
  return activation.state() == ActivationState::kActive &&
         now - idleness.last_active() >= idle_min && idleness.timeout() != kNeverIdle &&
         !idleness.is_asked_to_end() && !idleness.open_work().IsOpen(now) &&
         activation.acceptance().waiting() == 0 &&
         kind.options.placement.relocation != Relocation::kEager && IsProgramKind(kind.kind);
}

bool CanBeRestored(Activation& activation) {
  return activation.store_turn().KindUsesStore() || activation.kind().options.stateless_workers > 0;
}

// Returns how many it has asked. The ids break ties, so that a simulation repeats.
size_t AskOldest(std::vector<Candidate>& candidates, size_t share) {
  const auto is_older = [](const Candidate& a, const Candidate& b) {
    return std::tie(a.last_active, a.id) < std::tie(b.last_active, b.id);
  };
  const size_t count = (candidates.size() + share - 1) / share;
  const auto first_kept = candidates.begin() + static_cast<std::ptrdiff_t>(count);
  std::nth_element(candidates.begin(), first_kept, candidates.end(), is_older);
  std::sort(candidates.begin(), first_kept, is_older);
  for (auto it = candidates.begin(); it != first_kept; ++it) it->activation->Shed(it->last_active);
  return count;
}

}  // namespace

void Shedder::OnReading(const MemoryReading& reading, Time now) {
  level_ = std::min(level_, reading.used + reading.limit / kSwingShare);
  if (!reading.Reaches(kShedMark)) {
    next_shard_ = 0;
  } else if (is_in_round() || BeginRound(reading, now)) {
    Step(reading.Reaches(kShedAllMark), now);
  }
}

bool Shedder::BeginRound(const MemoryReading& reading, Time now) {
  if (now < rests_until_ && !reading.Reaches(kShedAllMark)) return false;
  const bool refuses = reading.Reaches(kRefuseMark);
  const size_t change = reading.limit / kChangeShare;
  if (reading.used >= level_ + change || (refuses && reading.used + change <= level_)) {
    idle_min_ = kIdleAfterChange;
    level_ = reading.used;
  } else if (began_ <= now - (refuses ? kRoundEveryWhileRefusing : kRoundEveryWhileSteady)) {
    idle_min_ = refuses ? kIdleWhileRefusing : kIdleWhileSteady;
  } else {
    return false;
  }
  began_ = now;
  return true;
}

// Grains are spread over the shards by a hash, so the oldest of some shards are about the oldest of all.
void Shedder::Step(bool sheds_all, Time now) {
  std::vector<Candidate> restorable;
  std::vector<Candidate> others;
  size_t seen = 0;
  const auto look_at = [&](const CellPtr<Activation>& activation) {
    ++seen;
    const bool is_restorable = CanBeRestored(*activation);
    if ((!is_restorable && !sheds_all) || !IsCandidate(*activation, now, idle_min_)) return;
    (is_restorable ? restorable : others)
        .push_back({activation->idleness().last_active(), activation->id(), activation});
  };
  if (next_shard_ == 0) std::ranges::for_each(pools_.All(), look_at);
  do {
    ActivationTable::Shard& shard = table_.shards()[next_shard_];
    next_shard_ = (next_shard_ + 1) % table_.shards().size();
    const ShortLock::Holder lock(shard.mutex);
    shard.ForEach(look_at);
  } while (next_shard_ != 0 && seen < kStepGrains);
  const size_t share = sheds_all ? kRoundShare / 2 : kRoundShare;
  size_t asked = AskOldest(restorable, share);
  asked += AskOldest(others, share);
  if (asked < seen / (2 * kRoundShare))
    rests_until_ = std::max(rests_until_, now) + kRestPerGrain * static_cast<int64_t>(seen);
}

// The caller has checked the lock, suspended handlers and open work.
bool Shedder::Ends(Activation& activation, Turn& turn, Time now) {
  const Idleness& idleness = activation.idleness();
  if (!idleness.is_asked_to_end() || idleness.timeout() == kNeverIdle) return false;
  if (activation.acceptance().waiting() != 0) return false;
  const ActorTimers* const timers = activation.object().Timers(/*make=*/false);
  if (timers == nullptr) return true;
  if (timers->HasSingleTickAhead(now)) return false;
  // A grain whose ticks keep it active is never idle.
  const Time idle_at = TimeAfter(idleness.last_active(), idleness.timeout());
  return !activation.kind().options.ticks_keep_active ||
         std::ranges::none_of(timers->List(turn),
                              [&](const TimerInfo& timer) { return timer.due <= idle_at; });
}

}  // namespace quern::internal
