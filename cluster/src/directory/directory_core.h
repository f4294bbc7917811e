// The state that a directory's three roles share, and calls between members.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CORE_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CORE_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "directory/local_activations.h"
#include "directory/partition_map.h"
#include "quern/cluster/grain_directory.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/runtime/check.h"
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

template <typename Response>
using ReplyTo = std::function<void(StatusOr<Response>)>;
template <typename Request, typename Response>
using CallHandler = std::function<void(const remoting::NodeIdentity& from, const Request&,
                                       const ReplyTo<Response>&)>;
template <typename Notice>
using NoticeHandler = std::function<void(const remoting::NodeIdentity& from, const Notice&)>;

// The functions of the roles, by the type of their message.
using RoleHandlers = std::tuple<
    CallHandler<v1::LocateRequest, v1::LocateReply>,
    CallHandler<v1::InspectRequest, v1::LocateReply>,
    CallHandler<v1::ActivateRequest, v1::ActivateReply>,
    CallHandler<v1::ActivationQuery, v1::Redirect>, CallHandler<v1::ReportRequest, v1::ReportReply>,
    CallHandler<v1::UnregisterRequest, v1::UnregisterReply>,
    CallHandler<v1::ChooseRequest, v1::ChooseReply>, CallHandler<v1::LoadRequest, v1::LoadReply>,
    NoticeHandler<v1::ReportReply>, NoticeHandler<v1::ReportWanted>,
    NoticeHandler<v1::MoveAnnounced>, NoticeHandler<v1::ForwardingAnnounced>>;

struct DirectoryCore {
  uint64_t version() const { return view == nullptr ? 0 : view->version; }
  const Member* self_member() const { return view == nullptr ? nullptr : view->Find(self); }
  bool fenced() const { return clock.Now() >= serving_until; }

  // Calls a member, which may be this one. `done` never runs within the call. If the reply carries
  // a higher view version, this member fetches that view.
  template <typename Response, typename Request>
  void Call(const remoting::PeerAddress& to, Request request, ReplyTo<Response> done) {
    QUERN_DCHECK(executor.IsCallerSerialized());
    if (to.process_id == self) return CallSelf<Response>(std::move(request), std::move(done));
    auto parse = [this, done = std::move(done)](const StatusOr<remoting::SystemBody>& body) {
      StatusOr<Response> response = Unpack<Response>(body);
      if (response.ok() && response->view_version() > version()) {
        port->FetchView(response->view_version());
      }
      done(std::move(response));
    };
    port->Call(to, Pack(request), options.call_timeout, lifetime.Guard(std::move(parse)));
  }

  // Posts the request, and the reply as well, because it may come from inside the handler or from any
  // later closure. Otherwise one role could be called while another iterates over its entries. Neither
  // is encoded.
  template <typename Response, typename Request>
  void CallSelf(Request request, ReplyTo<Response> done) {
    // The roles copy the reply function, so it holds only a pointer.
    auto guarded = lifetime.Guard(std::move(done));
    auto shared = std::make_shared<decltype(guarded)>(std::move(guarded));
    executor.Post(lifetime.Guard([this, caller = std::move(shared), sent = std::move(request)] {
      const auto reply = [this, caller](StatusOr<Response> response) {
        executor.Post(
            [caller, answer = std::move(response)]() mutable { (*caller)(std::move(answer)); });
      };
      std::get<CallHandler<Request, Response>>(handlers)(identity, sent, reply);
    }));
  }

  // Sends a one-way message to a member, which may be this one.
  template <typename Notice>
  void Send(const remoting::PeerAddress& to, Notice notice) {
    if (to.process_id != self) return port->Send(to, Pack(notice));
    executor.Post(lifetime.Guard([this, sent = std::move(notice)] {
      std::get<NoticeHandler<Notice>>(handlers)(identity, sent);
    }));
  }

  // Runs `closure` after `delay`, unless the directory was destroyed before.
  Executor::TimerId After(Duration delay, std::function<void()> closure);

  // Returns the next pause between retries, which doubles from retry_first to retry_max.
  Duration NextBackoff(int64_t* retries) const;

  const DirectoryOptions options;
  Executor& executor;
  Clock& clock;
  Random& random;
  DirectoryPort* const port;
  Logger& logger;

  const std::shared_ptr<LocalActivations> local =
      options.local != nullptr ? options.local : std::make_shared<LocalActivations>();

  // These two are set by GrainDirectory.
  RoleHandlers handlers{};
  remoting::NodeIdentity identity{};  // the sender of the messages that this member sends to itself

  const remoting::ProcessId self = options.self;
  ViewPtr view{};
  PartitionMap map{};
  Time serving_until = Time::min();
  bool frozen = false;
  bool outage = false;
  bool retired = false;    // leaving, and no longer starts activations
  DirectoryStats stats{};  // the counters; sizes are filled in on request
  support::Lifetime lifetime{};
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_DIRECTORY_CORE_H_
