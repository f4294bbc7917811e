#include "grain/memory_gate.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "grain/memory_marks.h"
#include "messaging/handler_error.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/support/backoff.h"

namespace quern::internal {
namespace {

using std::chrono::seconds;

constexpr Duration kAsksWaitFor = seconds(2);  // after the gate has closed
constexpr Duration kAskReserve = seconds(1);   // an ask waits only if it then has this much left
// The milliseconds that an ask in a cluster needs for another attempt: at first, and after kAsksWaitFor.
constexpr std::string_view kAttemptSoon = "1000";
constexpr std::string_view kAttemptNever = "4000000000";
constexpr size_t kWokenPerReading = 8192;
constexpr size_t kPassesMax = 256;   // per reading
constexpr size_t kProbeShare = 256;  // of the limit
constexpr support::Backoff kProbeBackoff(seconds(1), std::chrono::hours(1));
constexpr Duration kTellsWaitFor = seconds(1);

// Marks the refusal of an ask, so that a feed repeats its value.
Status NotStarted(Status refusal, const GrainId& id) {
  return WithCause(std::move(refusal), ErrorCause::kNotStarted, id.ToString());
}

// Refuses the asks that cannot wait until `refuses_from`. Returns how many have no answer.
size_t RefuseAsks(const std::vector<Envelope*>& asks, Time refuses_from, Time now,
                  const Status& why) {
  size_t open = 0;
  for (Envelope* ask : asks) {
    if (ask->ask_state.load(std::memory_order_relaxed) != 0) continue;
    if (now < refuses_from && ask->ask().deadline > TimeAfter(refuses_from, kAskReserve)) {
      ++open;
    } else {
      FailAsk(ask, (ask->flags & Envelope::kActed) != 0 ? AfterEffects(why) : why);
    }
  }
  return open;
}

}  // namespace

Status MemoryGate::CheckWhileClosed(const GrainId& id, const Envelope& message) {
  const bool is_refused = message.is_ask() ? clock_.Now() >= refuses_from_.load() : is_full_.load();
  if (!is_refused || !IsProgramKind(id.kind)) return absl::OkStatus();
  ++refusals_;
  return message.is_ask() ? NotStarted(Refusal(id), id)
                          : absl::ResourceExhaustedError(Shortage(id));
}

// Quern's own grains do the work of handlers that have begun, and stateless workers load nothing.
StoreTurn::Verdict MemoryGate::AdmitWhileClosed(Activation& activation, Turn& turn) {
  using enum StoreTurn::Verdict;
  const GrainKind& kind = activation.kind();
  const Time refuses_from = refuses_from_;
  if (refuses_from == kNever || !IsProgramKind(kind.kind) || kind.options.stateless_workers > 0)
    return kBegin;
  const Time now = clock_.Now();
  activation.store_turn().ForgetAsks();
  const std::vector<Envelope*> asks = activation.messages().Asks();
  const GrainId& id = activation.grain_id();
  const size_t open =
      asks.empty() ? 0 : RefuseAsks(asks, refuses_from, now, NotStarted(Refusal(id), id));
  const size_t messages = activation.acceptance().waiting();
  const bool has_tells = messages > asks.size();
  {
    const absl::MutexLock lock(&mutex_);
    waiting_.erase(activation.id());
    if (!is_closed()) return kBegin;  // OnReading() has not seen this one
    if (passes_ > 0 && (has_tells || (messages == 0 && now < tells_wait_until_))) {
      --passes_;
      return kBegin;
    }
    if (!has_tells && open == 0) {
      ++refusals_;
      return kGiveWay;
    }
    waiting_.emplace(activation.id(), CellPtr<Activation>::Share(&activation));
  }
  activation.store_turn().WaitUntil(turn, open == 0 ? kNever : refuses_from);
  return kWait;
}

std::string MemoryGate::Shortage(const GrainId& id) const {
  const absl::MutexLock lock(&mutex_);
  return absl::StrCat("activate ", id.ToString(), ": the process uses ", reading_.used >> 20,
                      " of ", reading_.limit >> 20, " MiB of memory (the limit is ",
                      std::string(reading_.source), "); try again later, or raise the limit");
}

Status MemoryGate::Refusal(const GrainId& id) const {
  const bool lasts = clock_.Now() >= refuses_from_.load();
  return WithCause(WithCause(absl::UnavailableError(Shortage(id)), ErrorCause::kNoMemory),
                   ErrorCause::kStoreBusy, lasts ? kAttemptNever : kAttemptSoon);
}

void MemoryGate::OnReading(const MemoryReading& reading, Time now) {
  std::vector<CellPtr<Activation>> woken;
  {
    const absl::MutexLock lock(&mutex_);
    reading_ = reading;
    is_full_ = reading.Reaches(kFullMark);
    if (reading.Reaches(kRefuseMark)) {
      if (!is_closed()) refuses_from_ = TimeAfter(now, kAsksWaitFor);
      passes_ = !waiting_.empty() || now < tells_wait_until_ ? NextPasses(now) : 0;
    } else {
      refuses_from_ = kNever;
      probe_ = {};
      passes_ = 0;
    }
    while (!waiting_.empty() && woken.size() < (is_closed() ? passes_ : kWokenPerReading))
      woken.push_back(std::move(waiting_.extract(waiting_.begin()).mapped()));
  }
  for (const CellPtr<Activation>& activation : woken)
    activation->Signal(activation->store_turn().signal());
}

// As in a slow start, the passes double while all are used.
size_t MemoryGate::NextPasses(Time now) {
  if (reading_.used > probe_.ceiling) {
    probe_.passes = 0;
    if (now < probe_.rises_at) return 0;
    probe_.ceiling = reading_.used + reading_.limit / kProbeShare;
    probe_.rises_at = TimeAfter(now, kProbeBackoff.At(probe_.rises++));
  }
  if (passes_ == 0) probe_.passes = std::clamp<size_t>(2 * probe_.passes, 1, kPassesMax);
  return probe_.passes;
}

void MemoryGate::NoteWaitingTells() {
  if (!is_closed()) return;
  const Time until = TimeAfter(clock_.Now(), kTellsWaitFor);
  const absl::MutexLock lock(&mutex_);
  tells_wait_until_ = until;
}

bool MemoryGate::has_waiting() const {
  const absl::MutexLock lock(&mutex_);
  return !waiting_.empty() || passes_ > 0;
}

void MemoryGate::Stop() {
  std::map<uint64_t, CellPtr<Activation>> waiting;
  const absl::MutexLock lock(&mutex_);
  refuses_from_ = kNever;
  waiting.swap(waiting_);
}

}  // namespace quern::internal
