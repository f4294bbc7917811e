#include "nats_listing.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "nats_limits.h"
#include "quern/cluster/internal/read_window.h"
#include "quern/runtime/random.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

class Lister : public std::enable_shared_from_this<Lister> {
 public:
  Lister(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket,
         NatsListingRequest request, OnNatsListing done)
      : loop_(loop),
        requests_(requests),
        bucket_(bucket),
        prefix_(std::move(request.prefix)),
        wanted_(std::move(request.wanted)),
        skip_(std::move(request.skip)),
        patient_(request.timeout == Duration::max()),
        deadline_(TimeAfter(loop.clock().Now(), request.timeout)),
        done_(std::move(done)) {
    if (prefix_.ends_with('.')) prefix_.pop_back();
  }

  void AskPage() {
    const std::string filter = bucket_.Subject(prefix_.empty() ? ">" : prefix_ + ".>");
    requests_.Send({.subject = "$JS.API.STREAM.INFO." + bucket_.stream,
                    .payload = StreamSummaryRequest(filter, subjects_)},
                   TryTime(), [self = shared_from_this()](const NatsAnswer& answer) {
                     self->TookPage(answer);
                   });
  }

 private:
  bool Wanted() const { return !wanted_ || wanted_(); }

  void Add(std::string key) {
    if (skip_ && skip_(key)) {
      listing_.skipped.push_back(std::move(key));
    } else {
      keys_.push_back(std::move(key));
    }
  }

  Duration TryTime() const {
    if (patient_) return kNatsReadTryTime;
    return std::max<Duration>(deadline_ - loop_.clock().Now(), std::chrono::milliseconds(1));
  }

  void TookPage(const NatsAnswer& answer) {
    if (answer.kind != NatsAnswer::Kind::kAnswered) {
      return Again(NoAnswer(answer), [this] { AskPage(); });
    }
    StatusOr<StreamSummary> page = ParseStreamSummary(answer.text);
    if (!page.ok()) return Fail(absl::UnavailableError(page.status().message()));
    if (!Wanted()) return Fail(absl::CancelledError("not wanted any more"));
    if (subjects_ == 0) {
      listing_.created = page->created;
      listing_.last_sequence = page->last_sequence;
    }
    subjects_ += page->subjects.size();
    for (const std::string& subject : page->subjects) Add(std::string(bucket_.KeyOf(subject)));
    if (!page->subjects.empty() && subjects_ < page->subjects_total) return AskPage();
    if (!prefix_.empty()) Add(prefix_);  // the record whose key is the prefix itself
    listing_.messages.reserve(keys_.size());
    ReadOn();
  }

  void ReadOn() {
    if (keys_.empty() && reading_ == 0) return Finish();
    while (done_ && !pausing_ && !keys_.empty() && reading_ < window_.reads()) {
      std::string key = std::move(keys_.front());
      keys_.pop_front();
      ++reading_;
      ReadLastMessage(requests_, bucket_, key, TryTime(),
                      [self = shared_from_this(), key](StatusOr<StoredMessage> message) {
                        self->Took(key, std::move(message));
                      });
    }
  }

  void Took(const std::string& key, StatusOr<StoredMessage> message) {
    --reading_;
    if (!done_) return;
    if (message.ok()) {
      backoff_.Reset();
      window_.NoteRead(message->value.size());
      message->subject = key;
      listing_.messages.push_back(*std::move(message));
    } else if (!absl::IsNotFound(message.status())) {
      keys_.push_back(key);
      if (pausing_) return;
      return Again(message.status(), [this] { ReadOn(); });
    }
    ReadOn();
  }

