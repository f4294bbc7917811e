// Reads the records of a bucket, and returns only committed ones. For the loop's thread.

#ifndef QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_READER_H_
#define QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_READER_H_

#include <string>

#include "nats_batch_journal.h"
#include "quern/cluster/control_plane.h"

namespace quern::cluster {

class NatsReader {
 public:
  NatsReader(NatsLoop& loop, NatsRequests& requests, BatchJournal& journal,
             const NatsBucket& states)
      : loop_(loop), requests_(requests), journal_(journal), states_(states) {}

  // These implement their namesakes in ControlPlane.
  void Get(const NatsBucket& bucket, const std::string& key, Duration timeout,
           ControlPlane::GetCallback done);
  void List(const NatsBucket& bucket, const std::string& prefix, Duration timeout,
            ControlPlane::ListCallback done);

 private:
  void ReadRecord(const NatsBucket& bucket, const std::string& key, Duration timeout,
                  ControlPlane::GetCallback done);
  void NoteRead(const NatsBucket& bucket, bool is_missing);

  // Passes `found` to `done`, or calls `read_again` with the time that is left.
  template <typename T, typename Read>
  void Answer(BatchJournal::Reading reading, T found, Time deadline,
              std::function<void(StatusOr<T>)> done, Read read_again);

  NatsLoop& loop_;
  NatsRequests& requests_;
  BatchJournal& journal_;
  const NatsBucket& states_;
  int misses_ = 0;  // rises with each state that is missing, and falls with each other one
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_READER_H_
