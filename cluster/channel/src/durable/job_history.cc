#include "durable/job_history.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "local/passing_errors.h"
#include "quern/channel/limits.h"
#include "quern/support/backoff.h"

namespace quern::durable {
namespace {

constexpr char kCopyIdPrefix[] = "quern.again ";

}  // namespace

JobHistory JobHistory::Of(const StoredRecord& job) {
  const JobHistory fresh{.first_sequence = job.sequence};
  if (!job.record.id.starts_with(kCopyIdPrefix)) return fresh;
  const std::vector<std::string> words = absl::StrSplit(job.record.id, ' ');
  JobHistory read{.is_copy = true};
  if (words.size() < 5 || !absl::SimpleAtoi(words[1], &read.first_sequence) ||
      !absl::SimpleAtoi(words[2], &read.tries) ||
      !absl::SimpleAtoi(words[3], &read.postponements) ||
      !absl::SimpleAtoi(words[4], &read.timing_out_since)) {
    return fresh;
  }
  read.tries = std::clamp(read.tries, 0, durable_limits::kJobTriesUnsettledMax);
  read.postponements = std::clamp<int64_t>(read.postponements, 0, INT32_MAX);
  return read;
}

std::string JobHistory::IdOfCopy(const StoredRecord& job) const {
  return absl::StrCat(kCopyIdPrefix, first_sequence, " ", tries, " ", postponements, " ",
                      timing_out_since, " ", job.sequence, " ",
                      job.stored_at.time_since_epoch().count());
}

bool JobHistory::Excuse(const Status& error, WallTime now) {
  if (!channel::MayPass(error)) return false;
  const auto seconds = [](WallTime time) {
    return time.time_since_epoch() / std::chrono::seconds(1);
  };
  if (!absl::IsDeadlineExceeded(error)) {
    timing_out_since = 0;
  } else if (timing_out_since == 0) {
    timing_out_since = seconds(now);
  } else if (timing_out_since <= seconds(now - durable_limits::kJobTimeoutsFreeFor)) {
    return false;
  }
  ++postponements;
  return true;
}

Duration JobHistory::Delay(Duration retry_delay) const {
  if (postponements == 0) return Duration::zero();
  return support::Backoff(std::max(retry_delay, kFeedPause),
                          std::max(retry_delay, durable_limits::kPostponementMax))
      .At(postponements - 1);
}

}  // namespace quern::durable
