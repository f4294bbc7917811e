// The parts that the record of a grain has beside its value: replies, events and JSON. They go into the
// write of the value, whatever the class of the state is (docs/internals/record-parts.md). It does no I/O.
// Owner only.

#ifndef QUERN_RUNTIME_SRC_GRAIN_RECORD_PARTS_H_
#define QUERN_RUNTIME_SRC_GRAIN_RECORD_PARTS_H_

#include <string>

#include "grain/new_events.h"
#include "grain/stored_replies.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/state_store.h"

namespace quern::internal {

class RecordParts {
 public:
  // Returns true if the kind has such parts, or the record still has some.
  static bool AreNeeded(const GrainOptions& options, const StateSnapshot& stored);

  // Takes its marks out of the record. `options` must outlive this object.
  void Load(const GrainOptions& options, bool exists, StateSnapshot& stored);

  NewEvents& events() { return events_; }
  StoredReplies& replies() { return replies_; }

  // Returns the JSON of a value, or "" if the kind keeps none or `schema` is null.
  StatusOr<std::string> JsonOf(const Schema* schema, std::string_view bytes) const;

  // Returns what goes with a new value: its JSON, the new events and their marks.
  StatusOr<StateSnapshot> TakeChanges(const Schema* schema, const void* value);
  void UseChanges(StateSnapshot changes) { changes_ = std::move(changes); }

  // Completes a record. The events of the last changes go only into the first one.
  void AddTo(StateSnapshot& snapshot);
  void AddJsonTo(StateSnapshot& snapshot) const { snapshot.json = changes_.json; }
  // Returns the last record again, with the present replies.
  StateSnapshot Repeat();
  // Returns true if a cleared value must leave its record.
  bool NeedRecord() const { return events_.saved() != 0 || !replies_.empty(); }

 private:
  StatusOr<std::string> JsonOfValue(const Schema* schema, const void* value) const;

  const GrainOptions* options_ = nullptr;  // null until the state is loaded
  NewEvents events_;
  StoredReplies replies_;
  StateSnapshot changes_;
  StateSnapshot last_;  // without replies, events and JSON; only for a kind that keeps replies
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_RECORD_PARTS_H_
