// LogRoom keeps the limits of a log from removing protected messages (LogSpec::protect_names_for). The
// stream refuses a record when it is full, and the writer then purges what no name still needs. So the
// protection holds for any number of writers. Each user of the log likewise purges what has expired.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_LOG_ROOM_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_LOG_ROOM_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "jetstream_calls.h"
#include "jetstream_reads.h"

namespace quern::jetstream {

class LogRoom {
 public:
  LogRoom(DurableStore& store, cluster::NatsClient& client, Calls& calls, Reads& reads)
      : store_(store), client_(client), calls_(calls), reads_(reads) {}

  // Calls `then` once the server removes no record of the call's stream by itself, if `log` protects names.
  void Protect(const CallPtr& call, const LogSpec& log, const std::function<void()>& then);

  // Starts a call with this id that removes expired records from `stream`, unless one has begun lately.
  void Expire(const Resource& stream, const LogSpec& log, uint64_t id);

  // Sends the write of a call that needs the stream of `log`, and passes the answer to `then` once it is stored.
  void Write(const CallPtr& call, const LogSpec& log, Request write, const Calls::OnAnswer& then);

 private:
  // `first` is where the log began at the last refusal of this write, or 0.
  void Send(const CallPtr& call, const LogSpec& log, const Request& write, uint64_t first,
            const Calls::OnAnswer& then);
  void MakeRoom(const CallPtr& call, const LogSpec& log, uint64_t first,
                const std::function<void(uint64_t first)>& then);
  // Removes records before `young`, as far as no name needs them.
  void RemoveBefore(const CallPtr& call, const LogSpec& log, uint64_t young);

  DurableStore& store_;
  cluster::NatsClient& client_;
  Calls& calls_;
  Reads& reads_;
  std::set<std::string> expired_lately_;  // streams
  std::map<std::string, Time>
      refusing_;  // streams, and when they were seen to refuse at their limit
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_LOG_ROOM_H_
