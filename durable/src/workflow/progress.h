// Progress is the state machine of a workflow's record at one moment. It does no I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_PROGRESS_H_
#define QUERN_DURABLE_SRC_WORKFLOW_PROGRESS_H_

#include <optional>
#include <string>

#include "quern/runtime/random.h"
#include "quern/workflow/internal/host.h"

namespace quern::workflow {

// Returns when the grain has to act next without a message, if ever.
std::optional<WallTime> NextAction(const Record& record);
bool IsUnderWay(const Record& record);
StatusOr<WorkflowInfo> Describe(const Record& record);
Status NotStarted();

class Progress {
 public:
  Progress(Record& record, const Program& program, WallTime now, Random& random)
      : record_(record), program_(program), now_(now), random_(random) {}

  // These fail as the messages do, and then change nothing. Start() returns false if it has joined.
  StatusOr<bool> Start(Value input, uint64_t digest);
  Status AddSignal(std::string_view type, Value signal);
  void Retry();

  //   OUT_OF_RANGE  The record is full.
  StatusOr<Noted> Take(const Note& note);
  void Take(const End& end);

  // Call these for a record that says kRunning, after an orderly end of that run and after any other.
  void Interrupt() { Wait(now_); }
  void Recover();

  // Ends the waits that are over, and returns true if the code has to run now. Otherwise it changes nothing.
  bool BeginRun();

 private:
  void Begin(Value input);
  void Finish(Outcome result);
  void Wait(std::optional<WallTime> due);
  void Stall(std::string why, bool needs_retry);
  // Returns true if the entry no longer holds the code up.
  bool Resolve(Entry& entry);

  Record& record_;
  const Program& program_;
  const WallTime now_;
  Random& random_;
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_PROGRESS_H_
