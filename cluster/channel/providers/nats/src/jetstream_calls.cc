#include "jetstream_calls.h"

#include <algorithm>
#include <utility>

#include "jetstream_limits.h"
#include "quern/channel/internal/durable_checks.h"

namespace quern::jetstream {
namespace {

bool IsTransient(const Status& why) {
  return absl::IsUnavailable(why) || absl::IsNotFound(why) || absl::IsDeadlineExceeded(why);
}

Status CheckStream(const StreamRoots& roots, const Resource& resource, const Answer& answer) {
  if (!answer.error.ok() || !resource.use.has_value()) return answer.error;
  Status safe = roots.Check(resource, answer.config);
  if (!safe.ok() || !resource.queue.has_value()) return safe;
  if (const auto type = TypeOfQueue(answer.description)) {
    return durable::CheckQueueType(*type, *resource.queue);
  }
  return absl::InvalidArgumentError("the description of stream " + resource.name +
                                    " is not that of a queue of this version of Quern");
}

// Returns true if the server has declined a request for a reason other than an outage.
bool IsRefusal(const Answer& answer) {
  if (absl::IsPermissionDenied(answer.error)) return true;
  return answer.error_code != 0 && !absl::IsUnavailable(answer.error) &&
         !absl::IsNotFound(answer.error);
}

// Returns true for an error that lasts until a setting or a limit of the server is changed.
bool NeedsOperator(const Status& error) {
  return absl::IsFailedPrecondition(error) || absl::IsResourceExhausted(error);
}

// Returns true if a request to describe a resource has shown nothing that could be adopted.
bool FindsNothing(const Answer& found) {
  return absl::IsNotFound(found.error) || absl::IsPermissionDenied(found.error);
}

// Returns what counts after the creation of a resource was refused and its description requested.
Answer AfterRefusal(const std::string& request, Answer refusal, Answer found) {
  const std::string why(refusal.error.message());
  if (!found.unfit_setting.empty()) {
    found.error = absl::FailedPreconditionError(
        "consumer " + found.consumer + " has a " + found.unfit_setting +
        " that does not suit a queue: remove the consumer (nats consumer rm) or the setting, "
        "because its correction fails: " +
        why);
  }
  if (!FindsNothing(found)) return found;
  if (refusal.error_code == kMaxBytesRequired) {
    refusal.error = absl::FailedPreconditionError(
        why +
        ": create the stream with a max_bytes of your choice (nats stream add --config) and " +
        request);
  }
  return refusal;
}

// A stream answers a message that expects another one, and does not store it (server/stream.go, getExpectedStream).
cluster::NatsClient::Headers ProbeHeaders() { return {{"Nats-Expected-Stream", "none"}}; }

bool AnswersProbe(const StatusOr<std::string_view>& text) {
  return ParseAnswer(text.value_or("")).error_code == kOtherStreamExpected;
}

Answer RefusalOfTwin(const Resource& stream) {
  Answer refusal;
  refusal.error = absl::FailedPreconditionError(
      "another JetStream domain of this account has the subjects of the stream " + stream.name +
      ", so both would store each record: give this cluster another name or account, or give each "
      "JetStream a domain of its own and restore a backup there (quern restore)");
  return refusal;
}

}  // namespace

Request StreamInfo(const Resource& stream) { return {stream.info}; }

Request GetMessage(const Resource& stream, const std::string& fields) {
  return {.subject = "$JS.API.STREAM.MSG.GET." + stream.name,
          .payload = "{" + fields + "}",
          .expected = {kNoMessageFound}};
}

void Calls::Start(const CallPtr& call) {
  if (closed_) return Abort(call, absl::UnavailableError("the store was destroyed"));
  if (calls_.size() >= durable_limits::kCallsMax) {
    return Abort(call, absl::ResourceExhaustedError("too many calls wait for the server"));
  }
  calls_[call->id] = call;
  call->deadline_timer =
      client_.After(call->deadline - clock_.Now(), [this, call] { Abort(call, call->last_error); });
  Attempt(call);
}

void Calls::Attempt(const CallPtr& call) {
  if (call->finished) return;
  client_.Cancel(std::exchange(call->retry_timer, 0));
  if (Status state = client_.state(); !state.ok()) return Failed(call, state);
  for (const Resource& resource : call->needs) {
    const auto known = prepared_.find(resource.request);
    if (known != prepared_.end() && clock_.Now() < known->second.until) continue;
    auto& waiting = preparing_[resource.request];
    waiting.push_back(call);
    if (waiting.size() == 1) Prepare(resource);
    return;
  }
  if (clock_.Now() < call->deadline) call->attempt(call);
}

// A stream that exists is used as it is, or refused. It is looked up first, because a server checks
// the user's permissions and the account's limits before it looks for the name (server/jetstream_api.go,
// jsStreamCreateRequest). A consumer is created first, because that also corrects one that exists.
void Calls::Prepare(const Resource& resource, bool suspects_twin) {
  if (!resource.use.has_value()) return Create(resource, std::nullopt);
  const auto describe = [=, this](OnAnswer then) {
    Send({resource.info}, kRequestTimeout, std::move(then));
  };
  const auto then = [=, this](const Answer& found) {
    if (found.error.ok()) return AdoptUnlessTwin(resource, found);
    if (!FindsNothing(found)) return Created(resource, found);
    const bool is_missing = found.error_code == kNoStreamFound;
    Send({"$JS.API.INFO"}, kRequestTimeout, [=, this](const Answer& account) {
      if (!account.error.ok()) return Created(resource, account);
      roots_.Choose(resource.name, may_roll_back_ && may_roll_back_() ? "" : account.domain);
      is_missing ? CreateUnlessTwin(resource, suspects_twin) : Create(resource, replicas_.First());
    });
  };
  LossCheck::Check check{resource.name, describe, nullptr, then};
  // Records are compared at the first use, and after a reconnect or a failure.
  if (!prepared_.contains(resource.request)) {
    check.read = [=, this](uint64_t sequence, OnAnswer took) {
      Send(GetMessage(resource, R"("seq":)" + std::to_string(sequence)), kRequestTimeout,
           std::move(took));
    };
  }
  losses_.Run(std::move(check));
}

// A twin is a stream with the same subjects behind a leaf link (jetstream_subjects.h). The first answer may be from a
// stream that another process is just creating here.
void Calls::CreateUnlessTwin(const Resource& stream, bool suspects_twin) {
  const auto probed = [=, this](StatusOr<std::string_view> text) {
    if (!AnswersProbe(text)) return Create(stream, replicas_.First());
    if (suspects_twin) return Created(stream, RefusalOfTwin(stream));
    client_.After(kTwinProbeTime, [=, this] { Prepare(stream, /*suspects_twin=*/true); });
  };
  client_.Request(roots_.Of(stream.name) + ".job", ProbeHeaders(), "", kTwinProbeTime, probed);
}

// A link may come up at any time, and a twin then gives a second answer. Only the time limit shows that there is none,
// so calls wait for the probe only where a twin is likely.
void Calls::AdoptUnlessTwin(const Resource& stream, const Answer& found) {
  const std::string root = roots_.Of(stream.name);
  const auto known = has_twin_.find(stream.name);
  const bool is_first = known == has_twin_.end();
  const bool waits =
      is_first ? !found.domain.empty() && root != RootIn(found.domain, stream.name) : known->second;
  const auto probed = [=, this](StatusOr<std::string_view> second) {
    const bool has_twin = AnswersProbe(second);
    if (has_twin_.size() >= kPreparedMax) has_twin_.clear();
    has_twin_[stream.name] = has_twin;
    if (waits) return Created(stream, has_twin ? RefusalOfTwin(stream) : found);
    if (has_twin) prepared_.erase(stream.request);
  };
  client_.RequestSecondAnswer(root + ".job", ProbeHeaders(),
                              waits && is_first ? kTwinProbeTime : kRequestTimeout, probed);
  if (!waits) Created(stream, found);
}

// After a refusal the resource may exist all the same, also because another process was faster.
void Calls::Create(const Resource& resource, std::optional<int> replicas) {
  const std::string request = roots_.Payload(
      resource.subject, replicas ? WithReplicas(resource.request, *replicas) : resource.request);
  Send({resource.subject, request}, kRequestTimeout, [=, this](const Answer& created) {
    if (replicas && (created.error.ok() || created.error_code != 0)) {
      const std::optional<int> fewer =
          replicas_.After(resource.name, *replicas, created.error_code);
      if (fewer) return Create(resource, fewer);
    }
    if (!IsRefusal(created)) return Created(resource, created);
    Send({resource.info}, kRequestTimeout, [=, this](const Answer& found) {
      Created(resource, AfterRefusal(request, created, found));
    });
  });
}

void Calls::Created(const Resource& resource, const Answer& answer) {
  const Status result = CheckStream(roots_, resource, answer);
  if (prepared_.size() >= kPreparedMax) prepared_.clear();
  const bool is_new = !prepared_.contains(resource.request);
  if (result.ok()) {
    prepared_[resource.request] = {
        answer.replicas, resource.use.has_value() ? clock_.Now() + kSettingsAgeMax : kNever};
    refused_.erase(resource.name);
    if (resource.use.has_value()) losses_.NoteStream(resource, answer);
  }
  if (result.ok() && is_new && answer.clustered && answer.replicas == 1) {
    logger_.Log(LogLevel::kWarn,
                "a durable channel is on only one server of the NATS cluster, and is lost with it: "
                "run `quern replicas`",
                {{"stream", resource.name}});
  }
  const bool is_unlogged_loss = absl::IsDataLoss(result) && !losses_.has_witness();
  if (NeedsOperator(result) || is_unlogged_loss) LogRefusal(resource.name, result);
  const auto waiting = preparing_.extract(resource.request);
  for (const std::weak_ptr<Call>& weak : waiting.mapped()) {
    const CallPtr call = weak.lock();
    if (call == nullptr) continue;
    if (result.ok()) {
      Attempt(call);
    } else {
      Failed(call, result);
    }
  }
}

// A receiver only tries again after a failed call, so without the log it would wait in silence.
void Calls::LogRefusal(const std::string& stream, const Status& why) {
  if (refused_.size() >= kPreparedMax) refused_.clear();
  if (!refused_.insert(stream).second) return;
  logger_.Log(LogLevel::kError, "the durable store refuses to use a stream",
              {{"why", std::string(why.message())}});
}

void Calls::Send(const Request& request, Duration timeout, OnAnswer then) {
  cluster::NatsClient::Headers headers;
  if (!request.id.empty()) headers.emplace_back("Nats-Msg-Id", request.id);
  client_.Request(
      roots_.Subject(request.subject), std::move(headers),
      roots_.Payload(request.subject, request.payload), timeout,
      [this, then = std::move(then), sent = clock_.Now()](StatusOr<std::string_view> text) {
        const Duration took = clock_.Now() - sent;
        if (text.ok()) round_trip_ = std::min(took, round_trip_.value_or(took));
        Answer answer = ParseAnswer(text.value_or(""));
        if (!text.ok()) answer.error = text.status();
        roots_.Learn(answer.config);
        if (answer.batch_max != 0) batch_max_ = std::min<size_t>(batch_max_, answer.batch_max);
        then(answer);
      });
}

void Calls::Ask(const CallPtr& call, Request request, OnAnswer then) {
  call->writing = request.writes;
  if (request.writes) {
    then = [this, write = losses_.BeginWrite(request.subject, request.id, request.payload.size()),
            then = std::move(then)](const Answer& answer) {
      if (answer.write.sequence != 0 && !losses_.EndWrite(write, answer.write)) prepared_.clear();
      then(answer);
    };
  }
  Send(request, std::min(kRequestTimeout, call->deadline - clock_.Now()),
       [this, call, expected = request.expected, then = std::move(then),
        opens_reader =
            request.subject.starts_with("$JS.API.CONSUMER.CREATE.")](const Answer& answer) {
         if (call->finished) return;
         const Status error = FailureOf(*call, answer);
         if (opens_reader && NeedsOperator(error)) LogRefusal("the consumer of a reader", error);
         // A write that succeeded counts as well: a later step of its call may fail.
         const bool applied = error.ok() || absl::IsDeadlineExceeded(error);
         call->may_be_done |= std::exchange(call->writing, false) && applied;
         if (error.ok() || expected.contains(answer.error_code)) return then(answer);
         Failed(call, error);
         call->found_full |= answer.error_code == kStoreFull;
       });
}

// An attempt may fail only once, so an error waits for the other answers.
void Calls::AskAll(const CallPtr& call, const std::vector<Request>& reads,
                   const std::function<void(const std::vector<Answer>&)>& then) {
  if (reads.empty()) return then({});
  struct Gathered {
    std::vector<Answer> answers;
    size_t count = 0;
    Status error;
  };
  const auto all = std::make_shared<Gathered>();
  all->answers.resize(reads.size());
  for (size_t i = 0; i < reads.size(); ++i) {
    Send(reads[i], std::min(kRequestTimeout, call->deadline - clock_.Now()),
         [=, this, expected = reads[i].expected](const Answer& answer) {
           all->answers[i] = answer;
           if (!expected.contains(answer.error_code)) all->error.Update(answer.error);
           if (++all->count < all->answers.size() || call->finished) return;
           all->error.ok() ? then(all->answers) : Failed(call, all->error);
         });
  }
}

// A full server refuses a record before it stores it (server/stream.go, processJetStreamMsg). That
// decides the outcome only if the stream has no other replica.
Status Calls::FailureOf(const Call& call, const Answer& answer) const {
  const auto has_one_replica = [this](const Resource& resource) {
    const auto found = prepared_.find(resource.request);
    return found != prepared_.end() && found->second.replicas <= 1;
  };
  if (answer.error_code == kStoreFull && std::ranges::all_of(call.needs, has_one_replica)) {
    return absl::ResourceExhaustedError(answer.error.message());
  }
  return answer.error;
}

void Calls::Finish(const CallPtr& call) {
  call->finished = true;
  client_.Cancel(call->deadline_timer);
  client_.Cancel(call->retry_timer);
  if (const auto release = std::exchange(call->release, nullptr)) release();
  calls_.erase(call->id);
}

void Calls::Failed(const CallPtr& call, const Status& why) {
  if (call->finished) return;
  if (!IsTransient(why)) return Abort(call, why);
  if (const auto release = std::exchange(call->release, nullptr)) release();
  // The server is silent about a consumer that is gone, so any failure may mean that.
  for (const Resource& resource : call->needs) prepared_.erase(resource.request);
  if (!call->found_full) call->last_error = why;
  call->retry_timer = client_.After(kRetryPause, [this, call] { Attempt(call); });
}

void Calls::Abort(const CallPtr& call, const Status& why) {
  Finish(call);
  const std::string text(why.message());
  if (call->writing || call->may_be_done) {
    call->fail(absl::DeadlineExceededError("the outcome is unknown: " + text));
  } else if (IsTransient(why)) {
    call->fail(WithReason(absl::UnavailableError(text), Reason::kStorageUnavailable));
  } else {
    call->fail(why);
  }
}

CallPtr Calls::Find(uint64_t id) const {
  const auto found = calls_.find(id);
  return found == calls_.end() ? nullptr : found->second;
}

void Calls::OnConnectionChanged() {
  connection_changed_ = clock_.Now();
  if (client_.state().ok()) losses_.OnConnected();
  round_trip_.reset();
  batch_max_ = durable_limits::kBatchMax;
  prepared_.clear();
  for (const auto& [id, call] : std::map(calls_)) {
    if (call->retry_timer != 0) Attempt(call);
  }
}

void Calls::Close() {
  closed_ = true;
  losses_.Close();
  for (const auto& [id, call] : std::map(calls_)) {
    Abort(call, absl::UnavailableError("the store was destroyed"));
  }
}

}  // namespace quern::jetstream
