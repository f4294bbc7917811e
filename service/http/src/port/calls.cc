#include "port/calls.h"

#include <algorithm>

#include "port/answers.h"
#include "port/response_counts.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/system.h"

namespace quern::http {
namespace {

using internal::EncodedTarget;

constexpr size_t kEnvelopeBytes = 1 << 10;  // of a message, beside its value and its headers
constexpr size_t kExpectedReplyBytesMax = kHttpMemoryMax / 16;

size_t BytesOf(const HttpCall& call) {
  size_t bytes = sizeof call + call.body.size() + call.path.size();
  for (const HttpCall::Pairs* pairs : {&call.headers, &call.parameters}) {
    for (const auto& pair : *pairs) bytes += sizeof pair + pair.first.size() + pair.second.size();
  }
  return bytes;
}

// A tell has no reply that ends it, so its message holds its place among the calls, too.
class CreditsOfTell final : public CreditAccount {
 public:
  static Credit Join(Credit place, Credit room) {
    return {new CreditsOfTell(std::move(place), std::move(room)), 0, 0};
  }

 private:
  CreditsOfTell(Credit place, Credit room) : place_(std::move(place)), room_(std::move(room)) {}
  void Return(uint64_t /*flow*/, uint32_t /*cost*/) override { delete this; }

