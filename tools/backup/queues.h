// The durable queues of one cluster, with their dead letters, as backups read and replace them.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_BACKUP_QUEUES_H_
#define QUERN_TOOLS_BACKUP_QUEUES_H_

#include <cstddef>
#include <memory>
#include <string>

#include "tools/backup/store.h"

namespace quern::tools {

class Queues {
 public:
  virtual ~Queues() = default;

  // Calls `visit` with the parts for the queues and jobs that no earlier call has shown. It takes no job.
  virtual Status ReadNew(const RecordVisitor& visit) = 0;

  virtual StatusOr<size_t> CountJobs() = 0;

  // Returns true if the cluster has durable topics, which no backup holds.
  virtual StatusOr<bool> HasTopics() = 0;

  // Leaves exactly the queues and jobs among `records`.
  virtual Status Replace(const RecordSource& records) = 0;
};

class JetStreamApi;

// Returns the queues of a place on these servers, or null if its name is so long that the names of its
// streams do not tell it from another place. `api` must outlive them.
std::unique_ptr<Queues> NatsQueuesOf(JetStreamApi& api, const std::string& place);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_QUEUES_H_
