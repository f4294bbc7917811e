// The state of a workflow's grain, and the messages of the actor that runs its code
// (docs/internals/workflows.md). These structs are stored and sent. Users never include this header.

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

  int32_t code = 0;        // an absl::StatusCode
  std::string bytes = {};  // the value, or the text of the error
  internal::Sign sign = {};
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
};

// Records an attempt. The reply is the result that the position had before, if any.
struct Note {
  uint64_t run = 0;  // 0: any run of the workflow `id`
  std::string id = {};
  uint32_t position = 0;
  Entry entry = {};
  uint32_t begun = 0;  // the number of calls so far; parallel steps may have no entry yet
};
struct Noted {
  std::optional<Outcome> earlier = {};
};

// Ends a run of the code.
struct End {
  enum Cause : uint8_t { kWaits, kReturned, kStalls, kRestarts };

  uint64_t run = 0;
  Cause cause = kWaits;
  Outcome outcome = {};                 // the result, the stall or the next input
  std::map<uint32_t, Entry> wait = {};  // a sleep or signal that has no entry yet
};

struct Resume {};

// Returns what DescribeWorkflow would, from the record in a store. Sets `result` if Run() has returned a value.
// Thread-safe.
//   NOT_FOUND  It is not that of a started workflow.
StatusOr<WorkflowInfo> DescribeStored(StateSnapshot snapshot,
                                      std::optional<Value>* result = nullptr);

}  // namespace quern::workflow

#endif  // QUERN_WORKFLOW_INTERNAL_RECORD_H_
