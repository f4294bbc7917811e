#include "nats_listing.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <unordered_map>
#include <utility>

#include "kept_message.h"
#include "nats_limits.h"
#include "quern/cluster/internal/read_window.h"
#include "quern/cluster/keys.h"
#include "quern/runtime/random.h"
#include "quern/support/backoff.h"
#include "sequence_walk.h"

namespace quern::cluster {
namespace {

void ReadMessage(NatsRequests& requests, const NatsBucket& bucket, std::string request,
                 Duration timeout, std::function<void(StatusOr<StoredMessage>)> done) {
  requests.Send(
      {.subject = "$JS.API.STREAM.MSG.GET." + bucket.stream, .payload = std::move(request)},
      timeout, [done = std::move(done)](const NatsAnswer& answer) {
        if (answer.kind != NatsAnswer::Kind::kAnswered) return done(NoAnswer(answer));
        done(ParseStoredMessage(answer.text));
      });
}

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
                    .payload = walk_ ? "" : StreamSummaryRequest(filter)},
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
    if (!walk_) {
      listing_.created = page->created;
      listing_.last_sequence = page->last_sequence;
      if (page->subjects.size() < page->subjects_total) walk_.emplace();
    }
    if (walk_) return BeginRound(*page);
    for (const std::string& subject : page->subjects) Add(std::string(bucket_.KeyOf(subject)));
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
      auto took = std::bind_front(&Lister::Took, shared_from_this(), key);
      // No page has named the prefix, which mostly has no record.
      key == prefix_ ? ReadLastMessage(requests_, bucket_, key, TryTime(), std::move(took))
                     : ReadKeptMessage(loop_, requests_, bucket_, key, TryTime(), std::move(took));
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
      if (absl::IsDataLoss(message.status())) return Fail(message.status());
      if (pausing_) return;
      return Again(message.status(), [this] { ReadOn(); });
    }
    ReadOn();
  }

  void BeginRound(const StreamSummary& bucket) {
    if (bucket.last_sequence < walk_->end()) {
      return Fail(absl::UnavailableError("the bucket has gone back during a listing"));
    }
    if (walk_->BeginRound(bucket.last_sequence, bucket.keys)) return WalkOn();
    Finish();
  }

  // The filter is that of a scan (nats_scan.cc), for the same reason.
  void WalkOn() {
    if (loop_.clock().Now() >= deadline_) {
      return Fail(absl::DeadlineExceededError("the listing has taken too long"));
    }
    if (!Wanted()) return Fail(absl::CancelledError("not wanted any more"));
    if (!walk_->has_ranges() && reading_ == 0) return AskPage();
    while (done_ && !pausing_ && walk_->has_ranges() && reading_ < window_.reads()) {
      const SequenceWalk::Range range = walk_->Take(reading_++);
      ReadMessage(requests_, bucket_, NextMessageRequest(">", range.first), TryTime(),
                  [self = shared_from_this(), range](StatusOr<StoredMessage> message) {
                    self->Walked(range, std::move(message));
                  });
    }
  }

  void Walked(const SequenceWalk::Range& range, StatusOr<StoredMessage> message) {
    --reading_;
    if (!done_) return;
    if (message.ok()) {
      backoff_.Reset();
      window_.NoteRead(message->value.size());
      message->subject = std::string(bucket_.KeyOf(message->subject));
      walk_->OnMessage(range, message->sequence, message->subject);
      if (KeyHasPrefix(message->subject, prefix_)) KeepNewest(*std::move(message));
    } else if (!absl::IsNotFound(message.status())) {
      walk_->OnFailure(range);
      if (pausing_) return;
      return Again(message.status(), [this] { WalkOn(); });
    }
    WalkOn();
  }

  void KeepNewest(StoredMessage message) {
    const auto [place, is_new] = places_.try_emplace(message.subject, listing_.messages.size());
    if (is_new) listing_.messages.emplace_back();
    StoredMessage& kept = listing_.messages[place->second];
    if (kept.sequence < message.sequence) kept = std::move(message);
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
    const std::string missing = walk_ ? "others" : std::to_string(keys_.size() + reading_);
    const Status named(status.code(), std::string(status.message()) + " (" +
                                          std::to_string(listing_.messages.size()) +
                                          " records read, " + missing + " missing)");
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
  std::optional<SequenceWalk> walk_;
  std::unordered_map<std::string, size_t> places_;  // of the walk's keys in the listing
  std::deque<std::string> keys_;                    // to be read
  size_t reading_ = 0;
  ReadWindow window_{kNatsListingInFlightMax};
  bool pausing_ = false;
  support::Backoff backoff_{kNatsReadPauseMin, kNatsReadPauseMax};
  NatsListing listing_;
};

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
