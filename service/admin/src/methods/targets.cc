// The methods for one actor or grain: Explain, Describe, Ask, Tell and Bench.

#include <algorithm>
#include <chrono>
#include <span>

#include <absl/strings/str_cat.h>

#include "json/message_json.h"
#include "methods/method.h"
#include "methods/prepared_message.h"
#include "quern/json.h"
#include "quern/runtime/histogram.h"
#include "quern/support/cause.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using internal::EncodedTarget;
using internal::WireEntry;
using std::chrono::seconds;

Status Explain(const Call& call, const v1::ExplainRequest& request, v1::ExplainResponse& response) {
  const StatusOr<EncodedTarget> target = EncodedTarget::Find(call.node.system, request.target());
  if (!target.ok()) return target.status();
  const StatusOr<Explanation> found = target->Explain(call.timeout);
  if (!found.ok()) return found.status();
  const auto full_name = [&](const std::string& node) {
    return FullName(found->datacenter.empty() ? call.node.facts.datacenter : found->datacenter,
                    node);
  };
  response.set_target(found->target);
  response.set_active(found->active);
  if (found->active)
    response.set_node(found->node.empty() ? call.node.name : full_name(found->node));
  if (found->active && !request.target().starts_with('/'))
    response.set_epoch(found->epoch.ToString());
  response.set_why(found->why +
                   (found->store_region.empty()
                        ? ""
                        : "; its state is stored in the region " + found->store_region));
  response.set_datacenter(found->datacenter);
  if (!found->next_node.empty()) response.set_next_node(full_name(found->next_node));
  for (const std::string& node : found->candidates) {
    if (std::cmp_less(response.candidates_size(), kRowsMax))
      response.add_candidates(full_name(node));
  }
  return absl::OkStatus();
}

Status Describe(const Call& call, const v1::DescribeRequest& request,
                v1::DescribeResponse& response) {
  const StatusOr<const internal::WireTable*> messages =
      MessagesOf(call.node.system, request.target());
  if (!messages.ok()) return messages.status();
  response.set_kind(std::string((*messages)->kind));
  for (const WireEntry& type : std::span((*messages)->entries, (*messages)->count)) {
    const auto message = http::MessageJson::For(type.message_form);
    const auto reply = http::MessageJson::For(type.reply_form);
    v1::MessageType& row = *response.add_messages();
    row.set_name(std::string(type.type_name()));
    row.set_has_reply(type.reply_form.kind != internal::WireForm::Kind::kNothing);
    if (!message.ok() || !reply.ok()) continue;
    row.set_example((*message)->Example());
    std::string definition = (*message)->Definition();
    const std::string of_reply = (*reply)->Definition();
    if (row.has_reply()) {
      definition += "// The reply looks like " + (*reply)->Example() + "\n" +
                    (of_reply == definition ? "" : of_reply);
    }
    row.set_definition(definition);
  }
  return absl::OkStatus();
}

StatusOr<PreparedMessage> Prepare(const Call& call, const v1::MessageRequest& request) {
  StatusOr<PreparedMessage> message = PreparedMessage::Prepare(call.node.system, request.target(),
                                                               request.message(), request.body());
  if (!message.ok()) return message;
  std::vector<Header> headers;
  for (const auto& [name, value] : request.headers()) headers.push_back({name, value});
  StatusOr<Headers> with = Headers().With(headers);
  if (!with.ok()) return with.status();
  message->headers = *std::move(with);
  return message;
}

// The codec refuses what protobuf lets pass, such as 300 for a uint8_t.
Status OfUser(const Status& sent) {
  return absl::IsDataLoss(sent) ? absl::InvalidArgumentError(sent.message()) : sent;
}

StatusOr<std::string> JsonOfReply(const internal::WireForm& form, const std::string& bytes,
                                  bool as_http) {
  if (as_http) return internal::BytesToJson(form, bytes);
  const auto converter = http::MessageJson::For(form);
  return converter.ok() ? (*converter)->Decode(bytes) : converter.status();
}

StatusOr<std::string> ReplyAsJson(const WireEntry& type, const std::string& bytes, bool as_http) {
  constexpr size_t kReplyBytesMax = kAnswerBytesMax / 3;  // it is escaped once more in the answer
  const Status too_large = absl::ResourceExhaustedError(absl::StrCat(
      "the message was handled, but its reply has more than ", kReplyBytesMax, " bytes of JSON"));
  if (bytes.size() > kAnswerBytesMax) return too_large;
  StatusOr<std::string> json = JsonOfReply(type.reply_form, bytes, as_http);
  if (json.ok()) return json->size() > kReplyBytesMax ? too_large : json;
  return absl::DataLossError(absl::StrCat("the message was handled, but its reply has no JSON: ",
                                          json.status().message()));
}

Status Ask(const Call& call, const v1::MessageRequest& request, v1::MessageResponse& response) {
  const StatusOr<EncodedTarget> target = EncodedTarget::Find(call.node.system, request.target());
  const StatusOr<PreparedMessage> message = target.ok() ? Prepare(call, request) : target.status();
  if (!message.ok()) return message.status();
  OpenAsks asks(call.node.system, call.timeout);
  if (Status sent = asks.Begin(*target, *message); !sent.ok()) return OfUser(sent);
  call.NoteChange(request.target(), "ask " + std::string(message->type->type_name()));
  const OpenAsks::Answer answer = asks.Next().front();
  const StatusOr<std::string> json =
      answer.reply.ok() ? ReplyAsJson(*message->type, *answer.reply, request.as_http())
                        : answer.reply;
  if (!json.ok()) return json.status();
  response.set_reply(*json);
  response.set_sent_by(call.node.name);
  response.set_took_ms(http::Milliseconds(answer.took));
  return absl::OkStatus();
}

