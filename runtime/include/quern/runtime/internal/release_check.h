// A ReleaseCheck lists what this program would refuse of the stored data of one kind. It changes nothing.
//
// Users never include this header. For a single thread.

#ifndef QUERN_RUNTIME_INTERNAL_RELEASE_CHECK_H_
#define QUERN_RUNTIME_INTERNAL_RELEASE_CHECK_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/state.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

// The types that an outbox lists, by their names. Bare integers share one name.
using OutboxTypes = std::multimap<std::string, Sign>;

struct GrainKind;
struct RecordContent;

// Marks a System whose kinds are hosted only for a check, so that no projection starts.
struct CheckingSystem final : SystemService {
  // Returns what this program would refuse of a stored value, beyond its decoding.
  using ValueCheck = std::function<Status(const GrainId& id, std::string_view bytes)>;

  explicit CheckingSystem(System& /*system*/) {}
  void Stop() override {}

  std::atomic<bool> is_set = false;
  std::map<std::string, ValueCheck>
      value_checks;  // by kind; only for the thread that has set `is_set`
};

class ReleaseCheck {
 public:
  // Returns the kinds of the program's own that `system` hosts.
  static std::vector<std::string> KindsOf(System& system);

  // Constructs one grain of the kind outside the System, as a unit test does. `system` must outlive the result.
  //   NOT_FOUND  The kind has no State.
  //   UNKNOWN    The constructor has thrown.
  static StatusOr<ReleaseCheck> Begin(System& system, const std::string& kind,
                                      const KindDescription& description);

  // Tells a Begin() on this thread, if any, which types the outbox of its grain lists.
  static void NoteOutbox(OutboxTypes types);

  // Reads one stored state, as its activation would, with its maps, waiting messages and replies. Rows beside the
  // record must be folded into it.
  void Add(const StoredState& state);

  size_t states() const { return states_; }
  // Returns one text per cause.
  std::vector<std::string> Refusals() const;
  // Returns what would be refused of the states and messages that the last release can write, unless a state has it.
  std::vector<std::string> Risks() const;
  // Returns what would be refused only until the background work has finished.
  std::vector<std::string> Delays() const;

 private:
  struct Refused {
    size_t count = 0;
    std::string first_key;
  };

  ReleaseCheck(System& system, const GrainKind& kind, KindRelease release, const ValueType& type,
               const KindDescription& before);

  // Sets `bytes` to the value as this program would save it, if it is a struct.
  Status ReadValueOf(const GrainId& id, RecordContent& record, std::string& bytes) const;
  Status ReadParts(const RecordContent& record) const;
  Status NoteUniqueValues(const std::string& key, const std::string& bytes);

  System* system_;
  const GrainKind* kind_;
  std::optional<OutboxTypes> outbox_types_;
  KindRelease release_;
  ValueType type_;
  KindDescription before_;
  KindDescription after_;  // this program has started
  size_t states_ = 0;
  std::map<std::string, std::map<std::string, std::string>> holders_;  // by unique field and value
  std::map<std::string, Refused> refused_;                             // by the message
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_RELEASE_CHECK_H_
