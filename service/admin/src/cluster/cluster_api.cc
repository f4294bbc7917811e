#include "cluster/cluster_api.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/fields.h"
#include "base/process_usage.h"
#include "quern/runtime/network_port.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using std::chrono::milliseconds;
using enum Method::Reach;

constexpr Duration kTimeToReply = milliseconds(25);  // for merging and for the JSON
// A single node keeps the timeout itself, and its answer still has to travel.
constexpr Duration kTimeToTravel = std::chrono::seconds(1);

Status ReadOnly(const std::string& node) {
  return absl::PermissionDeniedError(
      "the admin port of " + node + " is read-only: start that node with QUERN_ADMIN_WRITABLE=yes");
}

// The parts of a response that several nodes give.
class Parts {
 public:
  explicit Parts(const Method& method) : merged_(method.NewResponse()) {}

  void Add(const std::string& from, const Response& part, bool has_answered) {
    if (part.ok()) {
      has_part_ = true;
      return MergeResponse(**part, *merged_);
    }
    if (has_answered) refusal_.Update(part.status());
    AddUnanswered(*merged_, from, part.status());
  }

  // A request that every node refuses is wrong.
  Response Merged() && {
    return has_part_ || refusal_.ok() ? Response(std::move(merged_)) : refusal_;
  }

 private:
  std::unique_ptr<Message> merged_;
  bool has_part_ = false;
  Status refusal_;
};

}  // namespace

StatusOr<ClusterApi::Job> ClusterApi::NewJob(const Method& method, const Message& request,
                                             const std::string& requester) {
  const Duration wanted = milliseconds(NumberField(request, "timeout_ms"));
  if (wanted > kAnswerTimeMax)
    return absl::InvalidArgumentError(
        absl::StrCat("timeout_ms may be at most ", http::Milliseconds(kAnswerTimeMax)));
  const Duration timeout = wanted == Duration::zero() ? method.default_timeout() : wanted;
  const Duration running =
      std::min<Duration>(milliseconds(NumberField(request, "duration_ms")), kBenchTimeMax);
  const Duration time = method.reach == kAllNodes ? timeout - std::min(kTimeToReply, timeout / 4)
                                                  : timeout + running + kTimeToTravel;
  return Job{method, request, {node_, timeout, TimeAfter(SystemClock().Now(), time), requester}};
}

Response ClusterApi::Answer(const Method& method, const Message& request,
                            const std::string& requester) {
  if (method.changes_something() && !node_.writable) return ReadOnly(node_.name);
  const std::unique_ptr<Message> resolved = method.NewRequest();
  resolved->CopyFrom(request);
  if (method.reach == kTarget || &method == &kGrainList) {
    const char* const field = method.reach == kTarget ? "target" : "kind";
    SetTextField(*resolved, field,
                 WithFullKind(TextField(request, field), node_.host.membership()));
  }
  StatusOr<Job> job = NewJob(method, *resolved, requester);
  Response response = job.ok() ? Gather(*job) : job.status();
  if (response.ok() && method.finish != nullptr) method.finish(job->call, request, **response);
  return response;
}

v1::PeerResponse ClusterApi::AnswerPeer(const v1::PeerRequest& peer) {
  const Time began = SystemClock().Now();
  const Response response = [&]() -> Response {
    const auto method = std::ranges::find(Methods(), peer.method(), &Method::name);
    if (method == Methods().end())
      return absl::UnimplementedError(node_.name + " runs an older version");
    const std::unique_ptr<Message> request = (*method)->NewRequest();
    if (!request->ParseFromString(peer.request()))
      return absl::DataLossError("the request is malformed");
    StatusOr<Job> job = NewJob(**method, *request, peer.requester());
    if (!job.ok()) return job.status();
    job->call.deadline =
        std::min(job->call.deadline, TimeAfter(began, milliseconds(peer.time_ms())));
    job->is_relayed = true;
    return peer.relay() ? Gather(*job) : AnswerHere(*job);
  }();
  v1::PeerResponse answer;
  answer.set_code(static_cast<int>(response.status().code()));
  answer.set_message(http::CleanText(std::string(response.status().message()), kTextBytesMax));
  if (response.ok()) answer.set_response((*response)->SerializeAsString());
  answer.set_took_ms(http::Milliseconds(SystemClock().Now() - began));
  return answer;
}

