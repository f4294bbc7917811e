// The Sweeper finds stranded jobs: those that are in a queue's stream although its consumer has passed
// them. The server writes the two apart and lazily (server/filestore.go, removeMsg), so a kill leaves
// such jobs, and they would stay for ever. Most of them are done, but the server cannot say so for
// certain, so each is queued again.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_SWEEPER_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_SWEEPER_H_

#include <cstdint>
#include <set>
#include <string>

#include "jetstream_calls.h"

namespace quern::jetstream {

class Sweeper {
 public:
  Sweeper(cluster::NatsClient& client, Calls& calls, const Clock& clock)
      : client_(client), calls_(calls), clock_(clock) {}

  // Starts a sweep as the call `id`, unless one has begun within kSweepInterval.
  void Sweep(const std::string& stream, const std::string& consumer, uint64_t id);

 private:
  // Moves the jobs up to the sequence `passed` to the end of the stream, and ends the call.
  void MoveOldest(const CallPtr& call, const std::string& stream, uint64_t passed);
  void Move(const CallPtr& call, const std::string& stream, const StoredRecord& job,
            uint64_t passed);

  cluster::NatsClient& client_;
  Calls& calls_;
  const Clock& clock_;
  std::set<std::string> recent_;  // streams
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_SWEEPER_H_
