// HeardJobs hears the jobs that are published while a backup takes its snapshot. A queue deletes a job that
// is finished, so a read may never show it. The object also knows which jobs the backup has, by their id and
// payload, and hands out each of the others once.
//
// It has a connection of its own, because a subscription that the user may not make ends a connection.
//
// For a single thread.

#ifndef QUERN_TOOLS_BACKUP_HEARD_JOBS_H_
#define QUERN_TOOLS_BACKUP_HEARD_JOBS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/internal/nats_client.h"
#include "tools/backup/nats_stream.h"

namespace quern::tools {

class HeardJobs {
 public:
  struct Source {
    std::string stream;
    std::string subject;
    uint64_t room = 0;  // for further jobs
  };

  // Returns when the subscriptions are in effect, or have failed. Call it once. Blocks the thread.
  void Start(const cluster::NatsClient::Options& servers, const std::vector<Source>& sources);

  // Ends the subscriptions. If `awaits_last`, it first waits for the jobs that are stored by now. Blocks the thread.
  void Stop(bool awaits_last);

  // Notes a job that a read has shown, and returns false if Take() has returned it. `is_new` says that it was
  // stored after a read that followed Start().
  bool NoteRead(const std::string& stream, const NatsStream::Message& job, bool is_new);

  // Returns the payloads of the jobs that were heard before `job`, or all if that is null. It leaves out those
  // that were read or returned before. Blocks the thread.
  std::vector<std::string> Take(const std::string& stream, const NatsStream::Message* job);

  // Returns why the jobs that were heard and not read may not be the `finished` ones of a stream, or "".
  std::string Doubt(const std::string& stream, uint64_t finished) const;

 private:
  struct Job {
    std::string payload;  // until the backup has it
    size_t place = 0;     // in the order of hearing, from 1; 0 if it was not heard
    bool is_read = false;
    bool is_new = false;
    bool is_taken = false;
  };
  struct Queue {
    uint64_t room = 0;
    size_t heard = 0;
    std::unordered_map<std::string, Job> jobs;  // by KeyOf()
    std::deque<Job*> untaken;                   // in the order of hearing
  };

  // Returns the place of a job in the order of hearing, or 0.
  size_t PlaceOf(const std::string& stream, const NatsStream::Message& job) const;
  bool is_listening() const;
  void OnJob(const std::string& stream, std::string_view id, std::string_view payload);
  // Returns after `delay` and a round trip to the server, and notes a failure.
  void AwaitServer(Duration delay);
  // Returns false, and notes that, if the limit of memory leaves no room for a job with `bytes`.
  bool Reserve(size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable absl::Mutex mutex_;
  std::map<std::string, Queue> queues_ ABSL_GUARDED_BY(mutex_);  // by stream
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool has_connected_ ABSL_GUARDED_BY(mutex_) = false;
  std::string failure_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<cluster::NatsClient> client_;  // the last member, since its loop uses the others
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_HEARD_JOBS_H_
