// Pulls messages from the consumers of JetStream. A message does not say which pull it answers, so
// each pull has an inbox to itself. An inbox is kept for the next pull, and with it the consumer of a
// log's reader, which is then at the right place.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_PULLS_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_PULLS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream_calls.h"
#include "jetstream_congestion.h"

namespace quern::jetstream {

// An inbox with its consumer.
struct Puller {
  std::string inbox;
  std::string consumer;     // "stream.name"
  bool is_reader = false;   // the consumer is its own, and delivers each record once
  uint64_t deliveries = 0;  // that have arrived from such a consumer
  uint64_t caught_up = 0;   // the next sequence of the log when that consumer last had nothing left
  std::string key;          // under which it is kept; empty while it is in use
  uint64_t timer = 0;
  size_t record_bytes = 0;  // the largest of the last pull that had records
  // The last pull had a limit of bytes and has got all its records. Newer servers then send the status
  // 409 (server/consumer.go, JsPullRequestRemainingBytesT), which must not end the next pull.
  bool status_may_follow = false;
  int64_t early_ends = 0;  // pulls in a row that the server has ended early and without records

  // The pull in progress.
  CallPtr call;
  size_t count = 0;
  Time expires{};
  std::vector<StoredRecord> records;
  std::function<void(std::vector<StoredRecord>)> done;
};
using PullerPtr = std::shared_ptr<Puller>;

class Pulls {
 public:
  Pulls(cluster::NatsClient& client, Calls& calls, const Clock& clock)
      : client_(client), calls_(calls), clock_(clock) {}

  // These return a puller that is dropped when the call's attempt ends, unless it is kept. Reuse()
  // returns null if none is kept under this key.
  PullerPtr Reuse(const CallPtr& call, const std::string& key);
  PullerPtr Open(const CallPtr& call, std::string consumer, bool is_reader);

  // Asks for up to `count` records, and passes on those that come. A failure without any ends the
  // attempt.
  void Pull(const CallPtr& call, const PullerPtr& puller, size_t count, Duration wait,
            std::function<void(std::vector<StoredRecord>)> done);

  // Keeps a puller for a later call, if its pull has ended in order.
  void Keep(const CallPtr& call, const PullerPtr& puller, std::string key);

  // Ends the pull of a call. Returns false if it has none that has records.
  bool Interrupt(const CallPtr& call);

  // Drops all pullers, whose pulls and consumers may not have survived the connection.
  void DropAll();

 private:
  void Lend(const CallPtr& call, const PullerPtr& puller);
  void Send(const PullerPtr& puller, Duration wait);
  void BeginTurn();
  // Takes a puller out of the turns, and lets the next one begin.
  void EndTurn(const PullerPtr& puller);
  void OnMessage(const PullerPtr& puller, const cluster::NatsClient::Message& message);
  void OnStatus(const PullerPtr& puller, std::string_view status);
  void EndEmpty(const PullerPtr& puller);
  void End(const PullerPtr& puller, const Status& why);
  void Drop(const PullerPtr& puller);

  cluster::NatsClient& client_;
  Calls& calls_;
  const Clock& clock_;
  std::map<std::string, PullerPtr> open_;  // by their inbox
  std::multimap<std::string, PullerPtr> kept_;
  Congestion congestion_;
  std::deque<PullerPtr> waiting_;  // for their turn
  PullerPtr turn_;
  Time turn_began_{};
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_PULLS_H_
