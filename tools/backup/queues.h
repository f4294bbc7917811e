// The durable queues and topics of one cluster, as backups read and replace them. Each method fails with
// FAILED_PRECONDITION if it finds a stream that may be of another cluster.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_BACKUP_QUEUES_H_
#define QUERN_TOOLS_BACKUP_QUEUES_H_

#include <cstddef>
#include <memory>
#include <set>
#include <string>

#include "quern/cluster/internal/record_classes.h"
#include "tools/backup/store.h"

namespace quern::cluster {
struct NatsSecurity;
}  // namespace quern::cluster

namespace quern::tools {

using cluster::internal::RecordBackup;

class Queues {
 public:
  virtual ~Queues() = default;

  // Calls `visit` with the parts for the streams of a class, and for their messages. It leaves out the
  // jobs and the messages of logs that an earlier call has shown, and takes no job.
  virtual Status ReadNew(RecordBackup which, const RecordVisitor& visit) = 0;

  // Reads the new jobs directly before the moment of the states, and listens for further ones. Call it once.
  virtual Status ReadBeforeMoment(const RecordVisitor& visit) = 0;

  // Reads the jobs that were sent since ReadBeforeMoment(), including the finished ones. Returns why one may be
  // missing, or "".
  virtual StatusOr<std::string> ReadAfterMoment(const RecordVisitor& visit) = 0;

  // Returns the number of messages in the streams of a class.
  virtual StatusOr<size_t> Count(RecordBackup which) = 0;

  // Leaves exactly the streams and messages among `records`. Topics stay unless `with_topics` is set.
  // It leaves out the parked messages for and from the grains whose paths are in `erased`.
  virtual Status Replace(const RecordSource& records, bool with_topics,
                         const std::set<std::string>& erased) = 0;
};

class JetStreamApi;

// Returns the queues of a place on the servers at `url`. `api` is connected to those, and must outlive the queues.
std::unique_ptr<Queues> NatsQueuesOf(JetStreamApi& api, const std::string& url,
                                     const cluster::NatsSecurity& security,
                                     const std::string& place);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_QUEUES_H_
