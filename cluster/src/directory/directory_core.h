// The state that a directory's three roles share, and calls between members.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CORE_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CORE_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "directory/partition_map.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/support/lifetime.h"

namespace quern::cluster::internal {

// Returns the error for a request that reached another member than the owner, or in another view.
inline Status NotOwner(const std::string& what) {
  return WithReason(absl::AbortedError(what), Reason::kNotOwner);
}

// Removes the elements that `selects` accepts, and returns them. Both parts keep their order.
template <typename T, typename Predicate>
std::vector<T> TakeIf(std::vector<T>* from, Predicate selects) {
  const auto taken = std::ranges::stable_partition(*from, std::not_fn(selects));
  std::vector<T> result(std::make_move_iterator(taken.begin()),
                        std::make_move_iterator(taken.end()));
  from->erase(taken.begin(), taken.end());
  return result;
}

struct DirectoryCore {
  uint64_t version() const { return view == nullptr ? 0 : view->version; }
  const Member* self_member() const { return view == nullptr ? nullptr : view->Find(self); }
  bool fenced() const { return clock.Now() >= serving_until; }

  // Calls a member, which may be this one. `done` never runs within the call. If the reply carries
  // a higher view version, this member fetches that view.
  template <typename Response, typename Request>
  void Call(const remoting::PeerAddress& to, const Request& request,
            std::function<void(StatusOr<Response>)> done) {
    CallBytes(to, Pack(request),
              [this, done = std::move(done)](StatusOr<remoting::SystemBody> body) {
                StatusOr<Response> response = Unpack<Response>(body);
                if (response.ok() && response->view_version() > version()) {
                  port->FetchView(response->view_version());
                }
                done(std::move(response));
              });
  }
  void CallBytes(const remoting::PeerAddress& to, remoting::SystemBody body,
                 DirectoryPort::CallDone done);

  // Sends a one-way message to a member, which may be this one.
  void Send(const remoting::PeerAddress& to, remoting::SystemBody body);

  // Runs `closure` after `delay`, unless the directory was destroyed or reset before.
  Executor::TimerId After(Duration delay, std::function<void()> closure);

  // Returns the next pause between retries, which doubles from retry_first to retry_max.
  Duration NextBackoff(int64_t* retries) const;

  const DirectoryOptions options;
  Executor& executor;
  Clock& clock;
  Random& random;
  DirectoryPort* const port;
  Logger& logger;

  // Delivers a message that this member sends to itself. Set by GrainDirectory.
  std::function<void(remoting::SystemBody, GrainDirectory::Reply)> to_self{};

  remoting::ProcessId self = options.self;
  ViewPtr view{};
  PartitionMap map{};
  Time serving_until = Time::min();
  bool frozen = false;
  bool outage = false;
  bool retired = false;    // leaving, and no longer starts activations
  DirectoryStats stats{};  // the counters; sizes are filled in on request

  // Replaced by Reset(), which disables the callbacks of the previous incarnation.
  std::optional<support::Lifetime> lifetime{std::in_place};
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CORE_H_
