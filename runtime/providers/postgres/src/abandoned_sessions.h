// A server process that waits for a standby or a lock does not notice that its socket is closed, and a pooler
// forwards a cancel request only while its client is connected. So AbandonedSessions keeps a connection that was
// given up, and cancels its statement until that has ended (docs/internals/stores.md).
//
// Thread-safe. Its thread starts with the first such connection.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ABANDONED_SESSIONS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ABANDONED_SESSIONS_H_

#include <atomic>
#include <cstddef>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <thread>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>
#include <libpq-fe.h>

#include "quern/runtime/clock.h"

namespace quern::postgres {

// Further connections are closed without a cancel request.
inline constexpr size_t kCancelledSessionsMax = 64;

// Discards the results that have arrived. Returns true if no more will follow. Does not wait.
bool DiscardResults(PGconn* connection);

// Returns true for the warning of a commit whose wait for a standby was cancelled.
bool IsUnreplicatedCommit(const PGresult* notice);

class AbandonedSessions {
 public:
  AbandonedSessions() = default;
  // Waits up to a second for the statements to end.
  ~AbandonedSessions();
  AbandonedSessions(const AbandonedSessions&) = delete;
  AbandonedSessions& operator=(const AbandonedSessions&) = delete;

  // Takes the connection, and closes it once it is not busy. `process` names its server process, or is empty.
  void Close(PGconn* connection, const std::string& process);

  // Returns the server processes of busy or broken connections, until Forget() is called for them.
  std::set<std::string> processes() const;
  void Forget(const std::set<std::string>& processes);

  // Returns true if a statement that was cancelled lately had waited for a synchronous standby.
  bool misses_standby() const { return SystemClock().Now() < misses_standby_until_.load(); }

 private:
  struct Entry {
    std::unique_ptr<PGconn, void (*)(PGconn*)> connection;
    Time since = SystemClock().Now();
    Time cancel_at = since;
    // The thread of a cancel request shares this, and may outlive the entry.
    std::shared_ptr<std::atomic<bool>> is_cancelling = std::make_shared<std::atomic<bool>>(false);
  };

  static void OnNotice(void* self, const PGresult* notice);
  // Returns true if nothing is left of the entry.
  static bool Advance(Entry& entry);
  void Watch();

  std::atomic<Time> misses_standby_until_ = Time::min();
  mutable absl::Mutex mutex_;
  std::list<Entry> entries_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> processes_ ABSL_GUARDED_BY(mutex_);
  Time stop_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  std::thread thread_;  // started under the mutex
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ABANDONED_SESSIONS_H_
