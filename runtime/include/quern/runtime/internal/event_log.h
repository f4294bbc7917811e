// The part of History and Journal that does not depend on their types. Its methods have the contracts of
// those classes. Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_EVENT_LOG_H_
#define QUERN_RUNTIME_INTERNAL_EVENT_LOG_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "quern/runtime/history_store.h"
#include "quern/runtime/state.h"

namespace quern::internal {

class Cell;
class NewEvents;

class EventLog {
 public:
  explicit EventLog(GrainBase* grain) : grain_(*grain) {}

  // `schema` describes `data`, or is null. The next save fails with `encoded` if that is an error.
  void Append(std::string_view type, const Schema* schema, std::string data, const Status& encoded);
  // Makes the next save fail.
  void Fail(const Status& why);
  void DeleteUpTo(uint64_t number);

  const std::string& key() const;
  uint64_t last() const;
  uint64_t deleted() const;
  // Returns true if events were appended since the last save.
  bool has_unsaved() const;
  bool keeps_json() const;

  // Calls `visit` for the saved events of the range, in order, and returns the first error. Suspends.
  //   DATA_LOSS  The store lacks one of them.
  Status Read(EventRange range, const std::function<Status(const StoredEvent&)>& visit) const;

  // Notes that the value of the next save lacks the last `count` events.
  void SetAfterSnapshot(uint64_t count) const;

 private:
  Record& record() const;
  NewEvents& events() const;

  GrainBase& grain_;
};

// Returns the store of a kind, or null if it is not hosted. `any_grain` is the cell of a Ref from
// System::Grain(). Thread-safe.
StateStore* HostedStoreOf(const Cell& any_grain, std::string_view kind);

// Returns FAILED_PRECONDITION for an event whose type the program does not list.
Status UnknownEvent(const StoredEvent& event);
// Returns DATA_LOSS for an event that does not decode.
Status UnreadableEvent(const StoredEvent& event, const Status& why);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_EVENT_LOG_H_
