// A stream that is missing is new, or its server has lost it. A StreamWitness tells the two apart, because it keeps
// the marks of each stream in another place (docs/internals/durable-work.md).
//
// Users never include this header. Thread-safe. No call waits, and callbacks run on any thread.

#ifndef QUERN_CHANNEL_INTERNAL_STREAM_WITNESS_H_
#define QUERN_CHANNEL_INTERNAL_STREAM_WITNESS_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <tuple>

#include "quern/runtime/status.h"

namespace quern::durable {

// The facts about a stream that only a loss can contradict. 0 means unknown.
struct StreamMarks {
  bool operator==(const StreamMarks&) const = default;

  // Keeps the newer facts. The order of additions does not matter.
  void Add(const StreamMarks& other) {
    if (other.round > round) *this = other;
    if (other.round != round) return;
    sequence = std::max(sequence, other.sequence);
    if (std::tie(other.record, other.record_id) > std::tie(record, record_id)) {
      record = other.record;
      record_id = other.record_id;
    }
    if (other.first > first || (other.first == first && other.gaps < gaps)) {
      first = other.first;
      gaps = other.gaps;
    }
  }

  uint64_t round = 0;      // rises with each acceptance, which voids the marks of earlier rounds
  uint64_t sequence = 0;   // that the stream has reached
  uint64_t record = 0;     // the sequence of a write,
  uint64_t record_id = 0;  // and the digest of its id
  uint64_t first = 0;      // the beginning of a log,
  uint64_t gaps = 0;       // and the number of sequences after it that have no record
};

class StreamWitness {
 public:
  virtual ~StreamWitness() = default;

  // Answers with the marks of the stream. A witness that has stopped never answers.
  //   DATA_LOSS    The stream has a loss that is not accepted. The message names the ways out.
  //   UNAVAILABLE  The witness cannot read its note.
  virtual void Recall(std::string stream, std::function<void(StatusOr<StreamMarks>)> done) = 0;

  // Takes further marks of the stream.
  virtual void Note(const std::string& stream, const StreamMarks& marks) = 0;

  // Takes the finding that the stream contradicts marks of that round. `sign` says how that has shown.
  virtual void NoteLoss(std::string stream, uint64_t round, std::string sign) = 0;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_INTERNAL_STREAM_WITNESS_H_
