#include "grain/memory_bound.h"

#include <algorithm>
#include <chrono>

#include "grain/memory_marks.h"
#include "memory/heap.h"
#include "memory/magazine.h"
#include "quern/runtime/logger.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

using std::chrono::milliseconds;

// A reading is old when the workers could have reached kRefuseMark at this speed.
constexpr size_t kBytesPerWorkerAndMilli = size_t{1} << 20;
constexpr size_t kWorkersAssumedMin = 4;
constexpr size_t kReadingMillisMin = 2;
constexpr size_t kReadingMillisMax = 1000;
constexpr Duration kTimerPauseWithWork = milliseconds(5);
constexpr Duration kTimerPauseMin = milliseconds(50);
constexpr Duration kReportEvery = std::chrono::minutes(1);

// Without pressure, a trim needs one of these signs that it will help.
constexpr size_t kTrimAfterGrains = 1024;
constexpr size_t kTrimAfterGrowth = size_t{16} << 20;
constexpr size_t kTrimHelpsFrom = size_t{1} << 20;
constexpr uint64_t kShedPerMassEnd = 8192;
constexpr int kTrimsPerFall = 2;  // a cluster frees its tables a moment later
constexpr Duration kTrimEvery = std::chrono::seconds(1);

MemoryPressure PressureOf(const MemoryReading& reading) {
  if (reading.Reaches(kRefuseMark)) return MemoryPressure::kRefuses;
  return reading.Reaches(kShedMark) ? MemoryPressure::kSheds : MemoryPressure::kNone;
}

Duration LifetimeOf(const MemoryReading& reading, size_t workers) {
  const size_t mark = reading.limit / 100 * kRefuseMark;
  const size_t millis = (mark - std::min(mark, reading.used)) / kBytesPerWorkerAndMilli /
                        std::max(workers, kWorkersAssumedMin);
  return milliseconds(std::clamp(millis, kReadingMillisMin, kReadingMillisMax));
}

// Spare blocks for messages lie between those of the grains that have ended, and would keep their pages.
void FreeSpareBlocks(MagazineDepot& depot) {
  for (uint8_t block_class = 0; block_class < kBlockClasses; ++block_class) {
    for (size_t i = 0; i < kDepotMagazinesMax && depot.Has(block_class); ++i)
      FreeAll(depot.TakeFull(block_class, {}));
  }
}

}  // namespace

// It signals no cell. The bound outlives the workers.
class MemoryBound::Timer final : public CellTimer {
 public:
  Timer(MemoryBound& bound, Worker& worker, Time when) : CellTimer(worker, {}, 0), bound_(bound) {
    ArmAt(when);
  }

 private:
  ~Timer() override = default;

  void Fire() override {
    if (const Time when = bound_.OnTimer(); when != kNever) ArmAt(when);
  }

  MemoryBound& bound_;
};

MemoryBound::MemoryBound(const Parts& parts)
    : parts_(parts),
      gate_(parts.services.clock()),
      reading_old_at_(AppliesTo(parts.services.options()) ? Time::min() : kNever),
      memory_(parts.services.options().eviction.memory_max),
      shedder_(parts.table, parts.pools) {}

bool MemoryBound::AppliesTo(const SystemOptions& options) {
  return options.step_driver == nullptr || options.eviction.memory_used != nullptr;
}

// ---- Looks

void MemoryBound::LookIfDue(Worker& worker) {
  const Time old_at = reading_old_at_;
  if (old_at == kNever) return;
  const Time now = parts_.services.clock().Now();
  if (now < old_at || !mutex_.TryLock()) return;
  if (!is_stopped_) timer_.reset(new Timer(*this, worker, Look(now)));
  mutex_.Unlock();
}

Time MemoryBound::OnTimer() {
  const Time now = parts_.services.clock().Now();
  if (!mutex_.TryLock()) return TimeAfter(now, kTimerPauseMin);
  const Time due = is_stopped_ ? kNever : Look(now);
  const bool is_done = !is_stopped_ && trims_.owed == 0 && pressure_ == MemoryPressure::kNone;
  mutex_.Unlock();
  if (!is_done || parts_.live.count() != 0) return due;
  // An activation is counted before it reads this time. So it sets a timer, or is seen below.
  reading_old_at_ = Time::min();
  return parts_.live.count() == 0 ? kNever : due;
}

