#include "workflow/step_places.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/runtime/limits.h"
#include "workflow/replay.h"
#include "workflow/ticker.h"

namespace quern::workflow {
namespace {

static_assert(kWorkflowOpenStepsPerWorker < kRunnersMax);
constexpr size_t kKindSharePerFreePlace = 4;
constexpr Duration kReservationTime = std::chrono::seconds(5);

}  // namespace

StepPlaces::StepPlaces(System& system)
    : system_(system),
      free_(std::min(kWorkflowOpenStepsPerWorker * static_cast<size_t>(system.workers()),
                     kWorkflowOpenStepsMax)) {}

bool StepPlaces::HasRoom(const Kind& kind) const {
  return kind.open < kKindSharePerFreePlace * free_;
}

void StepPlaces::Occupy(Kind& kind, StepLine& line) {
  --free_;
  ++kind.open;
  ++line.open;
}

void StepPlaces::Vacate(const std::string& kind, std::string_view step) {
  Kind& its = kinds_.at(kind);
  const auto line = its.lines.find(step);
  ++free_;
  --its.open;
  if (--line->second.open == 0 && line->second.waiting.empty()) its.lines.erase(line);
}

bool StepPlaces::Take(const GrainId& workflow, std::string_view step) {
  const absl::MutexLock lock(&mutex_);
  if (const auto reservation = reserved_.extract(workflow)) {
    if (reservation.mapped().step == step) return true;
    Vacate(workflow.kind, reservation.mapped().step);
  }
  Kind& kind = kinds_[workflow.kind];
  if (!HasRoom(kind)) return false;
  StepLine& line = kind.lines[std::string(step)];
  if (line.open >= free_ || !line.waiting.empty()) return false;
  Occupy(kind, line);
  return true;
}

void StepPlaces::Release(const GrainId& workflow, std::string_view step) {
  {
    const absl::MutexLock lock(&mutex_);
    Vacate(workflow.kind, step);
    if (waiting_.empty()) return;
  }
  CallWaiting();
}

bool StepPlaces::IsWanted(const GrainId& workflow, std::string_view step) {
  const absl::MutexLock lock(&mutex_);
  const Kind& kind = kinds_.at(workflow.kind);
  return !kind.lines.find(step)->second.waiting.empty() || (!kind.turns.empty() && !HasRoom(kind));
}

size_t StepPlaces::Join(const GrainId& workflow, std::string_view step) {
  absl::ReleasableMutexLock lock(&mutex_);
  if (!reserved_.contains(workflow) && waiting_.insert(workflow).second) {
    Kind& kind = kinds_[workflow.kind];
    const auto line = kind.lines.try_emplace(std::string(step)).first;
    if (line->second.waiting.empty()) kind.turns.push_back(line);
    line->second.waiting.push_back(workflow.key);
  }
  const size_t count = waiting_.size();
  const bool ticked = std::exchange(ticks_, true);
  lock.Release();
  if (!ticked) Ticker::Start(system_, std::chrono::seconds(1), [this] { return OnTick(); });
  CallWaiting();
  return count;
}

bool StepPlaces::HasReservation(const GrainId& workflow) {
  const absl::MutexLock lock(&mutex_);
  return reserved_.contains(workflow);
}

void StepPlaces::CallWaiting() {
  const Time until = system_.clock().Now() + kReservationTime;
  std::vector<GrainId> called;
  absl::ReleasableMutexLock lock(&mutex_);
  for (auto& [name, kind] : kinds_) {
    for (size_t passed = 0; passed < kind.turns.size() && HasRoom(kind);) {
      const StepLines::iterator turn = kind.turns.front();
      kind.turns.pop_front();
      StepLine& line = turn->second;
      passed = line.open < free_ ? 0 : passed + 1;
      if (passed == 0) {
        Occupy(kind, line);
        const GrainId& next = called.emplace_back(GrainId{name, std::move(line.waiting.front())});
        line.waiting.pop_front();
        waiting_.erase(next);
        reserved_[next] = {turn->first, until};
      }
      if (!line.waiting.empty()) kind.turns.push_back(turn);
    }
  }
  lock.Release();
  for (const GrainId& id : called) system_.Grain<OwnApi>(id.key, id.kind).Tell(Resume{});
}

bool StepPlaces::OnTick() {
  const Time now = system_.clock().Now();
  {
    const absl::MutexLock lock(&mutex_);
    for (auto at = reserved_.begin(); at != reserved_.end();) {
      if (at->second.until <= now) Vacate(at->first.kind, at->second.step);
      at = at->second.until <= now ? reserved_.erase(at) : std::next(at);
    }
    ticks_ = !waiting_.empty() || !reserved_.empty();
    if (!ticks_) return false;
  }
  CallWaiting();
  return true;
}

}  // namespace quern::workflow
