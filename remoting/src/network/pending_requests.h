// The asks and system calls of this node that await a reply. Each ends exactly once: by its reply,
// at its deadline, with its connection, or because it could not be sent or was cancelled.
//
//   const uint64_t id = requests.Add(std::move(ask));   // taken from the outbox
//   requests.ArmDeadline();
//   if (requests.asks().Contains(id)) ..                // before it is written
//   requests.asks().MarkSent(id, channel.id);           // after it was written
//   requests.OnReply(channel.id, id, reply);
//
// Callbacks run inside the calls that end their requests, and may use this object. Without a lock it is
// for the executor only. With one, hold that for all methods but EndChannel() and EndAll(). Callbacks
// then run without it: on the executor, or for a successful reply to a direct ask in OnReply().

#ifndef QUERN_REMOTING_SRC_NETWORK_PENDING_REQUESTS_H_
#define QUERN_REMOTING_SRC_NETWORK_PENDING_REQUESTS_H_

#include <cstdint>
#include <vector>

#include "network/outbox.h"
#include "network/request_table.h"
#include "quern/remoting/network.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

struct AskDone {
  void operator()(UserReply& reply) { call(reply); }

  Network::OnReply call{};
  bool direct = false;  // AskDirectly()
};

class PendingRequests {
 public:
  using Asks = RequestTable<UserReply, AskDone>;
  using Calls = RequestTable<StatusOr<SystemBody>>;

  PendingRequests(Executor& executor, Clock& clock, ShortLock* lock = nullptr)
      : executor_(executor), clock_(clock), lock_(lock) {}

  // Returns the request id. An ask above limits::kRequestsOutstandingMax fails, and is not pending.
  uint64_t Add(OutboundAsk&& ask);
  // Takes the callback out of a message that has one, and numbers it.
  void Add(OutboundSystem& message);

  // Sets the timer for the next deadline. Call it after Add().
  void ArmDeadline();

  Asks& asks() { return asks_; }
  Calls& calls() { return calls_; }

  // End a request that was not sent, if it is pending. Its callback runs later, because the caller
  // is in the middle of a queue.
  void FailAsk(uint64_t request_id, const Status& status);
  void FailCall(uint64_t request_id, const Status& status);

  void OnReply(uint64_t channel, uint64_t request_id, UserReply& reply);
  void OnReply(uint64_t channel, uint64_t request_id, StatusOr<SystemBody> reply);

  // Ends the requests of a connection: with `unsent` if they were guaranteed not
  // sent, else with `unknown`. The peer has read at most `read` user messages of the connection.
  void EndChannel(uint64_t channel, const Status& unsent, const Status& unknown,
                  uint64_t read = UINT64_MAX);
  // Ends all requests because this node stops. Later asks fail, too.
  void EndAll();

 private:
  void EndSoon(absl::AnyInvocable<void()> end);
  void EndFailed();
  void EndExpired();

  Executor& executor_;
  Clock& clock_;
  ShortLock* const lock_;
  Asks asks_;
  Calls calls_;
  std::vector<absl::AnyInvocable<void()>> failed_;
  Executor::TimerId deadline_timer_ = 0;
  Time deadline_armed_ = kNever;
  Time latest_ = Time::min();  // a deadline up to this one is within the limit
  bool refuses_asks_ = false;
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_PENDING_REQUESTS_H_
