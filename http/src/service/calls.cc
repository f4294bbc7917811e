#include "service/calls.h"

#include <absl/strings/str_cat.h>

#include "quern/admin/http_limits.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/system.h"
#include "service/answers.h"

namespace quern::admin {

using internal::EncodedTarget;

Calls::Calls(System& system, HttpServer& server, size_t calls_max)
    : system_(system),
      server_(server),
      calls_max_(calls_max),
      replies_(std::make_shared<ServerInbox<Reply>>(server, [this](Reply& reply) { End(reply); })) {
}

Calls::~Calls() {
  replies_->Close();
  for (const auto& [key, call] : open_) {
    const auto asker = call.asker.lock();
    if (asker != nullptr && call.respond != nullptr) asker->GiveUp();
  }
}

Status Calls::Admit(const CallRequest& request, Time deadline) const {
  if (open_.size() >= calls_max_ || memory_ + request.body.memory > kHttpMemoryMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat(open_.size(), " calls with ", memory_,
                     " bytes are in flight, which is the limit of this node: try again"));
  }
  if (deadline <= system_.clock().Now()) {
    return absl::UnavailableError("the timeout has passed before the call was sent");
  }
  // The grain checks this, too, but it would be activated first, and nothing reports the failure of a tell.
  const bool has_key = !request.headers.Find(kIdempotencyKeyHeader).empty();
  if (!has_key && !request.is_tell) return absl::OkStatus();
  const GrainOptions* const kind = EncodedTarget::OptionsOfKind(system_, request.grain.kind);
  if (!has_key) {
    if (!RequiresKey(kind, *request.message)) return absl::OkStatus();
    return absl::InvalidArgumentError("grain kind " + request.grain.kind +
                                      " requires an idempotency key for " + request.message->name +
                                      ": send the header Idempotency-Key");
  }
  if (kind == nullptr || kind->keep_replies != Duration::zero()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the request has an Idempotency-Key, but grain kind " + request.grain.kind +
      " keeps no replies: host it with the option keep_replies, or send no key");
}

// A tell is an ask without a deadline, whose reply is dropped. So it counts as a call in flight, and a
// client cannot fill a mailbox without bounds.
void Calls::Begin(CallRequest request, Time began, Respond respond) {
  const Key key{request.is_tell ? kNever : TimeAfter(began, request.timeout), ++begun_};
  if (Status admitted = Admit(request, key.first); !admitted.ok()) {
    return respond(ErrorAnswer(admitted));
  }
  if (!wakes_.has_value()) {
    wakes_.emplace(internal::WakeBatch::Lasts::kBriefly);
    server_.Post([this] { wakes_.reset(); });
  }
  Open call{request.message, request.wants_protobuf, request.body.memory, nullptr};
  InboundMessage message;
  message.body = request.body.bytes;
  message.headers = std::move(request.headers);
  message.deadline = key.first;
  message.asker = &call.asker;
  // The worker writes the JSON of a struct, because the thread of the port is the first to be full.
  const PlainJson& json = call.message->reply;
  const bool is_struct = json.form().kind == internal::WireForm::Kind::kSchema;
  const internal::JsonShape* const shape =
      is_struct && !request.wants_protobuf && !request.is_tell ? json.shape() : nullptr;
  message.on_reply = [replies = replies_, key, shape](EncodedReply reply) {
    if (shape == nullptr || !reply.status.ok()) {
      return replies->Add({key, std::move(reply.status), std::move(reply.body)});
    }
    Reply written{.call = key, .is_json = true};
    written.bytes.reserve(2 * reply.body.size() + 32);
    written.status = AppendJson(*shape, reply.body, internal::JsonStyle::kPublic, &written.bytes);
    replies->Add(std::move(written));
  };
  const Status sent = EncodedTarget::OfGrain(system_, *call.message->table, request.grain)
                          .Send(*call.message->entry, std::move(message));
  if (absl::IsDataLoss(sent))
    return respond(ErrorAnswer(absl::InvalidArgumentError(sent.message())));
  if (!sent.ok()) return respond(ErrorAnswer(sent));
  if (request.is_tell) {
    call.grain = std::move(request.grain);
    respond({.status = 202, .content_type = kJsonType, .body = "{}\n"});
  } else {
    call.respond = std::move(respond);
  }
  memory_ += call.memory;
  open_.emplace_hint(open_.end(), key, std::move(call));
  SetAlarm();
}

void Calls::End(Reply& reply) {
  const auto ended = open_.extract(reply.call);
  if (!ended) return;
  const Open& call = ended.mapped();
  memory_ -= call.memory;
  if (call.respond == nullptr) return WarnOfTell(call, reply.status);
  if (!reply.status.ok()) return call.respond(ErrorAnswer(reply.status));
  call.respond(reply.is_json
                   ? JsonAnswer(std::move(reply.bytes))
                   : ReplyAnswer(*call.message, call.wants_protobuf, std::move(reply.bytes)));
}

// At most once per second, because a client can cause any number of these.
void Calls::WarnOfTell(const Open& tell, const Status& error) {
  if (error.ok() || system_.clock().Now() < next_warning_) return;
  next_warning_ = TimeAfter(system_.clock().Now(), std::chrono::seconds(1));
  system_.logger().Log(LogLevel::kWarn, "a tell from the HTTP port has failed",
                       {{"grain", tell.grain}, {"message", tell.message->name}, {"why", error}});
}

void Calls::SetAlarm() {
  if (open_.empty() || open_.begin()->first.first >= alarm_) return;
  alarm_ = open_.begin()->first.first;
  server_.After(alarm_ - system_.clock().Now(), [this, due = alarm_] {
    if (alarm_ == due) Expire();
  });
}

void Calls::Expire() {
  alarm_ = kNever;
  while (!open_.empty() && open_.begin()->first.first <= system_.clock().Now()) {
    if (const auto asker = open_.begin()->second.asker.lock()) asker->GiveUp();
    Reply late{open_.begin()->first,
               absl::DeadlineExceededError(
                   "no reply within the timeout; the handler may have run, or may still run"),
               ""};
    End(late);
  }
  SetAlarm();
}

}  // namespace quern::admin
