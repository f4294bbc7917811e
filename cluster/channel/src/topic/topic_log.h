// The TopicLog is the durable part of a hub: the log of its messages, and the readers of that log.
//
// Thread-safe. The contracts are those of Topics.

#ifndef QUERN_CHANNEL_SRC_TOPIC_TOPIC_LOG_H_
#define QUERN_CHANNEL_SRC_TOPIC_TOPIC_LOG_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "durable/store_task.h"
#include "topic/log_guard.h"
#include "topic/log_reader.h"
#include "topic/name_check.h"

namespace quern::topic {

class TopicLog {
 public:
  TopicLog(std::shared_ptr<DurableStore> store, LogSpec log, const channel::WaitContext& context)
      : log_(std::move(log)),
        context_(context),
        tasks_(std::move(store), context),
        guard_(std::make_shared<LogGuard>(tasks_.link(), log_, context)) {}

  // These wait.
  StatusOr<DurableWrite> Append(const Publication& publication, const PublishOptions& options);
  Status Subscribe(std::unique_ptr<Subscription> subscription, const SubscriptionOptions& options,
                   ClaimName claim_name, bool resumes);
  Status Drop(const std::string& name, const ClaimName& claim_name);
  StatusOr<Duration> NoteFailure(const std::string& subscriber, uint64_t sequence);
  void Stop() { tasks_.Stop(); }

  void AddTo(TopicStats* stats);

 private:
  std::vector<std::shared_ptr<LogReader>> Readers();
  // Returns the reader with this name that has not finished, or null.
  std::shared_ptr<LogReader> Named(const std::string& name);
  // Returns false if this hub still has a reader with this name after a wait.
  bool AwaitRelease(const std::string& name);
  StatusOr<uint64_t> Load(const std::string& name);
  Status Save(const std::string& name, uint64_t position);
  // Returns the note that the name needs, or 0, or the refusal of a name that has read another type.
  StatusOr<uint64_t> CheckType(const std::string& name, const std::string& type,
                               const TypeNote& note);
  StatusOr<uint64_t> Resume(uint64_t saved, const SubscriptionOptions& options);
  bool IsFuture(WallTime time);
  StatusOr<LogReader::Start> FindStart(const SubscriptionOptions& options,
                                       const std::string& pattern);

  const LogSpec log_;
  const channel::WaitContext context_;
  durable::StoreTasks tasks_;
  const std::shared_ptr<LogGuard> guard_;
  absl::Mutex adding_;  // makes the check of a name and the addition of its reader one step
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_TOPIC_LOG_H_
