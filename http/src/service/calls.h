// The calls that the HTTP port has sent to grains. None has a thread or a fiber; each ends with its reply or
// its deadline. Used on the thread of the server only, until that has ended.

#ifndef QUERN_HTTP_SRC_SERVICE_CALLS_H_
#define QUERN_HTTP_SRC_SERVICE_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "http/http_server.h"
#include "quern/runtime/internal/wake_batch.h"
#include "quern/runtime/network_port.h"
#include "service/call_request.h"
#include "service/server_inbox.h"

namespace quern::admin {

class Calls {
 public:
  Calls(System& system, HttpServer& server, size_t calls_max);
  // Gives up the open calls.
  ~Calls();
  Calls(const Calls&) = delete;
  Calls& operator=(const Calls&) = delete;

  // Sends the message. `began` is the arrival of the request, from which its timeout counts.
  void Begin(CallRequest request, Time began, Respond respond);

 private:
  using Key = std::pair<Time, uint64_t>;  // the deadline, and a number
  struct Open {
    const ExposedMessage* message;
    bool wants_protobuf;
    size_t memory;
    Respond respond;     // null for a tell
    GrainId grain = {};  // only of a tell
    std::weak_ptr<RemoteAsker> asker = {};
  };
  struct Reply {
    Key call;
    Status status = {};
    std::string bytes = {};
    bool is_json = false;
  };

  Status Admit(const CallRequest& request, Time deadline) const;
  void End(Reply& reply);
  void WarnOfTell(const Open& tell, const Status& error);
  void Expire();
  void SetAlarm();

  System& system_;
  HttpServer& server_;
  const size_t calls_max_;
  const std::shared_ptr<ServerInbox<Reply>> replies_;  // shared with the asks
  std::map<Key, Open> open_;
  std::optional<internal::WakeBatch> wakes_;  // until the requests that are ready have been read
  uint64_t begun_ = 0;
  size_t memory_ = 0;
  Time alarm_ = kNever;
  Time next_warning_ = Time::min();
};

}  // namespace quern::admin

#endif  // QUERN_HTTP_SRC_SERVICE_CALLS_H_
