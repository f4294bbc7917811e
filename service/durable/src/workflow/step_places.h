// StepPlaces bounds the open steps of a System, because each keeps a fiber. The steps of one kind and name form a
// line, which may take a place only while it has fewer than are free. So a provider that hangs gets at most half of
// the places, the next one half of the rest, and some are always left (dynamic thresholds; Choudhury and Hahne,
// 1998). A kind has such a bound too, for steps whose names vary.
//
// A workflow without a place ends its run and joins its line. It gets a Resume when a place is reserved for it. The
// lines are in memory, so its record also has a time at which it tries by itself. Thread-safe.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_STEP_PLACES_H_
#define QUERN_DURABLE_SRC_WORKFLOW_STEP_PLACES_H_

#include <cstddef>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/system_service.h"

namespace quern::workflow {

class StepPlaces final : public SystemService {
 public:
  explicit StepPlaces(System& system);
  void Stop() override {}

  // Takes the place that is reserved for the workflow, or a free one if no other waits for it.
  bool Take(const GrainId& workflow, std::string_view step);
  void Release(const GrainId& workflow, std::string_view step);
  // Returns true if workflows wait for such a place.
  bool IsWanted(const GrainId& workflow, std::string_view step);

  // Returns the number of workflows that wait on this node.
  size_t Join(const GrainId& workflow, std::string_view step);
  bool HasReservation(const GrainId& workflow);

 private:
  struct StepLine {
    size_t open = 0;
    std::deque<std::string> waiting;  // keys
  };
  using StepLines = std::map<std::string, StepLine, std::less<>>;
  struct Kind {
    size_t open = 0;
    StepLines lines;
    std::deque<StepLines::iterator> turns;  // the lines in which workflows wait
  };
  struct Reservation {
    std::string step;
    Time until;
  };

  bool HasRoom(const Kind& kind) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Occupy(Kind& kind, StepLine& line) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Vacate(const std::string& kind, std::string_view step) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Reserves the free places for waiting workflows, and resumes those.
  void CallWaiting() ABSL_LOCKS_EXCLUDED(mutex_);
  // Takes back the places of workflows that have not come. Returns false once no workflow waits.
  bool OnTick();

  System& system_;
  absl::Mutex mutex_;
  size_t free_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, Kind> kinds_ ABSL_GUARDED_BY(mutex_);
  std::set<GrainId> waiting_ ABSL_GUARDED_BY(mutex_);
  std::map<GrainId, Reservation> reserved_ ABSL_GUARDED_BY(mutex_);
  bool ticks_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_STEP_PLACES_H_
