// A stream without replicas stores the messages of an atomic batch one by one, and stops at the first that exceeds
// a limit of the account or the server (nats-server 2.15.2, server/stream.go, processJetStreamAtomicBatchMsg). So
// each batch carries an undo journal. A BatchJournal has the slots in which this process writes those, and keeps the
// records of an unfinished batch of any process from its readers. For the loop's thread.

#ifndef QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_JOURNAL_H_
#define QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_JOURNAL_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "nats_batch_recovery.h"

namespace quern::cluster {

class BatchJournal {
 public:
  // The slots of the records that one read has found.
  struct Reading {
    void Add(const StoredMessage& message);

    uint64_t version = 0;
    std::set<std::string> slots = {};
  };

  explicit BatchJournal(const RecoveryLink& link) : link_(link) {}

  // Returns the head of a new batch. One of the next four methods ends its use.
  JournalHead Begin(std::string batch);
  // The end of the batch is stored at `sequence`.
  void OnCommitted(const JournalHead& head, uint64_t sequence);
  // No message of the batch is stored, and none will be.
  void OnRefused(const JournalHead& head) { free_.push_back(head); }
  // The server has finished with the batch, without acknowledging it.
  void OnFailed(const JournalHead& head, Time deadline, OnSettled done);
  // The batch may still arrive, so its slot is not used again.
  void OnUnanswered(const JournalHead& head) { SettleLater(head.slot); }

  // Call it before the first request of a read.
  Reading BeginReading() const { return {version_}; }
  // Answers true if the records are committed, and false if they must be read again. Fails as SettleSlot().
  void Confirm(Reading reading, Time deadline, std::function<void(StatusOr<bool>)> done);

 private:
  struct Rollbacks {
    uint64_t count = 0;
    uint64_t known_since = 0;  // a version
  };

  void FreeOrSettle(const std::string& slot, const StatusOr<JournalHead>& settled);
  void SettleLater(const std::string& slot);
  // Returns the version since which all rollbacks of the slot are known to be over.
  uint64_t NoteRollbacks(const JournalHead& settled);

  const RecoveryLink link_;
  std::vector<JournalHead> free_;
  std::map<std::string, Rollbacks> rollbacks_;  // by slot, if it has any
  uint64_t version_ = 0;                        // counts the changes of rollbacks_
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_JOURNAL_H_
