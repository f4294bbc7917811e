// An AnswerBox collects the results of callbacks for one activation of a shard, and sends it a Poll
// when the first one arrives. The callbacks share it, because they may outlive the activation.
// Thread-safe.

#ifndef QUERN_DURABLE_SRC_SCHEDULE_ANSWER_BOX_H_
#define QUERN_DURABLE_SRC_SCHEDULE_ANSWER_BOX_H_

#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "schedule/shard_protocol.h"

namespace quern::schedule {

template <typename T>
class AnswerBox {
 public:
  explicit AnswerBox(Ref<PolledApi> shard) : shard_(std::move(shard)) {}

  void Put(T answer) {
    absl::ReleasableMutexLock lock(&mutex_);
    if (closed_) return;
    answers_.push_back(std::move(answer));
    if (answers_.size() > 1) return;
    lock.Release();
    shard_.Tell(Poll{});
  }

  std::vector<T> Take() {
    const absl::MutexLock lock(&mutex_);
    return std::exchange(answers_, {});
  }

  void Close() {
    const absl::MutexLock lock(&mutex_);
    closed_ = true;
  }

 private:
  const Ref<PolledApi> shard_;
  absl::Mutex mutex_;
  std::vector<T> answers_ ABSL_GUARDED_BY(mutex_);
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::schedule

#endif  // QUERN_DURABLE_SRC_SCHEDULE_ANSWER_BOX_H_
