#include "batch/batch_sender.h"

#include <utility>

#include "batch/batch_protocol.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/ask_batch.pb.h"
#include "quern/cluster/wire_convert.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {
namespace {

// The requests and replies of one batch, until each target has its answer.
class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  Exchange(remoting::Network& network, OutgoingBatch batch)
      : network_(network), batch_(std::move(batch)), answered_(batch_.targets.size()) {}

  void Begin() {
    v1::AskBatch request;
    request.set_type_name(std::exchange(batch_.ask.type_name, std::string(kAskBatchType)));
    request.set_body(std::move(batch_.ask.body));
    if (batch_.ask.layouts != nullptr) request.set_layouts(*std::exchange(batch_.ask.layouts, {}));
    for (const BatchTarget& target : batch_.targets) {
      v1::AskBatch::Target& added = *request.add_targets();
      added.set_key(target.key);
      ToProto(target.epoch, added.mutable_epoch());
    }
    batch_.ask.number = 0;  // an asker that gives up must not cancel the others
    request.ByteSizeLong() > network_.message_bytes_max() ? SendNone() : Ask(request);
  }

 private:
  void Ask(const v1::AskBatch& request) {
    batch_.ask.body = request.SerializeAsString();
    remoting::AskDirectly(network_, batch_.peer, batch_.ask,
                          [self = shared_from_this(), first = request.rest() == 0](
                              remoting::UserReply& reply) { self->OnReply(reply, first); });
  }

  void OnReply(const remoting::UserReply& reply, bool first) {
    if (!reply.status.ok()) {
      if (first && reply.from_peer && absl::IsNotFound(reply.status)) return SendNone();
      return first ? FailRest(reply) : LoseRest(std::string(reply.status.message()));
    }
    v1::AskBatchReply answers;
    if (!answers.ParseFromString(reply.body)) return LoseRest("the reply cannot be parsed");
    for (v1::AskBatchReply::Answer& answer : *answers.mutable_answers()) Take(answer);
    if (answers.rest() == 0) return LoseRest("its node has given no answer for it");
    v1::AskBatch request;
    request.set_rest(answers.rest());
    Ask(request);
  }

  void Take(v1::AskBatchReply::Answer& answer) {
    const size_t target = answer.target();
    if (target >= answered_.size() || answered_[target]) return;
    answered_[target] = true;
    remoting::UserReply reply{.from_peer = true, .body = std::move(*answer.mutable_body())};
    if (answer.has_failure()) reply.status = WithoutOutcomeMark(FromProto(answer.failure()));
    if (answer.has_sender()) {
      const GrainId asked(batch_.ask.grain.kind, batch_.targets[target].key);
      reply.sender.grain = FromProto(answer.sender().grain()).value_or(asked);
      reply.sender.epoch = FromProto(answer.sender().epoch());
    }
    batch_.on_reply(target, reply);
  }

  void SendNone() const {
    for (size_t target = 0; target < answered_.size(); ++target) batch_.on_unsent(target);
  }

  void FailRest(const remoting::UserReply& reply) const {
    for (size_t target = 0; target < answered_.size(); ++target) {
      if (!answered_[target]) batch_.on_reply(target, reply);
    }
  }

  // The grains have got the message, so it must not be sent again.
  void LoseRest(const std::string& why) const {
    FailRest({.status = absl::DeadlineExceededError("the outcome of the ask is unknown: " + why),
              .from_peer = true});
  }

  remoting::Network& network_;
  OutgoingBatch batch_;
  std::vector<bool> answered_;
};

}  // namespace

void SendBatch(remoting::Network& network, OutgoingBatch batch) {
  std::make_shared<Exchange>(network, std::move(batch))->Begin();
}

}  // namespace quern::cluster
