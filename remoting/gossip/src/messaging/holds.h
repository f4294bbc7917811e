// The holds that slow recipients have put on this member's reliable messages, each for one type
// (docs/internals/wire.md). A hold ends by itself unless its recipient renews it.
//
// Thread-safe.

#ifndef QUERN_GOSSIP_SRC_MESSAGING_HOLDS_H_
#define QUERN_GOSSIP_SRC_MESSAGING_HOLDS_H_

#include <atomic>
#include <map>
#include <span>
#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/gossip/member.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

class Holds {
 public:
  explicit Holds(const Clock& clock) : clock_(clock) {}

  // Begins or renews a hold, or ends it.
  void Set(const MemberId& recipient, const std::string& type, bool is_held);
  void Forget(const MemberId& recipient);

  // Returns RESOURCE_EXHAUSTED while a hold applies. `to` may be kEverybody.
  Status Check(const MemberId& to, const std::string& type, std::span<const MemberId> except = {});

 private:
  const Clock& clock_;
  absl::Mutex mutex_;
  std::map<std::pair<std::string, MemberId>, Time> ends_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> is_empty_ = true;  // spares senders the lock
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MESSAGING_HOLDS_H_
