#include "nats_writer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "nats_limits.h"
#include "nats_listing.h"
#include "quern/cluster/internal/full_store.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

// Returns a callback for the attempts of a write that may have been applied already. Its copies
// together call `done` only once, and never with kUnsent.
NatsWriter::Done InDoubt(NatsWriter::Done done) {
  return [shared = std::make_shared<NatsWriter::Done>(std::move(done))](CasResult result) {
    if (result.outcome == CasOutcome::kUnsent) result.outcome = CasOutcome::kUnknown;
    if (*shared) std::exchange(*shared, nullptr)(std::move(result));
  };
}

}  // namespace

NatsRequest PublishRequest(const NatsBucket& bucket, const std::string& key, uint64_t expected) {
  return {.subject = bucket.Subject(key),
          .headers = {{"Nats-Expected-Last-Subject-Sequence", std::to_string(expected)},
                      {"Nats-Expected-Stream", bucket.stream}}};
}

CasResult NoCasAnswer(const NatsAnswer& answer) {
  const bool too_large = answer.kind == NatsAnswer::Kind::kTooLarge;
  const bool never_there = too_large || answer.kind == NatsAnswer::Kind::kNobody ||
                           answer.kind == NatsAnswer::Kind::kUnsent;
  return {never_there ? CasOutcome::kUnsent : CasOutcome::kUnknown, 0, std::string(answer.text),
          too_large};
}

PublishAnswer ParseWriteAnswer(const NatsBucket& bucket, std::string_view text) {
  PublishAnswer parsed = ParsePublishAnswer(text);
  if (parsed.remedy_if_full.empty()) return parsed;
  parsed.result.detail = "stream " + bucket.stream + ": " + parsed.result.detail + ": " +
                         std::string(parsed.remedy_if_full);
  MarkStoreFull(parsed.result);
  return parsed;
}

// Like a lack of space, it lasts until an operator acts, so callers do not try again.
CasResult RefusedAsUnsafe(const NatsBucket& bucket) {
  return {.outcome = CasOutcome::kUnsent, .detail = bucket.unsafe, .store_full = true};
}

Duration NatsWriter::LeftUntil(Time deadline) const {
  return std::max<Duration>(deadline - loop_.clock().Now(), std::chrono::milliseconds(1));
}

void NatsWriter::Write(const NatsBucket& bucket, NatsMutation mutation, Time deadline, Done done) {
  if (!bucket.unsafe.empty()) return done(RefusedAsUnsafe(bucket));
  Publish(bucket, std::move(mutation), deadline, /*retries=*/0, std::move(done));
}

void NatsWriter::Publish(const NatsBucket& bucket, NatsMutation mutation, Time deadline,
                         int retries, Done done) {
  NatsRequest request = PublishRequest(bucket, mutation.key, mutation.expected);
  request.payload = mutation.value.value_or(std::string());
  if (!mutation.value) request.headers.emplace_back("KV-Operation", "DEL");
  requests_.Send(std::move(request), LeftUntil(deadline),
                 [this, &bucket, mutation = std::move(mutation), deadline, retries,
                  done = std::move(done)](const NatsAnswer& answer) mutable {
                   Took(bucket, std::move(mutation), deadline, retries, std::move(done), answer);
                 });
}

void NatsWriter::Took(const NatsBucket& bucket, NatsMutation mutation, Time deadline, int retries,
                      Done done, const NatsAnswer& answer) {
  if (answer.kind != NatsAnswer::Kind::kAnswered) return done(NoCasAnswer(answer));
  PublishAnswer parsed = ParseWriteAnswer(bucket, answer.text);
  CasResult& result = parsed.result;
  const bool contended =
      result.outcome == CasOutcome::kRefused || parsed.next == PublishAnswer::Next::kRepeat;
  if (!contended) on_trouble_(result.detail);
  bucket.Saw(result.revision);
  if (result.permanent) {
    result.detail = std::to_string(mutation.value.value_or("").size()) +
                    " bytes are too large for stream " + bucket.stream + ": " + result.detail;
  }
  switch (parsed.next) {
    case PublishAnswer::Next::kNothing:
      if (bucket.replicas > 1 && result.outcome == CasOutcome::kRefused &&
          parsed.last_sequence < mutation.expected) {
        return AwaitPresentLeader(bucket, answer, deadline, std::move(result), std::move(done));
      }
      return done(std::move(result));
    case PublishAnswer::Next::kProbe:
      return Probe(bucket, mutation, deadline, std::move(result), std::move(done));
    case PublishAnswer::Next::kRepeat:
      break;
  }
  if (bucket.replicas > 1) {
    // Mostly another client writes the same record, so the write is repeated during that wait.
    done = InDoubt(std::move(done));
    AwaitPresentLeader(bucket, answer, deadline, result, [done](CasResult second) {
      if (second.outcome == CasOutcome::kApplied) done(std::move(second));
    });
  }
  const Duration pause = support::Backoff(kNatsBusyPauseMin, Duration::max()).At(retries);
  if (LeftUntil(deadline) <= pause) return done(std::move(result));
  requests_.Wait(pause, [this, &bucket, mutation = std::move(mutation), deadline, retries,
                         result = std::move(result),
                         done = std::move(done)](const NatsAnswer& waited) mutable {
    if (waited.kind != NatsAnswer::Kind::kTimedOut) return done(std::move(result));
    Publish(bucket, std::move(mutation), deadline, retries + 1, std::move(done));
  });
}

