#include "grain/step_ledger.h"

#include <algorithm>
#include <chrono>

#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/system.h"

namespace quern::internal {
namespace {

constexpr size_t kOpenStepsPerGeneration = 32 << 10;
constexpr size_t kFinishedCallsMax = 128 << 10;
constexpr size_t kForgottenRepliesMin = 8;  // per message
constexpr size_t kForgottenRepliesMax = 4096;
constexpr Duration kRepeatedStepKept = std::chrono::seconds(30);

}  // namespace

void StepLedger::Add(std::string_view key, std::vector<Call> calls) {
  const Time now = system_.clock().Now();
  Batches batches;
  absl::ReleasableMutexLock lock(&mutex_);
  // A grain that is full refuses all calls, so a failed attempt must be able to make room, too.
  for (const Call& call : calls) TakeDue(call.target, now, batches);
  if (open_.size() == kOpenStepsPerGeneration) older_open_ = std::exchange(open_, {});
  std::vector<Call>& known = open_[std::string(key)];
  known.append_range(std::move(calls));
  std::ranges::sort(known);
  known.erase(std::ranges::unique(known).begin(), known.end());
  lock.Release();
  Send(std::move(batches));
}

void StepLedger::Finish(std::string_view key, bool was_repeated) {
  Batches batches;
  absl::ReleasableMutexLock lock(&mutex_);
  auto step = open_.find(key);
  Open& generation = step == open_.end() ? older_open_ : open_;
  if (step == open_.end()) step = older_open_.find(key);
  if (step == generation.end()) return;
  if (finished_ids_ >= kFinishedCallsMax) {
    finished_.clear();
    finished_ids_ = 0;
  }
  const Time now = system_.clock().Now();
  for (Call& call : step->second) {
    finished_[call.target].emplace(was_repeated ? now + kRepeatedStepKept : now,
                                   std::move(call.id));
    ++finished_ids_;
    TakeDue(call.target, now, batches);
  }
  generation.erase(step);
  lock.Release();
  Send(std::move(batches));
}

void StepLedger::TakeDue(const GrainId& target, Time now, Batches& batches) {
  const auto found = finished_.find(target);
  if (found == finished_.end()) return;
  std::multimap<Time, std::string>& ids = found->second;
  if (ids.size() < kForgottenRepliesMin ||
      std::next(ids.begin(), kForgottenRepliesMin - 1)->first > now) {
    return;
  }
  std::vector<std::string>& due = batches.emplace_back(target, std::vector<std::string>()).second;
  while (!ids.empty() && ids.begin()->first <= now && due.size() < kForgottenRepliesMax)
    due.push_back(std::move(ids.extract(ids.begin()).mapped()));
  finished_ids_ -= due.size();
  if (ids.empty()) finished_.erase(found);
}

void StepLedger::Send(Batches batches) {
  if (batches.empty()) return;
  const HarmlessCalls harmless;
  for (auto& [target, ids] : batches)
    system_.Grain<RecordApi>(target.key, target.kind).Tell(workflow::ForgetReplies{std::move(ids)});
}

}  // namespace quern::internal
