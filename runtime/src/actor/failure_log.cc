#include "actor/failure_log.h"

#include <optional>

#include "messaging/envelope_extra.h"

namespace quern::internal {
namespace {

// In the order of FailureLog::Outcome.
constexpr std::string_view kFailureTexts[] = {"actor failed and resumes",
                                              "actor failed and escalates to its parent",
                                              "actor failed and restarts"};
constexpr std::string_view kOthers = "(others)";

}  // namespace

bool FailureLog::Add(const Entry& failure, Time now) {
  std::vector<Counted> expired;
  const uint64_t times = Count(failure, now, &expired);
  for (const Counted& counted : expired) Write(counted);
  if (times != 0) Write(failure, times);
  return times != 0;
}

// A failure that finds its group is counted before silent groups are removed, so that its line has that count.
uint64_t FailureLog::Count(const Entry& failure, Time now, std::vector<Counted>* expired) {
  const std::string actors = GroupOfPath(failure.path);
  const std::string_view why(failure.why.message().data(), failure.why.message().size());
  const Groups::KeyView keys[] = {{actors, why, failure.outcome},
                                  {failure.actor_class, why, failure.outcome},
                                  {failure.actor_class, "", failure.outcome}};
  const absl::MutexLock lock(&mutex_);
  std::optional<uint64_t> times;
  for (const Level tried : {kByActor, kByError, kByClass}) {
    times = groups_[tried].Count(keys[tried], now);
    if (!times.has_value() && RemoveSilent(tried, now, expired)) {
      times = groups_[tried].Count(keys[tried], now);
    }
    if (times.has_value()) break;
  }
  if (times == 0) return 0;
  for (const Level each : {kByActor, kByError, kByClass}) RemoveSilent(each, now, expired);
  return times.value_or(0);
}

bool FailureLog::RemoveSilent(Level level, Time now, std::vector<Counted>* expired) {
  return groups_[level].RemoveSilent(now, [&](const Groups::Key& key, uint64_t times) {
    expired->push_back({level, key, times});
  });
}

void FailureLog::LogCounted() {
  std::vector<Counted> all;
  {
    const absl::MutexLock lock(&mutex_);
    for (const Level level : {kByActor, kByError, kByClass}) {
      groups_[level].TakeCounted(
          [&](const Groups::Key& key, uint64_t times) { all.push_back({level, key, times}); });
    }
  }
  for (const Counted& counted : all) Write(counted);
}

// The line names the last of the failures that it stands for.
void FailureLog::Write(const Entry& failure, uint64_t times) const {
  if (!logger_.IsOn(LogLevel::kWarn)) return;
  std::vector<LogField> fields = {{"actor", failure.path},
                                  {"class", failure.actor_class},
                                  {"why", WithTrace(failure.why.ToString(), failure.trace_id)}};
  if (failure.outcome == Outcome::kRestarts) {
    const auto pause = std::chrono::ceil<std::chrono::milliseconds>(failure.pause);
    fields.emplace_back("pause_ms", pause.count());
  }
  if (times > 1) fields.emplace_back("times", times);
  logger_.LogFields(LogLevel::kWarn, kFailureTexts[static_cast<size_t>(failure.outcome)], fields);
}

void FailureLog::Write(const Counted& counted) const {
  const auto& [subject, why, outcome] = counted.key;
  logger_.Log(LogLevel::kWarn, kFailureTexts[static_cast<size_t>(outcome)],
              {{counted.level == kByActor ? "actor" : "class", subject},
               {"why", counted.level == kByClass ? kOthers : std::string_view(why)},
               {"times", counted.times}});
}

}  // namespace quern::internal
