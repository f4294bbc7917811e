// A WriteWitness is the last write to a bucket that the server has acknowledged. Its key never has a lower sequence
// again, which shows a loss even after other writers have passed that sequence. For the loop's thread.

#ifndef QUERN_CLUSTER_SRC_WRITE_WITNESS_H_
#define QUERN_CLUSTER_SRC_WRITE_WITNESS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "nats_bucket.h"
#include "nats_limits.h"
#include "nats_listing.h"

namespace quern::cluster {

class WriteWitness {
 public:
  using OnChecked = std::function<void(const StatusOr<bool>& is_lost)>;

  WriteWitness(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket)
      : loop_(loop), requests_(requests), bucket_(bucket) {}

  // Takes a write of the bucket's present era, unless the former one is still to be checked.
  void Note(const std::string& key, uint64_t sequence) {
    if (IsInDoubt()) return;
    key_ = key;
    sequence_ = sequence;
    era_ = bucket_.era;
    doubts_ = 0;
    missed_since_.reset();
  }

  // Makes the next Check() read the key.
  void Doubt() { ++doubts_; }

  // Answers with true if the write is lost although the bucket has reached `last_sequence`. A bucket that ends before
  // the write, or lacks its key, shows that in its count.
  //   UNAVAILABLE  The answer may be that of a former leader.
  void Check(uint64_t last_sequence, Duration timeout, const OnChecked& done) {
    if (!IsInDoubt() || last_sequence < sequence_) return done(false);
    const auto took = [this, done, doubts = doubts_,
                       sequence = sequence_](const StatusOr<StoredMessage>& last) {
      if (!IsInDoubt() || sequence != sequence_) return done(false);
      if (!last.ok() && !absl::IsNotFound(last.status())) return done(last.status());
      if (last.ok() && last->sequence < sequence) return done(OnMissed());
      if (doubts == doubts_) doubts_ = 0;
      missed_since_.reset();
      done(false);
    };
    ReadLastMessage(requests_, bucket_, key_, timeout, took);
  }

 private:
  bool IsInDoubt() const { return doubts_ > 0 && sequence_ > 0 && era_ == bucket_.era; }

  StatusOr<bool> OnMissed() {
    const Time now = loop_.clock().Now();
    const Time since = missed_since_.value_or(now);
    missed_since_ = since;
    if (bucket_.replicas <= 1 || now - since >= kNatsBehindTriesMax * kNatsBehindPause) return true;
    return absl::UnavailableError("it seems to lack a write that it has acknowledged");
  }

  NatsLoop& loop_;
  NatsRequests& requests_;
  const NatsBucket& bucket_;
  std::string key_;
  uint64_t sequence_ = 0;
  int era_ = 0;
  uint64_t doubts_ = 0;  // since the write was last found
  std::optional<Time> missed_since_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_WRITE_WITNESS_H_
