// Updates several records of a bucket at once, by the atomic batches of nats-server 2.12 (ADR-50). The first
// use switches the stream's allow_atomic on. A batch costs the server a file of its own, so updates that wait
// share one, and are sent again singly if it is refused. Without replicas, a batch carries an undo journal.
// For the loop's thread, except for Check().

#ifndef QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCHER_H_
#define QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCHER_H_

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "nats_batch_journal.h"
#include "nats_bucket.h"
#include "nats_requests.h"
#include "quern/cluster/control_plane.h"

namespace quern::cluster {

class NatsBatcher {
 public:
  struct Update {
    std::vector<Record> records;
    Time deadline;
    // The records have consecutive revisions, and the result has the last one.
    ControlPlane::CasCallback done;
    bool goes_alone = false;
  };

  NatsBatcher(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket,
              BatchJournal& journal, const std::atomic<size_t>& value_bytes_max)
      : loop_(loop),
        requests_(requests),
        bucket_(bucket),
        journal_(journal),
        value_bytes_max_(value_bytes_max) {}

  // Implements ControlPlane::CheckUpdateAll().
  Status Check() const;
  void Add(Update update);
  // The next server may be of another version.
  void OnDisconnected();

 private:
  enum class Support : uint8_t { kUnknown, kOn, kMissing };

  struct Batch {
    std::vector<Update> updates;
    std::vector<const Record*> records = {};
    Time deadline = kNever;
    std::vector<std::string> former = {};  // the values that it replaces, for the journal
    size_t looked_up = 0;                  // of those
    int reads = 0;                         // in progress
    std::optional<JournalHead> head = {};
    std::optional<CasResult> refusal = {};  // the first one before the commit
    bool is_answered = false;
  };
  using BatchPtr = std::shared_ptr<Batch>;  // shared by the callbacks of its requests

  struct Written {
    uint64_t revision;
    int era;  // of the bucket
    std::string value;
  };

  void Pump();
  void AskStream(const char* verb, std::string config);
  void OnStream(const NatsAnswer& answer, bool was_update);
  void FailWaiting(const CasResult& result);
  std::vector<Update> TakeBatch();
  void Begin(std::vector<Update> updates);
  void ReadFormerValues(const BatchPtr& batch);
  void OnFormerValue(const BatchPtr& batch, size_t index, StatusOr<StoredMessage> message);
  void Send(const BatchPtr& batch);
  void OnStaged(const BatchPtr& batch, const NatsAnswer& answer) const;
  void OnCommit(const BatchPtr& batch, const NatsAnswer& answer);
  void OnFence(const BatchPtr& batch, const NatsAnswer& answer);
  void Settle(const BatchPtr& batch, CasResult failure);
  void Remember(const Batch& batch, uint64_t last_revision);
  // If `separates`, the updates of a shared batch are sent again singly instead.
  void End(Batch& batch, CasResult result, bool separates);
  Duration Left(const Batch& batch) const;

  NatsLoop& loop_;
  NatsRequests& requests_;
  const NatsBucket& bucket_;
  BatchJournal& journal_;
  const std::atomic<size_t>& value_bytes_max_;
  std::atomic<Support> support_{Support::kUnknown};
  bool asks_stream_ = false;
  bool is_pumping_ = false;
  int in_flight_ = 0;
  std::deque<Update> waiting_;
  // The last commits by key, which spare the next one of a busy grain a round trip.
  std::unordered_map<std::string, Written> written_;
  size_t written_bytes_ = 0;  // since it was last emptied
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCHER_H_
