// A JobWriter puts the values of a durable Sender into a queue. A value counts against the sender's
// buffer until the store has answered, so without a buffer Send() returns the final outcome.

#ifndef QUERN_CHANNEL_SRC_DURABLE_JOB_WRITER_H_
#define QUERN_CHANNEL_SRC_DURABLE_JOB_WRITER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "durable/store_task.h"
#include "local/seam.h"

namespace quern::durable {

class JobWriter final : public StoreTask {
 public:
  // `context` has the clock of the values' deadlines.
  JobWriter(std::shared_ptr<StoreLink> link, QueueSpec queue,
            std::shared_ptr<channel::Outlet> outlet, channel::WaitContext context)
      : StoreTask(std::move(link)),
        queue_(std::move(queue)),
        outlet_(std::move(outlet)),
        context_(std::move(context)) {}

 private:
  bool Step() override;
  void Abandon() override;
  void Write(channel::Outgoing value);
  void Conclude(uint64_t number, const Status& result);

  const QueueSpec queue_;
  const std::shared_ptr<channel::Outlet> outlet_;
  const channel::WaitContext context_;
  std::map<uint64_t, channel::Outgoing> pending_;  // at most kBatchMax
  uint64_t last_number_ = 0;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_SRC_DURABLE_JOB_WRITER_H_
