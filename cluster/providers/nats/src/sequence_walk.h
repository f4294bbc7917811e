// A SequenceWalk plans the reads of a bucket that has more subjects than the server names in one answer.
// Pages of subjects have only an offset, which skips a key when an earlier one vanishes. Sequences stay.
//
// A write moves its key to the end, so each round reads what was written during the one before.
// Owner only. It does no I/O.

#ifndef QUERN_CLUSTER_SRC_SEQUENCE_WALK_H_
#define QUERN_CLUSTER_SRC_SEQUENCE_WALK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <unordered_set>
#include <vector>

#include "nats_limits.h"

namespace quern::cluster {

class SequenceWalk {
 public:
  // A read asks for the first message from `first` on.
  struct Range {
    uint64_t first = 0;
    uint64_t last = 0;
  };

  // Takes the state of the bucket, read after the last round. Returns false if the walk is complete.
  bool BeginRound(uint64_t last_sequence, uint64_t keys) {
    // Under steady writes, the walk ends when it has seen as many keys as there were when its last round
    // began. A purged key would count in place of another one, which therefore gets several chances.
    if (last_sequence <= end_ || (rounds_ >= kRoundsMin && seen_.size() >= keys_)) return false;
    seen_.insert(later_.begin(), later_.end());
    later_.clear();
    ranges_.push_back({end_ + 1, last_sequence});
    end_ = last_sequence;
    keys_ = keys;
    ++rounds_;
    return true;
  }

  uint64_t end() const { return end_; }
  bool has_ranges() const { return !ranges_.empty(); }

  // Returns the range of the next read. Ranges are halved until there are enough for parallel reads.
  Range Take(size_t reading) {
    Range range = ranges_.front();
    ranges_.pop_front();
    if (range.first < range.last && ranges_.size() + reading + 1 < kNatsListingInFlightMax) {
      const uint64_t middle = range.first + (range.last - range.first) / 2;
      ranges_.push_back({middle + 1, range.last});
      range.last = middle;
    }
    return range;
  }

  void OnFailure(const Range& range) { ranges_.push_back(range); }

  // The message may lie behind the range, and behind the round.
  void OnMessage(const Range& range, uint64_t sequence, const std::string& key) {
    if (sequence > end_) return later_.push_back(key);
    seen_.insert(key);
    if (sequence < range.last) ranges_.push_back({sequence + 1, range.last});
  }

 private:
  static constexpr int kRoundsMin = 4;

  std::deque<Range> ranges_;
  uint64_t end_ = 0;                      // of the round
  uint64_t keys_ = 0;                     // that the bucket had at end_
  std::unordered_set<std::string> seen_;  // keys that had a message up to end_
  std::vector<std::string> later_;
  int rounds_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_SEQUENCE_WALK_H_