// A leader whose disk has stalled does not step down. It refuses writes by its outdated records, and
// faster than its successor acknowledges the same writes (seen with nats-server 2.15).
void NatsWriter::AwaitPresentLeader(const NatsBucket& bucket, const NatsAnswer& answer,
                                    Time deadline, CasResult refusal, Done done) {
  requests_.AwaitAnother(
      answer, std::min(LeftUntil(deadline), kNatsSecondAnswerTimeout),
      [&bucket, refusal = std::move(refusal), done = std::move(done)](const NatsAnswer& second) {
        if (second.kind != NatsAnswer::Kind::kAnswered) return done(refusal);
        const CasResult result = ParsePublishAnswer(second.text).result;
        bucket.Saw(result.revision);
        done(result.outcome == CasOutcome::kApplied ? result : refusal);
      });
}

// Asks for the subject's sequence after an ambiguous refusal. A stream handles publishes in order,
// so the answer includes any effect of the refused one. A replicated stream may still store what
// its leader refused, so there the outcome remains unknown.
void NatsWriter::Probe(const NatsBucket& bucket, const NatsMutation& mutation, Time deadline,
                       CasResult refusal, Done done) {
  requests_.Send(
      PublishRequest(bucket, mutation.key, kNeverReached), LeftUntil(deadline),
      [replicated = bucket.replicas > 1, expected = mutation.expected, refusal = std::move(refusal),
       done = std::move(done)](const NatsAnswer& answer) mutable {
        if (answer.kind == NatsAnswer::Kind::kAnswered && !replicated) {
          const PublishAnswer truth = ParsePublishAnswer(answer.text);
          const bool told = truth.result.outcome == CasOutcome::kRefused;
          if (told && truth.last_sequence == expected) {
            refusal.outcome = CasOutcome::kUnsent;
          }
        }
        done(std::move(refusal));
      });
}

void NatsWriter::Create(const NatsBucket& bucket, NatsMutation mutation, Time deadline, Done done) {
  Write(bucket, mutation, deadline,
        [this, &bucket, mutation, deadline, done = std::move(done)](CasResult result) mutable {
          result.adds_record =
              result.outcome == CasOutcome::kApplied;  // a tombstone has a subject already
          if (result.outcome != CasOutcome::kRefused) return done(std::move(result));
          CreateOverTombstone(bucket, std::move(mutation), std::move(result), deadline,
                              std::move(done));
        });
}

// A message exists for the key. If it is a tombstone, the record may be created at its revision.
void NatsWriter::CreateOverTombstone(const NatsBucket& bucket, NatsMutation mutation,
                                     CasResult refusal, Time deadline, Done done) {
  const std::string key = mutation.key;
  ReadLastMessage(requests_, bucket, key, LeftUntil(deadline),
                  [this, &bucket, mutation = std::move(mutation), refusal = std::move(refusal),
                   deadline, done = std::move(done)](StatusOr<StoredMessage> last) mutable {
                    if (!last.ok()) {
                      return done({CasOutcome::kUnsent, 0, std::string(last.status().message())});
                    }
                    if (!last->deleted) return done(std::move(refusal));
                    mutation.expected = last->sequence;
                    Write(bucket, std::move(mutation), deadline, std::move(done));
                  });
}

}  // namespace quern::cluster
