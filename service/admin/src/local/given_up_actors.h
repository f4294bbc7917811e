// GivenUpActors remembers the actors of one node that have failed and could not restart, until another actor
// runs at their path or an operator dismisses them. Thread-safe.

#ifndef QUERN_ADMIN_SRC_LOCAL_GIVEN_UP_ACTORS_H_
#define QUERN_ADMIN_SRC_LOCAL_GIVEN_UP_ACTORS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/event_stream.h"
#include "quern/runtime/inspection.h"

namespace quern::admin {

class GivenUpActors {
 public:
  static constexpr size_t kKeptMax = 100;  // the oldest one gives way

  struct Actor {
    std::string path;
    std::string because;
    Time at;
  };

  explicit GivenUpActors(System& system);

  // Returns those that have no successor, the oldest first.
  std::vector<Actor> Missing();

  // Forgets those at or below a path, and returns their number.
  size_t Dismiss(std::string_view path);

 private:
  Inspector& inspector_;
  absl::Mutex mutex_;
  std::deque<Actor> actors_ ABSL_GUARDED_BY(mutex_);
  StatusOr<EventSubscription> subscription_;  // last: it uses the members above
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_GIVEN_UP_ACTORS_H_
