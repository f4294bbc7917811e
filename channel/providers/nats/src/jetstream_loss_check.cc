#include "jetstream_loss_check.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

namespace quern::jetstream {
namespace {

// A server that starts, or a leader that has just been elected or replaced, may answer with an outdated state. So
// a loss has to show for this long. A sighting after a longer pause begins anew.
constexpr Duration kLossShowsFor = std::chrono::seconds(2);
constexpr Duration kLossSightingLasts = std::chrono::seconds(30);

Answer AnswerWith(Status error) {
  Answer answer;
  answer.error = std::move(error);
  return answer;
}

}  // namespace

struct LossCheck::Loop {
  absl::Mutex mutex;
  cluster::NatsClient* client ABSL_GUARDED_BY(mutex) = nullptr;  // null after Close()
};

LossCheck::LossCheck(cluster::NatsClient& client, const Clock& clock,
                     std::shared_ptr<durable::StreamWitness> witness)
    : clock_(clock), witness_(std::move(witness)), loop_(std::make_shared<Loop>()) {
  const absl::MutexLock lock(&loop_->mutex);
  loop_->client = &client;
}

void LossCheck::Close() {
  const absl::MutexLock lock(&loop_->mutex);
  loop_->client = nullptr;
}

// The witness is asked first, so that the stream's state includes all that it knows.
void LossCheck::Run(const std::string& stream, std::function<void(OnAnswer)> describe,
                    OnAnswer then) {
  if (witness_ == nullptr) return RunAlone(stream, describe, std::move(then));
  auto compare = [this, stream, describe = std::move(describe),
                  then = std::move(then)](const StatusOr<uint64_t>& recalled) {
    if (!recalled.ok()) return then(AnswerWith(recalled.status()));
    describe([this, stream, then, reached = *recalled](const Answer& found) {
      const Status whole = Judge(stream, reached, found);
      whole.ok() ? then(found) : then(AnswerWith(whole));
    });
  };
  witness_->Recall(stream, [loop = loop_, compare](const StatusOr<uint64_t>& recalled) {
    const absl::MutexLock lock(&loop->mutex);
    if (loop->client != nullptr) loop->client->Post([compare, recalled] { compare(recalled); });
  });
}

// A stream that was empty when it was last seen may have got records from others since.
void LossCheck::RunAlone(const std::string& stream, const std::function<void(OnAnswer)>& describe,
                         OnAnswer then) {
  const auto seen = seen_.find(stream);
  if (seen == seen_.end()) return describe(std::move(then));
  if (!seen->second.loss.ok()) return then(AnswerWith(seen->second.loss));
  describe(
      [this, stream, then = std::move(then), reached = seen->second.sequence](const Answer& found) {
        const uint64_t least = absl::IsNotFound(found.error) ? 1 : 0;
        const Status whole = Judge(stream, std::max(reached, least), found);
        whole.ok() ? then(found) : then(AnswerWith(whole));
      });
}

Status LossCheck::Judge(const std::string& stream, uint64_t recalled, const Answer& found) {
  const bool is_missing = absl::IsNotFound(found.error);
  if (!is_missing && !found.error.ok()) return absl::OkStatus();
  if (found.last_sequence >= recalled) {
    doubts_.erase(stream);
    NoteSequence(stream, found.last_sequence);
    return absl::OkStatus();
  }
  // Without the code, no JetStream has answered.
  if (is_missing && found.error_code != kNoStreamFound)
    return absl::UnavailableError(found.error.message());
  const Time now = clock_.Now();
  Doubt& doubt = doubts_[stream];
  if (found.last_sequence >= doubt.recalled || now - doubt.last_seen > kLossSightingLasts)
    doubt = {recalled, now, now};
  doubt.last_seen = now;
  const std::string sign =
      is_missing ? absl::StrCat("the stream ", stream, " has vanished",
                                has_witness() ? absl::StrCat(" after record ", recalled) : "")
                 : absl::StrCat("the stream ", stream, " has gone back from record ", recalled,
                                " to ", found.last_sequence);
  if (now - doubt.since >= kLossShowsFor) {
    doubts_.erase(stream);
    NoteLoss(stream, recalled, sign);
  }
  return absl::UnavailableError("it seems that " + sign);
}

void LossCheck::NoteWrite(const std::string& subject, uint64_t sequence) {
  NoteSequence(subject.substr(0, subject.find('.')), sequence);
}

void LossCheck::NoteStream(const std::string& stream, uint64_t sequence) {
  if (!has_witness()) NoteSequence(stream, sequence);
}

void LossCheck::NoteSequence(const std::string& stream, uint64_t sequence) {
  if (has_witness()) return witness_->NoteSequence(stream, sequence);
  uint64_t& reached = seen_[stream].sequence;
  reached = std::max(reached, sequence);
}

void LossCheck::NoteLoss(const std::string& stream, uint64_t recalled, const std::string& sign) {
  if (has_witness()) return witness_->NoteLoss(stream, recalled, sign);
  seen_[stream].loss = absl::DataLossError(
      sign +
      ": restore it, or give its records up; then restart the program or open a new "
      "JetStreamStore, which continues with what the server has");
}

}  // namespace quern::jetstream
