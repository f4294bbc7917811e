// The part of History and Journal that does not depend on their types. Its methods have the contracts of
// those classes. Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_EVENT_LOG_H_
#define QUERN_RUNTIME_INTERNAL_EVENT_LOG_H_

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/history_store.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/state.h"

namespace quern {
struct GrainOptions;
}

namespace quern::internal {

class Cell;
class NewEvents;
struct KindDescription;

struct HistoryEventType {
  std::string_view (*name)();
  const Schema* schema;  // null if it has a Codec of its own
  Sign sign = {};
};
using EventTypes = std::span<const HistoryEventType>;

// Notes the events of a History of this program. Only before main(). Returns true.
bool RegisterHistory(EventTypes types);
// Returns the names of the events that each History of this program lists. Thread-safe.
std::vector<std::vector<std::string_view>> RegisteredHistories();

class EventLog {
 public:
  explicit EventLog(GrainBase* grain, EventTypes types = {});

  // The next save fails with `encoded` if that is an error.
  void Append(const HistoryEventType& type, std::string data, const Status& encoded);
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

  // Returns true if the value may have more than its events have made, because a State has saved it. Suspends.
  StatusOr<bool> MayHaveFormerState() const;
  void ForgetFormerState();

 private:
  Record& record() const;
  NewEvents& events() const;

  GrainBase& grain_;
};

// Implements EventLog::Read().
Status ReadSavedEvents(Record& record, EventRange range,
                       const std::function<Status(const StoredEvent&)>& visit);

// Returns the store of a kind, or null if it is not hosted. `any_grain` is the cell of a Ref from
// System::Grain(). Thread-safe.
StateStore* HostedStoreOf(const Cell& any_grain, std::string_view kind);
// The same for its options.
const GrainOptions* HostedOptionsOf(const Cell& any_grain, std::string_view kind);

// Applies KindDescription::Restate() to an event, and fails likewise.
Status RestateEvent(const KindDescription& description, EventTypes types, StoredEvent& event);
// Returns FAILED_PRECONDITION for an event whose type the program does not list.
Status UnknownEvent(const StoredEvent& event);
// Returns DATA_LOSS for an event that does not decode.
Status UnreadableEvent(const StoredEvent& event, const Status& why);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_EVENT_LOG_H_
