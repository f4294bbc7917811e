// The state of a workflow's grain, and the messages of the actor that runs its code
// (docs/internals/durable-work.md). These structs are stored and sent. Users never include this header.

#ifndef QUERN_WORKFLOW_INTERNAL_RECORD_H_
#define QUERN_WORKFLOW_INTERNAL_RECORD_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/state_store.h"
#include "quern/workflow/api.h"
#include "quern/workflow/internal/value.h"

namespace quern::workflow {

// The result of a step or of the workflow.
struct Outcome {
  static Outcome Of(Bytes result);
  Status status() const;
  Value value() const { return {bytes, sign}; }
  Bytes result() const { return code == 0 ? Bytes(value()) : status(); }

  int32_t code = 0;        // an absl::StatusCode
  std::string bytes = {};  // the value, or the text of the error
  internal::Sign sign = {};
  std::string provider = {};  // the payload kProviderPayload of the error
};

// A Doubt says what attempts without a recorded result may have done.
struct Doubt {
  void Add(const Doubt& other);

  std::optional<WallTime> since = {};  // unset if they have had no effect
  bool may_have_committed = false;     // a transaction other than that of Flow::Transact()
};

enum class Sort : uint8_t { kStep, kTransaction, kSleep, kSignal };

struct Entry {
  std::string name = {};
  Sort sort = Sort::kStep;
  std::string type = {};  // the name of the signal, or a letter for the form of the result
  bool has_ended = false;
  Outcome outcome = {};  // until then, that of the last attempt
  uint32_t failures = 0;
  WallTime due = {};
  bool cancellable = true;
  WallTime began = {};
  WallTime changed = {};  // when it got its due time, or ended
  std::string last_failure = {};
  Doubt doubt = {};
  // The due time by a clock that has been set back to before `changed`. It counts only for such a clock.
  std::optional<WallTime> due_if_behind = {};
};

// The ended steps of a large All(), which have no entries.
struct FanOut {
  bool HasEnded(uint32_t position) const;
  void NoteEnded(uint32_t position, bool has_failed);

  std::string name = {};
  std::string type = {};
  uint32_t count = 0;
  std::map<uint32_t, uint32_t> ended =
      {};  // ranges of positions: the first, and the one behind the last
  uint32_t count_ended = 0;
  uint32_t count_failed = 0;
  bool is_cancelled = false;  // so are the steps that had not begun
  WallTime began = {};
  WallTime changed = {};
};

// A Chunk has outcomes of such steps, in the order of their ends, without those that are OK and empty. The chunks lie in
// a StoredMap, so that a save costs only what it adds.
struct Chunk {
  std::vector<uint32_t> positions = {};
  std::vector<Outcome> outcomes = {};
};

struct Signal {
  std::string type = {};
  std::string bytes = {};
  WallTime arrived = {};
  internal::Sign sign = {};
};

enum class Stage : uint8_t { kUnstarted, kWaiting, kRunning, kEnded };
// kDeferred: the step at which it arrived has ended, so it waits for a sleep or a signal.
enum class Cancellation : uint8_t { kNone, kRequested, kDelivered, kDeferred };

struct Record {
  Stage stage = Stage::kUnstarted;
  std::string id = {};  // random, and new after a restart
  uint32_t version = 0;
  uint64_t digest = 0;  // of the first input
  WallTime started = {};
  std::string input = {};
  std::map<uint32_t, Entry> entries = {};  // by position
  std::vector<Signal> signals = {};
  // When a waiting workflow runs, whatever its entries say; when a running one is looked after; when any other expires.
  std::optional<WallTime> due = {};
  uint32_t recoveries = 0;
  Cancellation cancellation = Cancellation::kNone;
  std::string stall = {};
  bool needs_retry = false;  // only RetryWorkflow ends the stall
  Outcome result = {};
  std::optional<WallTime> scheduled = {};  // a schedule wakes the grain at this time
  internal::Sign input_sign = {};
  std::optional<WallTime> ended = {};
  Doubt doubt =
      {};  // about the first call that has not ended; a running workflow assumes the worst
  bool is_queued = false;
  std::map<uint32_t, FanOut> fan_outs = {};  // by their first position
  uint64_t chunk_bytes = 0;
};

// The result of a single step. It travels with the run's next message, so that both take one write.
struct Done {
  uint32_t position = 0;
  Entry entry = {};
};

// Records an attempt, or that the first one is about to begin. The reply is the result that the position had before, if any.
struct Note {
  uint64_t run = 0;  // 0: any run of the workflow `id`
  std::string id = {};
  uint32_t position = 0;
  Entry entry = {};
  uint32_t begun = 0;  // the number of calls so far; parallel steps may have no entry yet
  // The name and size of the large All() of this step, which ends at `begun`; 0 for any other step.
  std::string all_name = {};
  uint32_t all_count = 0;
  std::optional<Done> done = {};
};
struct Noted {
  std::optional<Outcome> earlier = {};
};

// Ends a run of the code.
struct End {
  // kYields: it can continue at once, but not here. kQueues: its next step has found no place.
  enum Cause : uint8_t { kWaits, kReturned, kStalls, kRestarts, kYields, kQueues };

  uint64_t run = 0;
  Cause cause = kWaits;
  Outcome outcome =
      {};  // the result, the stall, the next input, or the name of the step that queues
  // A sleep or signal that has no entry yet, or the step that has stalled.
  std::map<uint32_t, Entry> wait = {};
  Doubt doubt = {};
  std::optional<Done> done = {};
};

struct Resume {};

// Returns what DescribeWorkflow would, from the record in a store. Sets `result` if Run() has returned a value.
// Thread-safe.
//   NOT_FOUND  It is not that of a started workflow.
StatusOr<WorkflowInfo> DescribeStored(StateSnapshot snapshot,
                                      std::optional<Value>* result = nullptr);

}  // namespace quern::workflow

#endif  // QUERN_WORKFLOW_INTERNAL_RECORD_H_