Response ClusterApi::AnswerHere(const Job& job) {
  if (job.method.changes_something() && !node_.writable) return ReadOnly(node_.name);
  const Duration cpu_before = ThreadCpuTime();
  std::unique_ptr<Message> response = job.method.NewResponse();
  if (Status answered = job.method.answer(job.call, job.request, *response); !answered.ok())
    return answered;
  if (job.method.reduce != nullptr) job.method.reduce(job.request, *response);
  CleanTexts(*response);
  RaiseCost(*response, http::Milliseconds(ThreadCpuTime() - cpu_before));
  return response;
}

Response ClusterApi::Gather(Job& job) {
  const Duration cpu_before = ThreadCpuTime();
  Surroundings around{node_.facts, node_.host.membership()};
  if (job.is_relayed) around.membership.datacenters.clear();
  Selection selection =
      around.Normalize({TextField(job.request, "datacenter"), TextField(job.request, "node")});
  StatusOr<Audience> audience = Choose(job, around, selection);
  if (!audience.ok()) return audience.status();

  const std::unique_ptr<Message> passed_on = job.method.NewRequest();
  passed_on->CopyFrom(job.request);
  SetTextField(*passed_on, "datacenter", selection.datacenter);
  SetTextField(*passed_on, "node", selection.node);
  PeerCalls calls(streams_);
  for (Destination& other : audience->others) Send(job, *passed_on, std::move(other), calls);
  if (job.method.reach != kAllNodes) {
    return audience->this_node ? AnswerHere(job)
                               : Receive(job, std::move(calls).Await(job.call.deadline).front());
  }
  Parts parts(job.method);
  if (audience->this_node) parts.Add(node_.name, AnswerHere(job), /*has_answered=*/true);
  for (const PeerAnswer& answer : std::move(calls).Await(job.call.deadline)) {
    parts.Add(answer.from.name, Receive(job, answer), answer.response.ok());
  }
  Response merged = std::move(parts).Merged();
  if (!merged.ok()) return merged;
  job.method.reduce(job.request, **merged);
  RaiseCost(**merged, http::Milliseconds(ThreadCpuTime() - cpu_before));
  return merged;
}

// Narrows `selection` down if it has to look for the target.
StatusOr<Audience> ClusterApi::Choose(const Job& job, const Surroundings& around,
                                      Selection& selection) {
  if (job.method.reach == kItsCluster) {
    if (selection.node.empty()) return absl::InvalidArgumentError("the node is missing");
    if (selection.datacenter == around.self.datacenter) return Audience{.this_node = true};
  }
  if (job.method.reach == kAllNodes || !selection.node.empty()) return around.All(selection);
  if (job.method.reach == kAnyNode) {
    const bool is_here =
        selection.datacenter.empty() || selection.datacenter == around.self.datacenter;
    return is_here ? Audience{.this_node = true} : around.All(selection);
  }
  if (job.method.reach == kOneNode) {
    if (selection.datacenter.empty()) return Audience{.this_node = true};
    return absl::InvalidArgumentError("this request is for one node: name it, as in " +
                                      selection.datacenter + "/NODE");
  }
  const std::string target = TextField(job.request, "target");
  if (target.empty())
    return absl::InvalidArgumentError(
        "the target is missing: write KIND/KEY for a grain, /PATH for an actor");
  if (&job.method == &kStoredState) {
    if (Status found = FindDatacenterOfGrain(job, around, selection); !found.ok()) return found;
  } else if (target.starts_with('/')) {
    const StatusOr<Selection> found = FindActor(job, target);
    if (!found.ok()) return found.status();
    selection = around.Normalize(*found);
    return around.All(selection);
  }
  // Any node that hosts the kind finds the grain, in whichever datacenter it is.
  return around.HostOf(target.substr(0, target.find('/')), selection,
                       node_.system.network_port().HostedKinds());
}

// Only the datacenter that serves a grain has its latest state.
Status ClusterApi::FindDatacenterOfGrain(const Job& job, const Surroundings& around,
                                         Selection& selection) {
  v1::ExplainRequest request;
  request.set_target(TextField(job.request, "target"));
  if (request.target().starts_with('/') || request.target().find('/') == std::string::npos)
    return absl::InvalidArgumentError("\"" + request.target() + "\" is no grain: write KIND/KEY");
  if (!selection.datacenter.empty() || around.membership.datacenters.empty())
    return absl::OkStatus();
  request.set_timeout_ms(static_cast<uint32_t>(http::Milliseconds(job.call.timeout)));
  Job search = *NewJob(kExplain, request, job.call.requester);
  const Response response = Gather(search);
  if (!response.ok()) return response.status();
  selection.datacenter = static_cast<const v1::ExplainResponse&>(**response).datacenter();
  return absl::OkStatus();
}

