#include "grain/step_sender.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "base/describe_exception.h"
#include "grain/activation.h"
#include "grain/grain_proxy.h"
#include "grain/nested_calls.h"
#include "grain/request_digest.h"
#include "grain/step_key.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/system.h"

namespace quern::internal {
namespace {

constexpr size_t kOwnErrorsOfStepMax = 16;

}  // namespace

Status StepCannotRepeat(std::string_view why) {
  return WithReason(absl::DeadlineExceededError(std::string(why)), Reason::kFinal);
}

StepSender::~StepSender() {
  if (!calls_.empty()) system_.Service<StepLedger>().Add(attempt_.key, std::move(calls_));
}

void StepSender::Run(Turn& turn, absl::FunctionRef<void()> code) {
  // A tell looks for keys only in a turn with an output.
  static constinit const std::atomic<OutputGate*> no_gate = nullptr;
  const absl::Cleanup restore = [&turn, output = turn.output, keys = turn.keys] {
    turn.output = output;
    turn.keys = keys;
  };
  if (turn.output == nullptr) turn.output = &no_gate;
  turn.keys = this;
  code();
}

Status StepSender::BeforeSend(Cell& target, Envelope& envelope) {
  const auto* const grain = target.is_proxy() ? dynamic_cast<GrainProxyCell*>(&target) : nullptr;
  const absl::MutexLock lock(&mutex_);
  const bool has_looked = std::exchange(has_looked_, true);
  last_calls_.erase(CurrentTurn());
  if (envelope.signature->is_read) return absl::OkStatus();
  ++effects_;
  last_calls_[CurrentTurn()] = {};
  const WireEntry* const wire = grain == nullptr ? nullptr : grain->wire()->Find(envelope);
  if (!attempt_.deduplicates || wire == nullptr ||
      TakesNoDerivedKey(grain->grain_id(), wire->type_name())) {
    return absl::OkStatus();
  }
  return AddKey(grain->grain_id(), *wire, envelope, has_looked);
}

Status StepSender::AddKey(const GrainId& target, const WireEntry& wire, Envelope& envelope,
                          bool has_looked) {
  // A key that does not begin with that of the step may be shared with other callers, and is for keep_replies.
  const std::string own_key(HeadersOf(envelope).Find(kIdempotencyKeyHeader));
  if (!own_key.empty() && !own_key.starts_with(attempt_.key)) return absl::OkStatus();
  StepKey key{.id = {}, .needs_same_values = has_looked, .sent_since = attempt_.tried_since};
  const std::exception_ptr thrown = Caught([&] {
    key.digest = static_cast<uint32_t>(RequestDigest(wire, envelope.message()).WithoutTimes());
  });
  if (thrown != nullptr) return DescribeException(thrown, "the Codec of the message");

  std::string call = absl::StrCat(target.ToString(), "\n", std::string(wire.type_name()), "\n");
  if (own_key.empty()) {
    Series& series = series_[call];
    if (!std::exchange(series.last_has_not_run, false) || series.last_digest != key.digest)
      ++series.count;
    series.last_digest = key.digest;
    last_calls_[CurrentTurn()] = {&series, series.count};
    absl::StrAppend(&call, series.count);
  } else {
    absl::StrAppend(&call, "=", own_key);
  }
  key.id = StepKey::IdOf(attempt_.key, call);
  calls_.push_back({target, key.id});
  return key.AddTo(envelope, target, wire.type_name());
}

Status StepSender::BeforeOtherWork() {
  const absl::MutexLock lock(&mutex_);
  has_looked_ = has_other_work_ = true;
  return absl::OkStatus();
}

// Code without a State gets here only by a transaction.
Status StepSender::BeforeSave() {
  const absl::MutexLock lock(&mutex_);
  has_looked_ = true;
  if (attempt_.deduplicates && attempt_.may_have_committed) {
    return StepCannotRepeat(
        "an earlier attempt may have committed this transaction: make it with Flow::Transact(), or "
        "in a grain with a State");
  }
  has_committed_ = true;
  return absl::OkStatus();
}

void StepSender::OnErrorWithOrigin(const Status& error, bool is_of_last_call) {
  const absl::MutexLock lock(&mutex_);
  has_failed_ask_ = true;
  if (!HasCause(error, ErrorCause::kFromHandler)) {
    if (own_errors_.size() == kOwnErrorsOfStepMax) own_errors_.erase(own_errors_.begin());
    own_errors_.push_back(error);
  }
  if (!is_of_last_call || !absl::IsUnavailable(error)) return;
  const auto last = last_calls_.extract(CurrentTurn());
  if (last.empty()) return;
  --effects_;
  const auto [series, number] = last.mapped();
  if (series != nullptr && series->count == number) series->last_has_not_run = true;
}

void StepSender::NoteRequestWithKey() {
  const absl::MutexLock lock(&mutex_);
  has_sent_key_ = true;
}

StepReport StepSender::Report(const Status& result) {
  const absl::MutexLock lock(&mutex_);
  return {.may_have_acted = effects_ != 0 || has_other_work_ || has_committed_,
          .may_have_committed = has_committed_,
          .has_sent_key = has_sent_key_,
          .is_own_error = std::ranges::contains(own_errors_, result)};
}

bool StepSender::may_have_met_failure() {
  const absl::MutexLock lock(&mutex_);
  return has_failed_ask_ || has_other_work_;
}

// ---- quern/runtime/internal/step_calls.h

StepReport RunAsStep(System& system, const StepAttempt& attempt, absl::FunctionRef<Status()> work) {
  StepSender sender(system, attempt, /*is_handler=*/false);
  Status result;
  sender.Run(*CurrentTurn(), [&] { result = work(); });
  return sender.Report(result);
}

void ForgetStep(System& system, std::string_view key, bool was_repeated) {
  system.Service<StepLedger>().Finish(key, was_repeated);
}

void NoteRequestWithKey() {
  const Turn* const turn = CurrentTurn();
  auto* const sender = turn == nullptr ? nullptr : dynamic_cast<StepSender*>(turn->keys);
  if (sender != nullptr) sender->NoteRequestWithKey();
}

bool CallerMayServe() { return dynamic_cast<Activation&>(*CurrentTurn()->cell).MayServe(); }

}  // namespace quern::internal