  // Repeats a step after a pause, or fails if there is no time left.
  void Again(const Status& why, std::function<void()> step) {
    if (absl::IsCancelled(why) || !requests_.connected() || loop_.clock().Now() >= deadline_) {
      return Fail(why);
    }
    if (!Wanted()) return Fail(absl::CancelledError("not wanted any more"));
    pausing_ = true;
    const Duration pause = support::Jittered(backoff_.Next(), SystemRandom());
    requests_.Wait(
        pause, [self = shared_from_this(), step = std::move(step), why](const NatsAnswer& waited) {
          self->pausing_ = false;
          if (waited.kind != NatsAnswer::Kind::kTimedOut) return self->Fail(NoAnswer(waited));
          if (self->done_) step();
        });
  }

  void Fail(const Status& status) {
    if (!done_) return;
    const size_t missing = keys_.size() + reading_;
    const Status named(status.code(), std::string(status.message()) + " (" +
                                          std::to_string(listing_.messages.size()) +
                                          " records read, " + std::to_string(missing) +
                                          " missing)");
    std::exchange(done_, nullptr)(named);
  }

  void Finish() {
    if (done_) std::exchange(done_, nullptr)(std::move(listing_));
  }

  NatsLoop& loop_;
  NatsRequests& requests_;
  const NatsBucket& bucket_;
  std::string prefix_;
  const std::function<bool()> wanted_;
  const std::function<bool(const std::string&)> skip_;
  const bool patient_;
  const Time deadline_;
  OnNatsListing done_;
  size_t subjects_ = 0;           // listed so far
  std::deque<std::string> keys_;  // to be read
  size_t reading_ = 0;
  ReadWindow window_{kNatsListingInFlightMax};
  bool pausing_ = false;
  support::Backoff backoff_{kNatsReadPauseMin, kNatsReadPauseMax};
  NatsListing listing_;
};

void ReadMessage(NatsRequests& requests, const NatsBucket& bucket, std::string request,
                 Duration timeout, std::function<void(StatusOr<StoredMessage>)> done) {
  requests.Send(
      {.subject = "$JS.API.STREAM.MSG.GET." + bucket.stream, .payload = std::move(request)},
      timeout, [done = std::move(done)](const NatsAnswer& answer) {
        if (answer.kind != NatsAnswer::Kind::kAnswered) return done(NoAnswer(answer));
        done(ParseStoredMessage(answer.text));
      });
}

}  // namespace

Status NoAnswer(const NatsAnswer& answer) {
  const std::string why(answer.text);
  switch (answer.kind) {
    case NatsAnswer::Kind::kTimedOut:
      return absl::DeadlineExceededError(why);
    case NatsAnswer::Kind::kClosed:
      return absl::CancelledError(why);
    default:
      return absl::UnavailableError(why);
  }
}

void ListBucket(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket,
                NatsListingRequest request, OnNatsListing done) {
  std::make_shared<Lister>(loop, requests, bucket, std::move(request), std::move(done))->AskPage();
}

void ReadSummary(NatsRequests& requests, const NatsBucket& bucket,
                 std::function<void(const StatusOr<StreamSummary>&)> done, Duration timeout) {
  requests.Send({.subject = "$JS.API.STREAM.INFO." + bucket.stream}, timeout,
                [done = std::move(done)](const NatsAnswer& answer) {
                  if (answer.kind != NatsAnswer::Kind::kAnswered) return done(NoAnswer(answer));
                  done(ParseStreamSummary(answer.text));
                });
}

void ReadLastMessage(NatsRequests& requests, const NatsBucket& bucket, const std::string& key,
                     Duration timeout, std::function<void(StatusOr<StoredMessage>)> done) {
  ReadMessage(requests, bucket, LastMessageRequest(bucket.Subject(key)), timeout, std::move(done));
}

void ReadNextMessage(NatsRequests& requests, const NatsBucket& bucket, const std::string& filter,
                     uint64_t sequence, std::function<void(StatusOr<StoredMessage>)> done) {
  ReadMessage(requests, bucket, NextMessageRequest(bucket.Subject(filter), sequence),
              kNatsReadTryTime, std::move(done));
}

}  // namespace quern::cluster
