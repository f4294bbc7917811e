#include "coordination/session_records.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/process_id.h"

namespace quern::cluster {

template <typename Handler>
auto SessionRecords::Posted(Handler handler) {
  return [post = node_.post, alive = std::weak_ptr(alive_),
          handler = std::move(handler)](auto result) {
    post([alive, handler, result = std::move(result)] {
      if (!alive.expired()) handler(result);
    });
  };
}

void SessionRecords::After(Duration delay, std::function<void()> closure) {
  node_.executor.PostAfter(std::max(delay, Duration::zero()),
                           [alive = std::weak_ptr(alive_), run = std::move(closure)] {
                             if (!alive.expired()) run();
                           });
}

std::string SessionRecords::KeyOf(const std::string& process) const {
  return keys_.Key("lock_session", ToHex(ProcessIdFromBytes(process)));
}

void SessionRecords::Read(const std::string& process, ReadDone done) {
  auto answered = [done = std::move(done)](const StatusOr<Record>& read) {
    if (absl::IsNotFound(read.status())) return done(StoredSession());
    if (!read.ok()) return done(std::nullopt);
    StoredSession state{.revision = read->revision};
    if (!state.value.ParseFromString(read->value)) state.value.Clear();
    done(state);
  };
  node_.plane.Get(Table::kControl, KeyOf(process), node_.lease.renew_every,
                  Posted(std::move(answered)));
}

void SessionRecords::Write(const std::string& process, const StoredSession& next, WriteDone done) {
  auto answered =
      Posted([this, process, value = next.value, done = std::move(done)](const CasResult& result) {
        if (result.outcome == CasOutcome::kApplied)
          return done(true, StoredSession{value, result.revision});
        Read(process, [done](const std::optional<StoredSession>& state) { done(false, state); });
      });
  const Duration timeout = node_.lease.renew_every;
  if (next.revision == 0) {
    node_.plane.Create(Table::kControl, KeyOf(process), next.value.SerializeAsString(), timeout,
                       std::move(answered));
  } else {
    node_.plane.Update(Table::kControl, KeyOf(process), next.value.SerializeAsString(),
                       next.revision, timeout, std::move(answered));
  }
}

}  // namespace quern::cluster
