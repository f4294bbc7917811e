#include "batch/batch_receiver.h"

#include <algorithm>
#include <string>

#include "batch/batch_protocol.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/wire_convert.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

using Answer = v1::AskBatchReply::Answer;

// How long an answer waits for others, at most; and at most a tenth of the time that the ask has.
constexpr Duration kLingerMax = std::chrono::milliseconds(50);
// A batch is forgotten if its sender does not ask for the rest within this time.
constexpr Duration kFetchTimeout = std::chrono::seconds(30);
// The tag and the length of an answer in a reply, and the other field of the reply.
constexpr size_t kAnswerOverheadBytes = 16;

size_t BytesOf(const Answer& answer) { return answer.ByteSizeLong() + kAnswerOverheadBytes; }

void Refuse(remoting::Replier replier, Status why) {
  remoting::UserReply refusal{.status = std::move(why)};
  std::move(replier).Send(refusal);
}

Answer AnswerOf(size_t target, const GrainId& asked, remoting::UserReply reply, size_t bytes_max) {
  Answer answer;
  answer.set_target(static_cast<uint32_t>(target));
  answer.set_body(std::move(reply.body));
  if (!reply.status.ok()) ToProto(reply.status, answer.mutable_failure());
  if (!reply.sender.grain.kind.empty()) {
    wire::v1::SenderStamp& sender = *answer.mutable_sender();
    if (reply.sender.grain != asked) ToProto(reply.sender.grain, sender.mutable_grain());
    ToProto(reply.sender.epoch, sender.mutable_epoch());
  }
  if (BytesOf(answer) <= bytes_max) return answer;
  const std::string text = "the reply of " + asked.ToString() + " has " +
                           std::to_string(answer.body().size()) +
                           " bytes, which is too large for a message; its handler has run";
  ToProto(WithReason(absl::FailedPreconditionError(text), Reason::kMessageTooLarge),
          answer.mutable_failure());
  answer.clear_body();
  return answer;
}

}  // namespace

void BatchReceiver::Receive(const remoting::UserMessage& wire, Credit credit,
                            remoting::Replier replier, OnExecutor on_executor, Deliver deliver) {
  if (!replier) return;
  v1::AskBatch request;
  if (!request.ParseFromString(wire.body) || wire.grain.kind.empty() ||
      static_cast<size_t>(request.targets_size()) > kBatchTargetsMax) {
    return Refuse(std::move(replier), absl::DataLossError("malformed " + wire.type_name));
  }
  if (request.rest() != 0) {
    return on_executor([this, id = request.rest(), replier = std::move(replier)]() mutable {
      SendRest(id, std::move(replier));
    });
  }
  const auto id = std::make_shared<uint64_t>(0);  // executor only
  on_executor([this, id, targets = static_cast<size_t>(request.targets_size()),
               deadline = wire.deadline, credit = std::move(credit),
               replier = std::move(replier)]() mutable {
    *id = Begin(targets, deadline, std::move(credit), std::move(replier));
  });
  remoting::UserMessage ask{.grain = wire.grain,
                            .type_name = request.type_name(),
                            .body = std::move(*request.mutable_body()),
                            .deadline = wire.deadline,
                            .sender = wire.sender,
                            .call_chain = wire.call_chain,
                            .headers = wire.headers,
                            .peer_layouts = request.layouts()};
  for (int target = 0; target < request.targets_size(); ++target) {
    ask.grain.key = request.targets(target).key();
    ask.target_epoch = FromProto(request.targets(target).epoch());
    deliver(ask, [this, id, target, asked = ask.grain](remoting::UserReply reply) {
      Add(*id, {asked, AnswerOf(static_cast<size_t>(target), asked, std::move(reply),
                                message_bytes_max_)});
    });
  }
}

uint64_t BatchReceiver::Begin(size_t targets, Time deadline, Credit credit,
                              remoting::Replier replier) {
  uint64_t id = 0;
  while (id == 0 || batches_.contains(id)) id = random_.Next();
  Batch& batch = batches_[id];
  batch.credit = std::move(credit);
  batch.replier = std::move(replier);
  batch.unanswered = targets;
  const Time now = clock_.Now();
  batch.linger = std::min((std::max(deadline, now) - now) / 10, kLingerMax);
  ReplyIfDue(id, batch);
  return id;
}

void BatchReceiver::SendRest(uint64_t id, remoting::Replier replier) {
  const auto found = batches_.find(id);
  if (found == batches_.end()) {
    return Refuse(std::move(replier), absl::NotFoundError("its answers were not fetched in time"));
  }
  Batch& batch = found->second;
  CancelTimer(batch);
  batch.replier = std::move(replier);
  batch.ready.empty() ? ReplyIfDue(id, batch) : Reply(id, batch);
}

void BatchReceiver::Add(uint64_t id, Ready ready) {
  const auto found = batches_.find(id);
  if (found == batches_.end()) return;
  Batch& batch = found->second;
  --batch.unanswered;
  batch.ready_bytes += BytesOf(ready.answer);
  batch.ready.push_back(std::move(ready));
  ReplyIfDue(id, batch);
}

void BatchReceiver::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  for (auto& [number, batch] : batches_) {
    if (!batch.ready.empty()) batch.ended[id] = epoch;
  }
}

void BatchReceiver::ReplyIfDue(uint64_t id, Batch& batch) {
  QUERN_DCHECK(executor_.IsCallerSerialized());
  if (!batch.replier) return;
  if (batch.unanswered == 0 || batch.ready_bytes >= message_bytes_max_) return Reply(id, batch);
  if (batch.ready.empty() || batch.timer != 0) return;
  batch.timer = executor_.PostAfter(batch.linger, [this, id, &batch] {
    batch.timer = 0;
    Reply(id, batch);
  });
}

void BatchReceiver::Reply(uint64_t id, Batch& batch) {
  CancelTimer(batch);
  batch.credit = {};
  v1::AskBatchReply answers;
  for (size_t bytes = 0; !batch.ready.empty(); batch.ready.pop_front()) {
    auto& [grain, answer] = batch.ready.front();
    const size_t next = BytesOf(answer);
    if (bytes != 0 && bytes + next > message_bytes_max_) break;
    bytes += next;
    batch.ready_bytes -= next;
    const auto ended = batch.ended.find(grain);
    if (ended != batch.ended.end() && answer.has_sender() && !answer.sender().has_grain() &&
        FromProto(answer.sender().epoch()) <= ended->second) {
      answer.mutable_sender()->clear_epoch();
    }
    *answers.add_answers() = std::move(answer);
  }
  if (batch.ready.empty()) batch.ended.clear();
  const bool complete = batch.unanswered == 0 && batch.ready.empty();
  if (!complete) answers.set_rest(id);
  remoting::UserReply reply{.body = answers.SerializeAsString()};
  std::exchange(batch.replier, {}).Send(reply);
  if (complete) {
    batches_.erase(id);
  } else {
    batch.timer = executor_.PostAfter(kFetchTimeout, [this, id] { batches_.erase(id); });
  }
}

void BatchReceiver::CancelTimer(Batch& batch) {
  if (batch.timer != 0) executor_.Cancel(std::exchange(batch.timer, 0));
}

}  // namespace quern::cluster
