// The calls that one thread of the HTTP port has sent to grains and functions. Each ends with its reply or its
// deadline. Used on that thread only, until it has ended.

#ifndef QUERN_HTTP_SRC_PORT_CALLS_H_
#define QUERN_HTTP_SRC_PORT_CALLS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "port/call_request.h"
#include "port/port_budgets.h"
#include "port/provider_error_log.h"
#include "port/route_actor.h"
#include "port/server_inbox.h"
#include "quern/runtime/internal/wake_batch.h"
#include "quern/runtime/network_inbox.h"

namespace quern::http {

class Calls {
 public:
  // The references must outlive it.
  Calls(System& system, HttpLoop& loop, const PortBudgets& budgets);
  // Gives up the open calls.
  ~Calls();
  Calls(const Calls&) = delete;
  Calls& operator=(const Calls&) = delete;

  // Sends the message, or runs the function with `job`. `began` is the arrival of the request, from which its
  // timeout counts.
  void Begin(const CallRequest& request, std::shared_ptr<RouteJob> job, Time began,
             Respond respond);

 private:
  using Key = std::pair<Time, uint64_t>;  // the deadline, and a number
  struct Open {
    // Returns what its replies have in common with those of other calls.
    const void* type() const {
      return message != nullptr ? static_cast<const void*>(message) : own;
    }

    const ExposedMessage* message;
    const ExposedRoute* own;
    bool wants_protobuf;
    Respond respond = nullptr;
    std::weak_ptr<RemoteAsker> asker = {};
    Credit place = {};
    Credit room_for_reply = {};
  };
  struct Reply {
    Key call;
    Status status = {};
    std::string bytes = {};
    bool is_json = false;
    std::unique_ptr<HttpReply> of_function = nullptr;
    size_t size = 0;
    Credit room = {};
  };
  // The part that the asks share, which may outlive this object. Thread-safe.
  struct Replies {
    void Add(Reply reply, uint16_t client);

    ServerInbox<Reply> inbox;
    std::shared_ptr<Budget> buffers;
  };

  struct KnownGrain {
    GrainId id;
    internal::EncodedTarget target;
  };

  const internal::EncodedTarget& TargetOf(const CallRequest& request);
  void Keep(Key key, Open call);
  Status CheckKey(const CallRequest& request) const;
  Status Admit(const CallRequest& request, Time deadline, Open& call);
  StatusOr<Credit> TakeRoom(Budget::Holders holders, size_t bytes) const;
  Status Send(const CallRequest& request, Key key, Open& call);
  Status Run(const CallRequest& request, std::shared_ptr<RouteJob> job, Key key, Open& call);
  void End(Reply& reply);
  HttpResponse ResponseOf(const Open& call, Reply& reply);
  HttpResponse ResponseOfError(const Open& call, const Status& error);
  void NoteReplySize(const Open& call, size_t size);
  bool MayWarn();
  void Expire();
  void SetAlarm();

  System& system_;
  HttpLoop& loop_;
  const PortBudgets& budgets_;
  ProviderErrorLog provider_errors_;
  const std::shared_ptr<Replies> replies_;
  std::unique_ptr<NetworkInbox> pooled_memory_;  // gives this thread the blocks of a worker
  std::map<Key, Open> open_;
  std::vector<std::map<Key, Open>::node_type>
      spare_;  // empty nodes, which save an allocation per call
  std::array<std::optional<KnownGrain>, 256> grains_;      // the last one of each hash
  std::unordered_map<const void*, size_t> large_replies_;  // the size to expect, by Open::type()
  std::optional<internal::WakeBatch> wakes_;  // until the requests that are ready have been read
  uint64_t begun_ = 0;
  Time alarm_ = kNever;
  Time next_warning_ = Time::min();
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_CALLS_H_
