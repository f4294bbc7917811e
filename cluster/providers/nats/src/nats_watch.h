// A watch on a bucket. It receives committed changes on a core subscription, which needs no
// consumer and survives a change of the leader. It also reads the bucket itself to find missed
// changes: at the start, after every gap, and at intervals.
//
// The first scan reads every record. Later ones read only messages after the last scan, because
// every change appends a message to the stream; so a reconnection costs as much as has changed. A
// bucket with a maximum age expires records without a message. There, the subjects are listed, and
// the records without an event since the last scan are read.
//
// For the loop's thread, except Close().

#ifndef QUERN_CLUSTER_SRC_NATS_WATCH_H_
#define QUERN_CLUSTER_SRC_NATS_WATCH_H_

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "nats_bucket.h"
#include "nats_connection.h"
#include "nats_limits.h"
#include "nats_listing.h"
#include "nats_loop.h"
#include "nats_requests.h"
#include "quern/cluster/callback_gate.h"
#include "quern/cluster/control_plane.h"
#include "quern/support/backoff.h"

namespace quern::cluster {

class NatsWatch : public std::enable_shared_from_this<NatsWatch> {
 public:
  NatsWatch(uint64_t id, NatsLoop& loop, NatsConnection& connection, NatsRequests& requests,
            const NatsBucket& bucket, std::string prefix, Duration audit,
            ControlPlane::WatchCallback on_event);

  void Start();

  // Handles a republished message.
  void Took(natsMsg* message);

  // Scans the bucket, because messages may have been missed.
  void OnGap();

  // Ends the subscription and the timers.
  void Stop();

  // Guarantees that no callback begins afterwards. Thread-safe.
  void Close() { gate_.Close(); }

  uint64_t id() const { return id_; }

 private:
  struct Known {
    uint64_t revision = 0;
    bool deleted = false;
    bool heard = false;  // since the last scan
    std::string value = {};
  };
  // The keys of one subscription, and how far they have been read.
  struct Filter {
    std::string keys;
    uint64_t read_to = 0;  // sequence up to which every message has been read
  };

  void Look();
  void LookLater(Duration pause);
  void LookAgain();  // after a failure, with a growing pause

  void ReadAll();
  void TookListing(uint64_t heard, StatusOr<NatsListing> listing);
  void ReadChanges();
  void NoteKnownRevisions();
  void ReadNextChange(size_t filter, uint64_t last_sequence);

  // Returns false if the answer cannot be used; another scan then follows.
  bool IsCurrent(const std::string& created, uint64_t last_sequence, uint64_t heard);
  void Forget();
  void Looked(uint64_t last_sequence);

  // Takes the newest state of a record. Reports it unless `tell` is false, in which case the end of
  // the scan does.
  void Learn(const std::string& key, Known now, bool tell);
  void Emit(WatchEvent::Kind kind, const std::string& key, const Known& known);
  void Emit(WatchEvent::Kind kind) { Emit(kind, {}, Known()); }

  const uint64_t id_;
  NatsLoop& loop_;
  NatsConnection& connection_;
  NatsRequests& requests_;
  const NatsBucket& bucket_;
  const std::string prefix_;
  const Duration audit_;
  const ControlPlane::WatchCallback on_event_;
  CallbackGate gate_;
  std::vector<Filter> filters_;
  std::vector<std::unique_ptr<NatsConnection::Subscription>> subscriptions_;
  std::unordered_map<std::string, Known> known_;
  std::vector<uint64_t> known_revisions_;  // sorted; those that ReadChanges() need not read
  uint64_t highest_ = 0;                   // highest revision received or read so far
  std::string created_;                    // identifies the stream that `known_` describes
  int losses_ = 0;                         // `losses` of the bucket that `known_` describes
  uint64_t round_ = 0;  // number of the current scan; answers of earlier ones are ignored
  uint64_t timer_ = 0;
  support::Backoff backoff_{kNatsReadPauseMin, kNatsReadPauseMax};
  bool complete_ = false;      // every record has been read once
  bool initial_done_ = false;  // false from a gap until the end of the next scan
  bool stopped_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_WATCH_H_
