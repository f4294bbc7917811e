// The BatchReceiver delivers the AskBatches of peers to their grains, and collects the answers.
//
// A reply leaves when all grains have answered, when it is full, or a short time after its first
// answer. In the last two cases the sender asks for the rest. So a slow grain delays no other for
// long, and the answers together may be larger than a message.
//
// Executor only, except Receive().

#ifndef QUERN_CLUSTER_SRC_BATCH_BATCH_RECEIVER_H_
#define QUERN_CLUSTER_SRC_BATCH_BATCH_RECEIVER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include "quern/cluster/v1/ask_batch.pb.h"
#include "quern/remoting/network.h"
#include "quern/runtime/credit.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/random.h"

namespace quern::cluster {

class BatchReceiver {
 public:
  using OnAnswer = std::function<void(remoting::UserReply)>;
  // Delivers one ask. It calls `on_answer` once, on the executor, and never within this call.
  using Deliver = absl::FunctionRef<void(const remoting::UserMessage& ask, OnAnswer on_answer)>;
  // Runs work on the executor, before any `on_answer` of a later delivery.
  using OnExecutor = absl::FunctionRef<void(absl::AnyInvocable<void()>)>;

  // The executor must stop before this object is destroyed.
  BatchReceiver(Executor& executor, Clock& clock, Random& random, size_t message_bytes_max)
      : executor_(executor),
        clock_(clock),
        random_(random),
        message_bytes_max_(message_bytes_max) {}

  // Takes a message of kAskBatchType. `credit` is returned with the first reply, because the
  // request for the rest needs credit, too. Thread-safe.
  void Receive(const remoting::UserMessage& wire, Credit credit, remoting::Replier replier,
               OnExecutor on_executor, Deliver deliver);

  // Takes the epoch off the answers of this activation that are not sent yet. They may arrive after
  // the sender has heard of the next activation, and it would refuse them as stale.
  void OnDeactivated(const GrainId& id, const Epoch& epoch);

 private:
  struct Ready {
    GrainId grain;
    v1::AskBatchReply::Answer answer;
  };
  struct Batch {
    Credit credit;
    remoting::Replier replier;  // empty while the sender has not asked for the rest
    size_t unanswered = 0;
    std::deque<Ready> ready{};
    std::map<GrainId, Epoch> ended{};  // since `ready` was last empty
    size_t ready_bytes = 0;
    Duration linger{};
    Executor::TimerId timer = 0;  // ends the linger, or without a replier the batch
  };

  // Returns the number of the new batch.
  uint64_t Begin(size_t targets, Time deadline, Credit credit, remoting::Replier replier);
  void SendRest(uint64_t id, remoting::Replier replier);
  void Add(uint64_t id, Ready ready);
  void ReplyIfDue(uint64_t id, Batch& batch);
  void Reply(uint64_t id, Batch& batch);
  void CancelTimer(Batch& batch);

  Executor& executor_;
  Clock& clock_;
  Random& random_;
  const size_t message_bytes_max_;
  std::map<uint64_t, Batch> batches_;  // by a random number, which only the sender learns
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_BATCH_BATCH_RECEIVER_H_
