// The parts of a NatsControlPlane: a loop, a connection, its requests, three buckets and the
// watches on them.

#ifndef QUERN_CLUSTER_SRC_NATS_SESSION_H_
#define QUERN_CLUSTER_SRC_NATS_SESSION_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <absl/synchronization/notification.h>

#include "leader_placement.h"
#include "nats_batcher.h"
#include "nats_bucket.h"
#include "nats_connection.h"
#include "nats_listing.h"
#include "nats_loop.h"
#include "nats_reader.h"
#include "nats_requests.h"
#include "nats_watch.h"
#include "nats_writer.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/runtime/internal/cause.h"
#include "replica_audit.h"
#include "settings_audit.h"
#include "write_witness.h"

namespace quern::cluster {

class NatsControlPlane::Session {
 public:
  Session(NatsControlPlaneOptions options, const std::string& bucket);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Connects and prepares the buckets. Blocks the thread.
  Status Open();

  // These methods may be called on any thread.
  void Mutate(Table table, NatsMutation mutation, bool creates, Duration timeout, CasCallback done);
  Status CheckUpdateAll() const { return batcher_.Check(); }
  void UpdateAll(std::vector<Record> records, Duration timeout, CasCallback done);
  void Get(Table table, std::string key, Duration timeout, GetCallback done);
  void List(Table table, std::string prefix, Duration timeout, ListCallback done);
  void Count(Table table, Duration timeout, CountCallback done);
  void Scan(Table table, std::string cursor, Duration timeout, ScanCallback done);
  std::unique_ptr<WatchHandle> Watch(Table table, std::string prefix, WatchCallback on_event);
  bool store_recreated() const { return store_recreated_ && forgets_ == 0; }
  void ForgetLostWrites();
  internal::Interruptions& interruptions() { return interruptions_; }
  void PlaceLeaders(std::vector<std::string> servers);
  size_t value_bytes_max() const { return value_bytes_max_; }
  bool lacks_replicas() const { return replica_audit_.too_few(); }

 private:
  class Handle;
  struct Tether;

  NatsBucket& bucket(Table table) { return buckets_[static_cast<size_t>(table)]; }

  // These methods run on the loop's thread.
  void OnMessage(uint64_t receiver, natsMsg* message);
  void OnConnected();
  void OnDisconnected(const std::string& why);
  void OnRefused(const Status& why);
  void SetUp();
  void SetUpLater(Status why);
  void AnswerOpen(Status status);
  void CheckBucket(NatsBucket& bucket, int tries = 1);
  // `highest` is the sequence that had been seen when the summary was requested.
  void TookBucket(NatsBucket& bucket, const StatusOr<StreamSummary>& summary, uint64_t highest,
                  int tries);
  void TookMissingBucket(NatsBucket& bucket);
  // Returns `done`, extended by a look at what the result says about the bucket.
  // `key` is empty for a write of several records.
  CasCallback Observed(NatsBucket& bucket, std::string key, CasCallback done);
  void OnInterrupted();
  void OnUnserved(Table table);
  void TookCount(Table table, const StreamSummary& summary, Duration timeout,
                 const CountCallback& done);
  void Recreate(NatsBucket& bucket);
  void Doubt(NatsBucket& bucket);
  void WentBack(NatsBucket& bucket, uint64_t sequence);
  void LostWrites(NatsBucket& bucket, const char* what);
  void LogDamage(const Status& why);
  void OnTrouble(const std::string& words);
  void EndWatch(uint64_t id);

  const NatsControlPlaneOptions options_;
  std::string servers_;  // host and port of each, for messages
  std::vector<std::string> addresses_;
  std::array<NatsBucket, 3> buckets_;
  NatsLoop loop_;
  NatsConnection connection_;
  NatsRequests requests_;
  NatsWriter writer_;
  std::atomic<size_t> value_bytes_max_{SIZE_MAX};
  BatchJournal journal_{{loop_, requests_, bucket(Table::kState)}};
  NatsBatcher batcher_{loop_, requests_, bucket(Table::kState), journal_, value_bytes_max_};
  NatsReader reader_{loop_, requests_, journal_, bucket(Table::kState)};
  const std::shared_ptr<Tether> tether_;
  internal::Interruptions interruptions_;
  std::atomic<bool> store_recreated_{false};
  std::atomic<int> forgets_{0};  // calls of ForgetLostWrites() that the loop has yet to run
  std::atomic<uint64_t> last_receiver_{0};

  // The loop's thread only.
  std::map<uint64_t, std::shared_ptr<NatsWatch>> watches_;
  ReplicaChoice replica_choice_{{options_.replicas, kNatsThirdServerGrace,
                                 [this] { return NatsServers::Survey(options_.url); }},
                                *options_.clock,
                                *options_.logger};
  ReplicaAudit replica_audit_{loop_, options_, [this] {
                                for (NatsBucket& bucket : buckets_) Doubt(bucket);
                              }};
  SettingsAudit settings_audit_{loop_, requests_, *options_.logger};
  LeaderPlacement leaders_{requests_, *options_.clock, *options_.logger};
  WriteWitness witness_{loop_, requests_, bucket(Table::kState)};
  std::string state_leader_;  // as the last count has shown
  bool set_up_ = false;
  uint64_t set_up_timer_ = 0;
  int64_t set_up_try_ms_ = kNatsSetupTryMs;
  Status set_up_error_ = quern::internal::WithCause(absl::UnavailableError("no server answers"),
                                                    quern::internal::ErrorCause::kNoServer);
  Status damage_;        // as logged last
  Status refusal_;       // reason of the last refusal that was logged
  std::string trouble_;  // why writes are refused, as logged last; empty while they succeed

  absl::Notification opened_;
  Status open_status_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_SESSION_H_
