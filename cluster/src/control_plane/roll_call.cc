#include "roll_call.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/cluster/internal/full_store.h"

namespace quern::cluster::internal {
namespace {

// A longer time between two lists of the answers was an outage or a pause, and is no silence of the others.
constexpr Duration kSilenceStepMax = 2 * kStoreAttemptMax;

// Returns true if the witness was on the roll.
bool StrikeOff(uint64_t id, v1::Roll& roll) {
  auto& all = *roll.mutable_witnesses();
  const auto found = std::find_if(all.begin(), all.end(),
                                  [id](const v1::Roll::Witness& one) { return one.id() == id; });
  if (found == all.end()) return false;
  all.erase(found);
  return true;
}

}  // namespace

RollCall::RollCall(ControlPlane& plane, std::shared_ptr<support::ScopedExecutor> executor,
                   const StoreGuardOptions& options, std::function<void()> on_change)
    : plane_(plane),
      executor_(std::move(executor)),
      options_(options),
      on_change_(std::move(on_change)),
      id_(options.random->Next()),
      roll_key_(EscapeKeyToken(options.cluster) + ".roll"),
      request_key_(EscapeKeyToken(options.cluster) + ".roll_request.last"),
      answer_prefix_(EscapeKeyToken(options.cluster) + ".roll_answer.") {}

// Events may be older than a read, so they only begin a turn.
void RollCall::Start() {
  const std::string prefix = request_key_.substr(0, request_key_.rfind('.') + 1);
  watch_ = plane_.Watch(Table::kLease, prefix,
                        executor_->Wrap<const WatchEvent&>([this](const WatchEvent& event) {
                          const auto seen = TypedRecord<v1::RollRequest>::Parse(event.record);
                          const bool is_news = seen.value.id() != request_.value.id();
                          if (event.kind == WatchEvent::Kind::kPut && is_news) Turn();
                        }));
  Turn();
}

void RollCall::Leave(const std::function<void()>& done) {
  has_left_ = true;
  const auto written = [this, done](const CasResult& result) {
    result.outcome == CasOutcome::kRefused ? Leave(done) : done();
  };
  const auto read = [this, done, written](const StatusOr<Record>& record) {
    Roll roll = Roll::Parse(record.value_or(Record()));
    if (!StrikeOff(id_, roll.value)) return done();
    plane_.Update(Table::kControl, roll_key_, roll.value.SerializeAsString(), roll.revision,
                  kStoreAttemptMax, executor_->Wrap<CasResult>(written));
  };
  plane_.Get(Table::kControl, roll_key_, kStoreAttemptMax, executor_->Wrap<StatusOr<Record>>(read));
}

// A turn that fails keeps its own pace, because each failure may be an interruption.
void RollCall::OnInterruption() {
  ++interruptions_;
  ++doubts_;
  executor_->Post([this] {
    if (!turn_timer_) Turn();
  });
}

bool RollCall::WantsAudit() const {
  return !has_left_ && (heard_ > settled_ || answer_.request() != request_.value.id());
}

void RollCall::EndAudit(const Ticket& ticket, bool has_reported) {
  settled_ = std::max(settled_.load(), ticket.heard);
  if (ticket.request == answer_.request() || (is_open() && !has_reported)) return;
  answer_.set_request(ticket.request);
  answer_.set_vouches(!is_open());
  Turn();
}

void RollCall::Turn() {
  if (has_left_) return;
  turns_again_ = std::exchange(is_turning_, true);
  if (turns_again_) return;
  if (turn_timer_) executor_->Cancel(*std::exchange(turn_timer_, std::nullopt));
  turn_began_ = options_.clock->Now();
  Read(Table::kControl, roll_key_, [this](const Record& record) { OnRoll(Roll::Parse(record)); });
}

void RollCall::OnRoll(Roll roll) {
  roll_ = std::move(roll);
  const auto proceed = [this] {
    was_enrolled_ = true;
    Read(Table::kLease, request_key_,
         [this](const Record& record) { OnRequest(TypedRecord<v1::RollRequest>::Parse(record)); });
  };
  if (std::ranges::count(roll_.value.witnesses(), id_, &v1::Roll::Witness::id) > 0)
    return proceed();
  v1::Roll::Witness& self = *roll_.value.add_witnesses();
  self.set_id(id_);
  self.set_name(options_.witness->name);
  self.set_lease_length_us(options_.witness->lease / std::chrono::microseconds(1));
  self.set_process(options_.witness->process);
  Write(Table::kControl, roll_key_, roll_.value.SerializeAsString(), roll_.revision,
        [this, proceed](uint64_t revision) {
          roll_.revision = revision;
          if (was_enrolled_) OnInterruption();  // it was away for a lease, or the store went back
          proceed();
        });
}

// Answers to an older request prove nothing. It may come from a stale read, after which the write is refused.
void RollCall::OnRequest(const TypedRecord<v1::RollRequest>& stored) {
  const bool is_older = stored.revision < request_.revision;
  if (!is_older) TakeRequest(stored);
  const uint64_t doubts = doubts_;
  if (doubts == asked_ && !is_due_ && !is_older) return Answer();
  const uint64_t interruptions = interruptions_;
  v1::RollRequest next = stored.value;
  next.set_id(options_.random->Next());
  if (interruptions != told_interruptions_) next.set_interruption(next.id());
  Write(Table::kLease, request_key_, next.SerializeAsString(), stored.revision,
        [this, next, doubts, interruptions](uint64_t revision) {
          asked_ = doubts;
          told_interruptions_ = interruptions;
          listens_ = true;
          request_.value.set_interruption(next.interruption());
          TakeRequest({next, revision});
          Answer();
        });
}

// The interruption of another process is a doubt of this one too, which that request already covers.
void RollCall::TakeRequest(const TypedRecord<v1::RollRequest>& request) {
  const v1::RollRequest before = std::exchange(request_, request).value;
  if (request.value.id() == before.id()) return;
  const uint64_t interruption = request.value.interruption();
  if (interruption != 0 && interruption != before.interruption()) {
    if (doubts_++ == asked_) ++asked_;
    listens_ = true;
  }
  backoff_.Reset();
  CallLater();
  on_change_();
}

void RollCall::Answer() {
  if (answer_.request() == answered_) return Listen();
  Read(Table::kLease, AnswerKey(id_), [this](const Record& former) {
    Write(Table::kLease, AnswerKey(id_), answer_.SerializeAsString(), former.revision,
          [this, request = answer_.request()](uint64_t) {
            answered_ = request;
            Listen();
          });
  });
}

void RollCall::Listen() {
  if (!listens_) return EndTurn(false);
  if (roll_.value.witnesses_size() == 1) return Judge({});
  const auto listed = [this](const StatusOr<std::vector<Record>>& records) {
    if (!records.ok()) return Fail(absl::UnavailableError(records.status().message()));
    Answers answers;
    for (const Record& record : *records)
      answers[record.key] = TypedRecord<v1::RollAnswer>::Parse(record);
    Judge(answers);
  };
  const int64_t attempts = 1 + roll_.value.witnesses_size() / static_cast<int>(kScanRecordsMax);
  plane_.List(Table::kLease, answer_prefix_, attempts * kSilenceStepMax,
              executor_->Wrap<StatusOr<std::vector<Record>>>(listed));
}

void RollCall::Judge(const Answers& answers) {
  const Time now = options_.clock->Now();
  const Duration waited = std::min(now - listened_at_.value_or(now), kSilenceStepMax);
  listened_at_ = now;
  v1::Roll staying = roll_.value;
  const v1::Roll::Witness* awaited = nullptr;
  bool is_vouched = false;
  for (const v1::Roll::Witness& witness : roll_.value.witnesses()) {
    if (witness.id() == id_) continue;
    const auto found = answers.find(AnswerKey(witness.id()));
    const auto answer = found == answers.end() ? Answers::mapped_type() : found->second;
    if (answer.value.request() == request_.value.id()) {
      is_vouched |= answer.value.vouches();
      silences_.erase(witness.id());
    } else if (IsGone(witness, answer.revision, waited)) {
      StrikeOff(witness.id(), staying);
    } else {
      awaited = &witness;
    }
  }
  if (awaited != nullptr) {
    obstacle_ = absl::UnavailableError("the node " + awaited->name() +
                                       " has not said what it knows of the store, and is awaited "
                                       "for one lease");
  }
  // A doubt that has come since this turn read the roll is beyond `asked_`.
  if (awaited == nullptr || is_vouched) heard_ = asked_;
  on_change_();
  const auto end = [this, repeats = awaited != nullptr](uint64_t) {
    listens_ = repeats;
    if (!repeats) silences_.clear();
    EndTurn(repeats);
  };
  if (staying.witnesses_size() == roll_.value.witnesses_size()) return end(0);
  Write(Table::kControl, roll_key_, staying.SerializeAsString(), roll_.revision, end);
}

bool RollCall::IsGone(const v1::Roll::Witness& witness, uint64_t answer_revision, Duration waited) {
  if (options_.witness->has_exited(witness.process())) return true;
  const auto [entry, is_new] = silences_.try_emplace(witness.id());
  Silence& silence = entry->second;
  const bool has_spoken = is_new || answer_revision > silence.revision;
  silence = {answer_revision, has_spoken ? Duration::zero() : silence.length + waited};
  return std::cmp_greater_equal(silence.length / std::chrono::microseconds(1),
                                witness.lease_length_us());
}

// It rests for as long as the turn took, which grows with the cluster.
void RollCall::EndTurn(bool repeats) {
  is_turning_ = false;
  if (!repeats) backoff_.Reset();
  if (std::exchange(turns_again_, false) || (!repeats && doubts_ != asked_)) return Turn();
  if (!repeats) return;
  const Duration took = std::min(options_.clock->Now() - turn_began_, kCensusLag);
  const Duration pause = support::Jittered(std::max(backoff_.Next(), took), *options_.random);
  turn_timer_ = executor_->PostAfter(pause, [this] { Turn(); });
}

// Without such requests, the first interruption would wait for each witness that has ever crashed.
void RollCall::CallLater() {
  is_due_ = false;
  if (call_timer_) executor_->Cancel(*call_timer_);
  const Duration pause = support::Jittered(options_.witness->lease, *options_.random);
  call_timer_ = executor_->PostAfter(pause, [this] {
    is_due_ = true;
    Turn();
  });
}

void RollCall::Fail(Status why) {
  obstacle_ = std::move(why);
  turns_again_ = false;
  EndTurn(true);
  on_change_();
}

void RollCall::Read(Table table, const std::string& key, std::function<void(const Record&)> then) {
  const auto answered = [this, then = std::move(then)](const StatusOr<Record>& read) {
    if (read.ok() || absl::IsNotFound(read.status())) return then(read.value_or(Record()));
    Fail(absl::UnavailableError(read.status().message()));
  };
  plane_.Get(table, key, kStoreAttemptMax, executor_->Wrap<StatusOr<Record>>(answered));
}

void RollCall::Write(Table table, const std::string& key, std::string value, uint64_t revision,
                     std::function<void(uint64_t)> then) {
  if (has_left_) return;
  const auto answered = [this, then = std::move(then)](const CasResult& result) {
    if (result.outcome == CasOutcome::kApplied) return then(result.revision);
    Fail(IsStoreFull(result) ? absl::ResourceExhaustedError(result.detail)
                             : absl::UnavailableError(result.detail));
  };
  WriteRecord(plane_, table, key, std::move(value), revision, kStoreAttemptMax,
              executor_->Wrap<CasResult>(answered));
}

std::string RollCall::AnswerKey(uint64_t witness) const {
  return absl::StrCat(answer_prefix_, absl::Hex(witness, absl::kZeroPad16));
}

}  // namespace quern::cluster::internal
