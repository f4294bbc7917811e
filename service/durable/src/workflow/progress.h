// Progress is the state machine of a workflow's record at one moment. It does no I/O. Owner only.

#ifndef QUERN_DURABLE_SRC_WORKFLOW_PROGRESS_H_
#define QUERN_DURABLE_SRC_WORKFLOW_PROGRESS_H_

#include <chrono>
#include <optional>
#include <string>

#include "quern/runtime/random.h"
#include "quern/runtime/stored_map.h"
#include "quern/workflow/internal/host.h"

namespace quern::workflow {

using Chunks = StoredMap<uint32_t, Chunk>;

// A clock that is further behind a time that it has written has been set back.
inline constexpr Duration kClockStepMin = std::chrono::minutes(1);
inline constexpr Duration kQueuedWaitMax = std::chrono::minutes(10);

// Returns when the grain has to act next without a message, if ever.
std::optional<WallTime> NextAction(const Record& record);
WallTime DueOf(const Entry& entry);
bool IsUnderWay(const Record& record);
bool AwaitsCancellation(const Record& record);

// Return the room that the outcome of a step of a large All() takes, and that a record has for more of them.
size_t ChunkBytesOf(const Outcome& outcome);
size_t RoomForChunks(const Record& record, bool keeps_rows);
Status NoRoomForChunks();

class Progress {
 public:
  Progress(Record& record, Chunks& chunks, const Program& program, WallTime now, Random& random)
      : record_(record), chunks_(chunks), program_(program), now_(now), random_(random) {}

  // These fail as the messages do, and then change nothing. Start() returns false if it has joined.
  StatusOr<bool> Start(Value input, uint64_t digest);
  Status AddSignal(std::string_view type, Value signal);
  Status Cancel();
  Status Retry();

  //   OUT_OF_RANGE  The record is full.
  StatusOr<Noted> Take(const Note& note);
  // Fails in the same way if it has stalled the workflow for the result of the last step.
  Status Take(const End& end);
  // Lets a workflow that has queued run after this time, if it is not called earlier.
  void QueueFor(Duration wait);

  // Call these for a record that says kRunning, after an orderly end of that run and after any other.
  void Interrupt() { Wait(WallTime()); }
  void Recover();

  // Gives the waits that a clock has begun while it was ahead a time by this one. Returns true if any has changed.
  bool NoteClock();
  // Ends the waits that are over. If the code has to run now, it returns the doubt about its first open call.
  // Otherwise it changes nothing.
  std::optional<Doubt> BeginRun();

 private:
  Status Take(const std::optional<Done>& done);
  void EndRun(const End& end);
  void Begin(Value input);
  void Finish(Outcome result);
  void Wait(std::optional<WallTime> due);
  void Stall(std::string why, bool needs_retry);
  // Returns the FanOut of a step of a large All(), which the first one adds.
  FanOut& FanOutOf(const Note& note);
  void Fold(FanOut& all, const Note& note);
  void ForgetChunks();
  // Returns true if the entry no longer holds the code up.
  bool Resolve(uint32_t position, Entry& entry);

  Record& record_;
  Chunks& chunks_;
  const Program& program_;
  const WallTime now_;
  Random& random_;
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_PROGRESS_H_
