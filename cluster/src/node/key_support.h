// KeySupport knows which hosts ignore idempotency keys. The view has the levels of members. Another host that
// may be older gets a flush before its first call: the versions without keys do not know that message either.

#ifndef QUERN_CLUSTER_SRC_NODE_KEY_SUPPORT_H_
#define QUERN_CLUSTER_SRC_NODE_KEY_SUPPORT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "node/route_flush.h"

namespace quern::cluster {

class KeySupport : public std::enable_shared_from_this<KeySupport> {
 public:
  using Located = std::function<void(StatusOr<Location>)>;

  KeySupport(Locator& locator, remoting::Network& network) : locator_(locator), network_(network) {}

  // Returns true if the host is known to ignore keys. Thread-safe.
  bool IsMissingAt(const remoting::ProcessId& host) const {
    if (const std::optional<uint32_t> level = locator_.LevelOf(host)) return *level < kKeysLevel;
    const absl::MutexLock lock(&mutex_);
    return older_.contains(host);
  }

  // Acts as Locator::Locate(), and examines the host. Executor only.
  void Locate(const GrainId& id, const Epoch& stale, Time deadline, Located done) {
    locator_.Locate(
        id, stale, deadline,
        [weak = weak_from_this(), id, deadline, done = std::move(done)](StatusOr<Location> found) {
          const auto self = found.ok() && !found->is_local ? weak.lock() : nullptr;
          if (self == nullptr || !self->IsInDoubt(found->peer.process_id))
            return done(std::move(found));
          self->Probe(id, *found, deadline, done);
        });
  }

 private:
  static constexpr uint32_t kKeysLevel = 4;
  static constexpr size_t kCurrentHostsMax = 4096;

  bool IsInDoubt(const remoting::ProcessId& host) {
    if (current_.contains(host) || locator_.LevelOf(host).has_value() || IsMissingAt(host))
      return false;
    if (locator_.MayFindHostsBelow(kKeysLevel)) return true;
    NoteCurrent(host);
    return false;
  }

  void NoteCurrent(const remoting::ProcessId& host) {
    if (current_.size() >= kCurrentHostsMax) current_.clear();
    current_.insert(host);
  }

  void Probe(const GrainId& id, const Location& found, Time deadline, const Located& done) {
    remoting::UserMessage flush{.grain = id, .target_epoch = found.epoch};
    flush.type_name = kFlushType;
    flush.deadline = deadline;
    network_.Ask(found.peer, std::move(flush),
                 [weak = weak_from_this(), found, done](const remoting::UserReply& reply) {
                   if (const auto self = weak.lock(); self != nullptr && reply.from_peer)
                     self->OnAnswer(found.peer.process_id, reply.status);
                   done(found);
                 });
  }

  void OnAnswer(const remoting::ProcessId& host, const Status& answer) {
    if (!absl::IsNotFound(answer)) return NoteCurrent(host);
    const absl::MutexLock lock(&mutex_);
    older_.insert(host);
  }

  Locator& locator_;
  remoting::Network& network_;
  std::set<remoting::ProcessId> current_;  // executor only
  mutable absl::Mutex mutex_;
  std::set<remoting::ProcessId> older_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_KEY_SUPPORT_H_