StatusOr<Selection> ClusterApi::FindActor(const Job& job, const std::string& path) {
  v1::ActorsRequest request;
  request.set_datacenter(TextField(job.request, "datacenter"));
  request.set_path(path);
  request.set_timeout_ms(static_cast<uint32_t>(http::Milliseconds(kTimeToTravel) * 0.7));
  Job search = *NewJob(kActorList, request, job.call.requester);
  search.is_relayed = job.is_relayed;
  const Response response = Gather(search);
  if (!response.ok()) return response.status();
  const auto& found = static_cast<const v1::ActorsResponse&>(**response);
  std::vector<std::string> nodes;
  for (const v1::Actor& actor : found.actors()) nodes.push_back(actor.node());
  if (nodes.size() == 1 || (!nodes.empty() && &job.method == &kDescribe))
    return Selection{.node = nodes.front()};
  if (!nodes.empty()) {
    return absl::InvalidArgumentError("several nodes have an actor at " + path +
                                      ", so name the node: " + http::Choices("", nodes));
  }
  if (found.unanswered().empty()) return absl::NotFoundError("no node has an actor at " + path);
  return absl::UnavailableError("no node that has answered has an actor at " + path + "; " +
                                found.unanswered(0).node() + " has not");
}

void ClusterApi::Send(const Job& job, const Message& request, Destination to, PeerCalls& calls) {
  Duration time = std::max(job.call.deadline - SystemClock().Now(), Duration::zero());
  std::optional<remoting::ByteStream> stream;
  if (!to.datacenter.empty()) {
    stream = routes_.Prepare(to);
    if (job.method.changes_something()) stream.reset();
    // The gateway must stop waiting for a silent node early enough for its answer to arrive.
    const std::optional<Duration> round_trip = routes_.RoundTrip(to.datacenter);
    const Duration way = job.method.reach != kAllNodes ? kTimeToTravel / 2
                         : round_trip.has_value()      ? *round_trip * 9 / 8 + kTimeToReply
                                                       : kTimeToTravel;
    time -= std::min(way, time * 4 / 5);
  }
  v1::PeerRequest peer;
  peer.set_method(std::string(job.method.name));
  peer.set_request(request.SerializeAsString());
  peer.set_relay(!to.datacenter.empty());
  peer.set_time_ms(static_cast<uint32_t>(http::Milliseconds(time)));
  peer.set_requester(job.is_relayed ? job.call.requester
                                    : job.call.requester + " through " + node_.name);
  calls.Begin(std::move(to), peer, std::move(stream));
}

Response ClusterApi::Receive(Job& job, const PeerAnswer& answer) {
  if (!answer.from.datacenter.empty()) {
    routes_.Note(answer);
    const Duration round_trip = routes_.RoundTrip(answer.from.datacenter).value_or(Duration());
    if (answer.response.ok())
      job.call.round_trip_ms[answer.from.datacenter] = http::Milliseconds(round_trip);
  }
  if (!answer.response.ok()) {
    const Status& failure = answer.response.status();
    if (node_.health.stopping() && absl::IsUnavailable(failure))
      return absl::UnavailableError(node_.name + " is stopping, so ask another node");
    if (job.method.reach == kAllNodes) return failure;
    const std::string peer =
        answer.from.datacenter.empty() ? answer.from.name : "datacenter " + answer.from.datacenter;
    if (node_.health.stopping() && job.method.changes_something()) {
      return absl::DeadlineExceededError(node_.name + " has stopped while it waited for " + peer +
                                         "; the request may have run");
    }
    if (absl::IsUnavailable(failure))
      return absl::UnavailableError(absl::StrCat(peer, ": ", failure.message()));
    return absl::DeadlineExceededError(
        absl::StrCat(peer, ": ", failure.message(),
                     job.method.changes_something() ? "; the request may have run" : ""));
  }
  if (answer.response->code() != 0)
    return Status(static_cast<absl::StatusCode>(answer.response->code()),
                  answer.response->message());
  std::unique_ptr<Message> response = job.method.NewResponse();
  if (!response->ParseFromString(answer.response->response()))
    return absl::DataLossError("the answer of " + answer.from.name + " is malformed");
  return response;
}

}  // namespace quern::admin