Time MemoryBound::Look(Time now) {
  const MemoryReading reading = Read();
  const auto grains = static_cast<size_t>(parts_.live.count());
  const Duration lifetime = LifetimeOf(reading, parts_.services.scheduler().worker_count());
  gate_.OnReading(reading, now);
  Report(reading, grains, now);
  shedder_.OnReading(reading, now);
  GiveBack(reading, grains, now);
  const bool has_work = gate_.has_waiting() || shedder_.is_in_round();
  const Time ended = parts_.services.clock().Now();  // a long look must not be followed by the next
  reading_old_at_ = TimeAfter(ended, lifetime);
  return TimeAfter(ended, has_work ? kTimerPauseWithWork : std::max(lifetime, kTimerPauseMin));
}

MemoryReading MemoryBound::Read() {
  const EvictionOptions& options = parts_.services.options().eviction;
  if (options.memory_used != nullptr)
    return {options.memory_used(), options.memory_max, "memory_max"};
  // jemalloc keeps even large freed blocks for a moment. No grain must end because of those.
  const MemoryReading reading = memory_.Read();
  return reading.Reaches(kShedMark) && PurgeHeap() ? memory_.Read() : reading;
}

void MemoryBound::Stop() {
  const absl::MutexLock lock(&mutex_);
  is_stopped_ = true;
  timer_.reset();
  gate_.Stop();
}

// ---- Freed memory

void MemoryBound::GiveBack(const MemoryReading& reading, size_t grains, Time now) {
  if (mass_end_.HasFallen(grains)) {
    parts_.ended.Shrink(kKeptAfterMassEnd);
    parts_.services.sender_epochs().Compact();
  }
  if (parts_.services.options().eviction.memory_used != nullptr) return;
  trims_.grains_max = std::max(trims_.grains_max, grains);
  trims_.used_min = std::min(trims_.used_min, reading.used);
  const size_t gone = trims_.grains_max - grains;
  const bool will_help = gone >= kTrimAfterGrains || trims_.has_helped ||
                         reading.used >= trims_.used_min + kTrimAfterGrowth;
  if (gone > trims_.grains_max / 4 && will_help) trims_.owed = kTrimsPerFall;
  const uint64_t shed = shed_;
  // A scan over large grains fills the tables of epochs, although few are active at a time.
  if (shed / kShedPerMassEnd != trims_.shed / kShedPerMassEnd)
    (void)mass_end_.HasFallen(std::max(grains, kMassEndMin));
  const bool is_pressed = reading.Reaches(kShedMark);
  const bool is_due = (trims_.owed > 0 || gate_.is_closed()) && trims_.last <= now - kTrimEvery;
  if (is_due) FreeSpareBlocks(parts_.services.scheduler().depot());
  if (!(is_due || (is_pressed && shed != trims_.shed)) || !ReturnFreedMemory()) return;
  const size_t used = Read().used;
  trims_ = {.grains_max = grains,
            .used_min = used,
            .shed = shed,
            .has_helped = used + kTrimHelpsFrom <= reading.used,
            .owed = std::max(trims_.owed - 1, 0),
            .last = now};
}

// ---- Reports

void MemoryBound::Report(const MemoryReading& reading, size_t grains, Time now) {
  const MemoryPressure pressure = PressureOf(reading);
  used_ = reading.used;
  pressure_ = pressure;
  limit_ = reading.limit;
  if (pressure == MemoryPressure::kNone) return;
  if (pressure <= reported_ && reported_at_ > now - kReportEvery) return;
  reported_ = pressure;
  reported_at_ = now;
  const bool refuses = pressure == MemoryPressure::kRefuses;
  parts_.services.logger().Log(refuses ? LogLevel::kError : LogLevel::kWarn,
                               refuses ? "memory is nearly full, so new grains are refused"
                                       : "memory is low, so idle grains end early",
                               {{"used_mib", reading.used >> 20},
                                {"limit_mib", reading.limit >> 20},
                                {"limit", reading.source},
                                {"grains", grains},
                                {"advice", kMemoryAdvice}});
}

void MemoryBound::AddMetrics(MetricsSnapshot& snapshot) const {
  if (limit_ == 0) return;
  const auto add = [&](std::string_view name, MetricKind kind, auto value, std::string_view help) {
    snapshot.metrics.push_back(
        {.name = name, .kind = kind, .value = static_cast<double>(value), .help = help});
  };
  using enum MetricKind;
  add(kMemoryUsedMetric, kGauge, used_.load(), "Memory that counts against the limit.");
  add(kMemoryLimitMetric, kGauge, limit_.load(), "Memory that this process may use.");
  add(kMemoryPressureMetric, kGauge, static_cast<int>(pressure_.load()),
      "1 while idle grains end early for lack of memory, 2 while new ones are refused.");
  add("quern_memory_shed_grains_total", kCounter, shed_.load(),
      "Idle grains that have ended early for lack of memory.");
  add("quern_memory_refusals_total", kCounter, gate_.refusals(),
      "Activations that were refused for lack of memory.");
}

}  // namespace quern::internal