  Credit place_;
  Credit room_;
};

}  // namespace

Calls::Calls(System& system, HttpLoop& loop, const PortBudgets& budgets)
    : system_(system),
      loop_(loop),
      budgets_(budgets),
      provider_errors_(system.logger(), system.clock()),
      replies_(new Replies{{loop, [this](Reply& reply) { End(reply); }}, budgets.buffers}) {}

Calls::~Calls() {
  replies_->inbox.Close();
  for (const auto& [key, call] : open_) {
    const auto asker = call.asker.lock();
    if (asker != nullptr) asker->GiveUp();
  }
}

// The first replies of a type are not expected yet, so only this check holds the cap for them.
void Calls::Replies::Add(Reply reply, uint16_t client) {
  if (reply.size > kUncountedBytes && buffers->HasRoom({client}, reply.size, /*scale=*/2)) {
    reply.room = buffers->Take({client}, reply.size);
  } else if (reply.size > kUncountedBytes) {
    reply = {
        .call = reply.call,
        .status = absl::DeadlineExceededError("the handler has run, but its reply was dropped: too "
                                              "many large ones wait for their clients"),
        .size = reply.size};
  }
  inbox.Add(std::move(reply));
}

// The grain checks this, too, but it would be activated first, and nothing reports the failure of a tell.
Status Calls::CheckKey(const CallRequest& request) const {
  const bool has_key = !request.headers.Find(kIdempotencyKeyHeader).empty();
  if (!has_key && !request.is_tell) return absl::OkStatus();
  const std::string& name = request.route.grain.kind;
  const GrainOptions* const kind = EncodedTarget::OptionsOfKind(system_, name);
  if (!has_key) {
    if (!RequiresKey(kind, *request.route.message)) return absl::OkStatus();
    return absl::InvalidArgumentError("grain kind " + name + " requires an idempotency key for " +
                                      request.route.message->name +
                                      ": send the header Idempotency-Key");
  }
  if (kind == nullptr || kind->keep_replies != Duration::zero()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the request has an Idempotency-Key, but grain kind " + name +
      " keeps no replies: host it with the option keep_replies, or send no key");
}

Status Calls::Admit(const CallRequest& request, Time deadline, Open& call) {
  if (!budgets_.calls->HasRoom(request.holders, 1)) {
    return absl::ResourceExhaustedError(
        "too many calls are in flight for this grain, this client or this node (http.calls_max): "
        "try again");
  }
  if (deadline <= system_.clock().Now()) {
    return absl::UnavailableError("the timeout has passed before the call was sent");
  }
  call.place = budgets_.calls->Take(request.holders, 1);
  const auto expected = large_replies_.find(call.type());
  if (request.is_tell || expected == large_replies_.end()) return absl::OkStatus();
  if (!budgets_.buffers->HasRoom({request.holders.client}, expected->second))
    return absl::ResourceExhaustedError("too many large responses are under way: try again");
  StatusOr<Credit> room = TakeRoom(request.holders, expected->second);
  if (!room.ok()) return room.status();
  call.room_for_reply = *std::move(room);
  return absl::OkStatus();
}

StatusOr<Credit> Calls::TakeRoom(Budget::Holders holders, size_t bytes) const {
  if (budgets_.messages->HasRoom(holders, bytes)) return budgets_.messages->Take(holders, bytes);
  return absl::ResourceExhaustedError(
      "too many bytes of messages wait for this grain, from this client or on this node: try "
      "again");
}

const EncodedTarget& Calls::TargetOf(const CallRequest& request) {
  const Route& route = request.route;
  std::optional<KnownGrain>& known = grains_[request.holders.grain % grains_.size()];
  if (!known.has_value() || known->id != route.grain ||
      known->target.messages() != route.message->table)
    known = {route.grain, EncodedTarget::OfGrain(system_, *route.message->table, route.grain)};
  return known->target;
}

Status Calls::Send(const CallRequest& request, Key key, Open& call) {
  if (Status valid = CheckKey(request); !valid.ok()) return valid;
  const ExposedMessage& message = *request.route.message;
  const size_t beside =
      kEnvelopeBytes + message.entry->signature->message_bytes + request.headers.bytes();
  // Bytes get their room before they are decoded.
  StatusOr<EncodedBody> body = request.is_direct() ? EncodedBody() : request.ReadBody(nullptr);
  if (!body.ok()) return body.status();
  StatusOr<Credit> room =
      request.is_direct() ? Credit() : TakeRoom(request.holders, beside + body->memory);
  if (!room.ok()) return room.status();
  const auto complete = [&](void* value) -> StatusOr<Credit> {
    if (request.is_direct()) {
      const StatusOr<EncodedBody> read = request.ReadBody(value);
      room = read.ok() ? TakeRoom(request.holders, beside + read->memory) : read.status();
    }
    if (!request.is_tell || !room.ok()) return std::move(room);
    return CreditsOfTell::Join(std::move(call.place), *std::move(room));
  };
  const bool is_json =
      message.entry->reply_value != nullptr && !request.wants_protobuf && !request.is_tell;
  absl::AnyInvocable<void(EncodedReply&)> on_reply;
  if (!request.is_tell) {
    on_reply = [replies = replies_, key, is_json,
                client = request.holders.client](EncodedReply& encoded) {
      Reply reply{.call = key, .status = std::move(encoded.status), .is_json = is_json};
      if (reply.status.ok()) {
        reply.size = encoded.body.size();
        reply.bytes.reserve(reply.size + 1);  // for a line break
        reply.bytes += encoded.body;
      }
      replies->Add(std::move(reply), client);
    };
  }
  const Status sent =
      TargetOf(request).Ask(*message.entry, {body->bytes, complete, key.first, request.headers,
                                             is_json ? message.reply.shape() : nullptr,
                                             std::move(on_reply), &call.asker, request.max_age});
  return absl::IsDataLoss(sent) ? absl::InvalidArgumentError(sent.message()) : sent;
}

Status Calls::Run(const CallRequest& request, std::shared_ptr<RouteJob> job, Key key, Open& call) {
  StatusOr<Credit> room = TakeRoom(request.holders, kEnvelopeBytes + BytesOf(job->call));
  if (!room.ok()) return room.status();
  job->key = request.headers.Find(kIdempotencyKeyHeader);
  const Header without_key[] = {{kIdempotencyKeyHeader, ""}};
  const Headers headers = request.headers.With(without_key).value();
  const StatusOr<EncodedTarget> actor = SpawnRouteActor(system_, job);
  if (!actor.ok()) return absl::UnavailableError(actor.status().message());
  auto on_reply = [replies = replies_, key, job = std::move(job),
                   client = request.holders.client](EncodedReply& answer) {
    Reply reply{.call = key, .status = std::move(answer.status)};
    if (reply.status.ok()) {
      reply.of_function = std::make_unique<HttpReply>(std::move(job->reply));
      reply.size = reply.of_function->body.size();
    }
    replies->Add(std::move(reply), client);
  };
  return actor->Ask(actor->messages()->entries[0],
                    {"", [&room](void* /*message*/) { return std::move(room); }, key.first, headers,
                     nullptr, std::move(on_reply), &call.asker});
}

void Calls::Begin(const CallRequest& request, std::shared_ptr<RouteJob> job, Time began,
                  Respond respond) {
  const Key key{request.is_tell ? kNever : TimeAfter(began, request.timeout), ++begun_};
  if (!wakes_.has_value()) {
    if (pooled_memory_ == nullptr) pooled_memory_ = NetworkInbox::For(system_.network_port());
    wakes_.emplace(internal::WakeBatch::Lasts::kBriefly);
    loop_.Post([this] { wakes_.reset(); });
  }
  Open call{request.route.message, request.route.own, request.wants_protobuf};
  Status sent = Admit(request, key.first, call);
  if (sent.ok())
    sent = job == nullptr ? Send(request, key, call) : Run(request, std::move(job), key, call);
  if (!sent.ok()) return respond(CountedRefusal(system_, sent));
  if (request.is_tell) return respond({.status = 202, .content_type = kJsonType, .body = "{}\n"});
  call.respond = std::move(respond);
  Keep(key, std::move(call));
  SetAlarm();
}

void Calls::Keep(Key key, Open call) {
  if (spare_.empty())
    return static_cast<void>(open_.emplace_hint(open_.end(), key, std::move(call)));
  spare_.back().key() = key;
  spare_.back().mapped() = std::move(call);
  open_.insert(open_.end(), std::move(spare_.back()));
  spare_.pop_back();
}

void Calls::End(Reply& reply) {
  auto ended = open_.extract(reply.call);
  if (!ended) return;
  const Open call = std::move(ended.mapped());
  if (spare_.size() < grains_.size()) spare_.push_back(std::move(ended));
  if (reply.status.ok() || reply.size != 0) NoteReplySize(call, reply.size);
  reply.room = {};  // the connection counts the response
  call.respond(ResponseOf(call, reply));
}

HttpResponse Calls::ResponseOf(const Open& call, Reply& reply) {
  if (!reply.status.ok()) return ResponseOfError(call, reply.status);
  if (reply.of_function != nullptr) {
    StatusOr<HttpResponse> response =
        FunctionAnswer(std::move(*reply.of_function), call.own->options());
    if (response.ok()) return *std::move(response);
    if (MayWarn())
      system_.logger().Log(LogLevel::kError, "a reply was refused",
                           {{"route", *call.own->part->route}, {"why", response.status()}});
    return ErrorAnswer(response.status());
  }
  HttpResponse response =
      reply.is_json ? JsonAnswer(std::move(reply.bytes))
                    : ReplyAnswer(*call.message, call.wants_protobuf, std::move(reply.bytes));
  const int status = call.own == nullptr ? 0 : call.own->options().status;
  if (status != 0 && response.status < 300) response.status = static_cast<unsigned>(status);
  return response;
}

HttpResponse Calls::ResponseOfError(const Open& call, const Status& error) {
  // The result of a cancelled workflow is final, and no fault of the server.
  const bool is_result =
      call.message != nullptr && call.message->name == "AwaitResult" && IsHandlerError(error);
  if (!IsProviderError(error))
    return ErrorAnswer(error, is_result && absl::IsCancelled(error) ? 409 : 0);
  provider_errors_.Log(call.message != nullptr ? call.message->name : *call.own->part->route,
                       error);
  return ProviderErrorAnswer(error);
}

// A call reserves room for the largest recent reply of its type, so that it is refused before it runs.
void Calls::NoteReplySize(const Open& call, size_t size) {
  if (size <= kUncountedBytes && large_replies_.empty()) return;
  size_t& expected = large_replies_[call.type()];
  expected = std::clamp(size, expected - expected / 8, kExpectedReplyBytesMax);
  if (expected <= kUncountedBytes) large_replies_.erase(call.type());
}

// At most once per second, because a client can cause any number of warnings.
bool Calls::MayWarn() {
  if (system_.clock().Now() < next_warning_) return false;
  next_warning_ = TimeAfter(system_.clock().Now(), std::chrono::seconds(1));
  return true;
}

void Calls::SetAlarm() {
  if (open_.empty() || open_.begin()->first.first >= alarm_) return;
  alarm_ = open_.begin()->first.first;
  loop_.After(alarm_ - system_.clock().Now(), [this, due = alarm_] {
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

}  // namespace quern::http
