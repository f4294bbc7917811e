// A JobHistory is what a job has been through before it was replaced by a copy. A store counts every
// delivery, so only a copy makes a delivery free (docs/internals/durable-work.md). The history is the id
// of that copy: every store keeps it, and programs that do not know it ignore it.
//
// Plain values.

#ifndef QUERN_CHANNEL_SRC_DURABLE_JOB_HISTORY_H_
#define QUERN_CHANNEL_SRC_DURABLE_JOB_HISTORY_H_

#include <cstdint>
#include <string>

#include "quern/channel/durable_store.h"

namespace quern::durable {

struct JobHistory {
  // Returns the history in the id of a job, or else that of a new job.
  static JobHistory Of(const StoredRecord& job);

  // Returns the id of the copy that replaces `job`. A repeated write of that copy is a duplicate.
  std::string IdOfCopy(const StoredRecord& job) const;

  // Returns the deliveries of `job` itself that count as tries. The first delivery of a copy does
  // not, because it only starts the delay.
  int OwnTries(const StoredRecord& job) const { return job.tries - (is_copy ? 1 : 0); }

  // Notes a failure of the handler. Returns true if it is transient, and so does not count as a try.
  bool Excuse(const Status& error, WallTime now);

  // Returns the delay after the latest postponement, or zero without one.
  Duration Delay(Duration retry_delay) const;

  bool is_copy = false;
  uint64_t first_sequence = 0;
  int tries = 0;  // of the jobs that this one replaces
  int64_t postponements = 0;
  int64_t timing_out_since = 0;  // Unix seconds; 0 unless the latest transient error is a timeout
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_JOB_HISTORY_H_
