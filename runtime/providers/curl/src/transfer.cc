#include "transfer.h"

#include <utility>

#include "fetch_limits.h"

namespace quern::fetch {

Transfer::Transfer(FetchRequest request, Origin origin, Done done)
    : request_(std::move(request)),
      origin_(std::move(origin)),
      deadline_(TimeAfter(SystemClock().Now(), request_.timeout)),
      done_(std::move(done)) {}

// The exchange races with Abandon(), whose caller reports an unsent request if it wins.
bool Transfer::BeginSend() {
  Stage stage = Stage::kUnsent;
  if (!stage_.compare_exchange_strong(stage, Stage::kSent) && stage == Stage::kAbandoned)
    return false;
  ++sends_;
  return true;
}

void Transfer::TakeBack() {
  Stage stage = Stage::kSent;
  if (--sends_ == 0) stage_.compare_exchange_strong(stage, Stage::kUnsent);
}

bool Transfer::NoteRefusal() { return ++refusals_ < kFetchRefusalsMax; }

Status Transfer::Failure(std::string_view why) const {
  if (sends_ == 0) return absl::UnavailableError(std::string(why));
  return absl::DeadlineExceededError("the outcome is unknown: " + std::string(why));
}

void Transfer::End(StatusOr<FetchResponse> result) {
  if (has_ended()) return;
  done_(std::move(result));
  outside_.reset();
}

}  // namespace quern::fetch