Status Tell(const Call& call, const v1::MessageRequest& request, v1::MessageResponse& response) {
  const StatusOr<EncodedTarget> target = EncodedTarget::Find(call.node.system, request.target());
  const StatusOr<PreparedMessage> message = target.ok() ? Prepare(call, request) : target.status();
  if (!message.ok()) return message.status();
  InboundMessage inbound;
  inbound.body = message->body;
  inbound.headers = message->headers;
  if (Status sent = target->Send(*message->type, std::move(inbound)); !sent.ok())
    return OfUser(sent);
  call.NoteChange(request.target(), "tell " + std::string(message->type->type_name()));
  response.set_sent_by(call.node.name);
  return absl::OkStatus();
}

Status CheckBench(const v1::BenchRequest& request) {
  if (request.clients() > kBenchClientsMax)
    return absl::InvalidArgumentError(absl::StrCat("clients may be at most ", kBenchClientsMax));
  if (std::chrono::milliseconds(request.duration_ms()) > kBenchTimeMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("duration_ms may be at most ", http::Milliseconds(kBenchTimeMax)));
  }
  if (request.keys() > 1 && request.target().starts_with('/'))
    return absl::InvalidArgumentError("only grains have keys");
  return absl::OkStatus();
}

// The latencies and failures of a benchmark.
class BenchResults {
 public:
  explicit BenchResults(v1::BenchResponse& response) : response_(response) {}

  void Add(const OpenAsks::Answer& answer) {
    if (!answer.reply.ok()) {
      if (response_.failed() == 0)
        response_.set_first_failure(support::WithoutCauses(answer.reply.status()).ToString());
      return response_.set_failed(response_.failed() + 1);
    }
    nanos_.Record(static_cast<uint64_t>(answer.took.count()));
    response_.set_max_ms(std::max(response_.max_ms(), http::Milliseconds(answer.took)));
  }

  void Finish(Duration took) {
    const HistogramSnapshot all = nanos_.Snapshot();
    const auto quantile = [&](double share) {
      return std::min(http::Milliseconds(Duration(all.Quantile(share))), response_.max_ms());
    };
    response_.set_answered(static_cast<double>(all.count()));
    response_.set_took_ms(http::Milliseconds(took));
    response_.set_p50_ms(quantile(0.5));
    response_.set_p99_ms(quantile(0.99));
    response_.set_p999_ms(quantile(0.999));
  }

 private:
  v1::BenchResponse& response_;
  Histogram nanos_;
};

Status Bench(const Call& call, const v1::BenchRequest& request, v1::BenchResponse& response) {
  if (Status valid = CheckBench(request); !valid.ok()) return valid;
  System& system = call.node.system;
  const auto path_of = [&](uint64_t ask) {
    return request.keys() > 1 ? absl::StrCat(request.target(), ask % request.keys())
                              : request.target();
  };
  const auto message =
      PreparedMessage::Prepare(system, path_of(0), request.message(), request.body());
  if (!message.ok()) return message.status();
  call.NoteChange(request.target(), "benchmark with " + std::string(message->type->type_name()));
  const Duration length = request.duration_ms() == 0
                              ? Duration(seconds(1))
                              : std::chrono::milliseconds(request.duration_ms());
  const Time began = SystemClock().Now();
  BenchResults results(response);
  OpenAsks asks(system, call.timeout);
  for (uint64_t begun = 0;;) {
    const bool continues =
        begun == 0 || (SystemClock().Now() - began < length && !call.node.health.stopping());
    while (continues && asks.size() < std::max(request.clients(), 1U)) {
      const StatusOr<EncodedTarget> target = EncodedTarget::Find(system, path_of(begun++));
      if (Status sent = target.ok() ? asks.Begin(*target, *message) : target.status(); !sent.ok())
        return OfUser(sent);
    }
    if (asks.size() == 0) break;
    for (const OpenAsks::Answer& answer : asks.Next()) results.Add(answer);
  }
  results.Finish(SystemClock().Now() - began);
  response.set_sent_by(call.node.name);
  return absl::OkStatus();
}

constexpr auto kReachTarget = Method::Reach::kTarget;

}  // namespace

constinit const Method kExplain = {
    .name = "Explain", .reach = kReachTarget, .answer = kTyped<Explain>};
constinit const Method kDescribe = {
    .name = "Describe", .reach = kReachTarget, .answer = kTyped<Describe>, .rows = "messages"};
constinit const Method kAsk = {.name = "Ask", .reach = kReachTarget, .answer = kTyped<Ask>};
constinit const Method kTell = {.name = "Tell", .reach = kReachTarget, .answer = kTyped<Tell>};
constinit const Method kBench = {.name = "Bench", .reach = kReachTarget, .answer = kTyped<Bench>};

}  // namespace quern::admin
