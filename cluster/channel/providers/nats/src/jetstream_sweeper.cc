#include "jetstream_sweeper.h"

#include <absl/strings/str_cat.h>

#include "jetstream_limits.h"

namespace quern::jetstream {

void Sweeper::Sweep(const std::string& stream, const std::string& consumer, uint64_t id) {
  if (!recent_.insert(stream).second) return;
  client_.After(kSweepInterval, [this, stream] { recent_.erase(stream); });
  const auto sweep = std::make_shared<Call>();
  sweep->id = id;
  sweep->deadline = clock_.Now() + kSweepInterval;
  sweep->fail = [](const Status&) {};  // the next sweep continues
  sweep->attempt = [=, this](const CallPtr& call) {
    calls_.Ask(call, {"$JS.API.CONSUMER.INFO." + consumer}, [=, this](const Answer& info) {
      client_.After(kSweepPause, [=, this, passed = info.acknowledged_sequence] {
        if (!call->finished) MoveOldest(call, stream, passed);
      });
    });
  };
  calls_.Start(sweep);
}

void Sweeper::MoveOldest(const CallPtr& call, const std::string& stream, uint64_t passed) {
  calls_.Ask(call, {"$JS.API.STREAM.INFO." + stream}, [=, this](const Answer& info) {
    if (info.messages == 0 || info.first_sequence > passed) return calls_.Finish(call);
    const Request oldest{
        .subject = "$JS.API.STREAM.MSG.GET." + stream,
        .payload = absl::StrCat(R"({"seq":1,"next_by_subj":")", stream, R"(.job"})"),
        .expected = {kNoMessageFound}};
    calls_.Ask(call, oldest, [=, this](const Answer& found) {
      if (!found.error.ok() || found.message.sequence > passed) return calls_.Finish(call);
      Move(call, stream, found.message, passed);
    });
  });
}

// The id makes one copy of a job, however many workers sweep at once.
void Sweeper::Move(const CallPtr& call, const std::string& stream, const StoredRecord& job,
                   uint64_t passed) {
  const Request copy{
      .subject = stream + ".job",
      .payload = EncodeRecord(job.record),
      .id = absl::StrCat("again:", job.sequence, ":", job.stored_at.time_since_epoch().count())};
  const Request removal{.subject = "$JS.API.STREAM.MSG.DELETE." + stream,
                        .payload = absl::StrCat(R"({"no_erase":true,"seq":)", job.sequence, "}")};
  calls_.Ask(call, copy, [=, this](const Answer&) {
    calls_.Ask(call, removal, [=, this](const Answer&) { MoveOldest(call, stream, passed); });
  });
}

}  // namespace quern::jetstream
