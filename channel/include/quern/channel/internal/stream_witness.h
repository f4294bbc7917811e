// A stream that is missing is new, or its server has lost it. A StreamWitness tells the two apart, because it keeps
// the last sequence of each stream in another place (docs/internals/durable.md).
//
// Users never include this header. Thread-safe. No call waits, and callbacks run on any thread.

#ifndef QUERN_CHANNEL_INTERNAL_STREAM_WITNESS_H_
#define QUERN_CHANNEL_INTERNAL_STREAM_WITNESS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "quern/runtime/status.h"

namespace quern::durable {

class StreamWitness {
 public:
  virtual ~StreamWitness() = default;

  // Answers with a sequence that the stream has reached, or 0. A witness that has stopped never answers.
  //   DATA_LOSS    The stream has a loss that is not accepted. The message names the ways out.
  //   UNAVAILABLE  The witness cannot read its note.
  virtual void Recall(std::string stream, std::function<void(StatusOr<uint64_t>)> done) = 0;

  // Takes a sequence that the stream has reached.
  virtual void NoteSequence(const std::string& stream, uint64_t sequence) = 0;

  // Takes the finding that the stream lacks the `recalled` sequence. `sign` says how that has shown.
  virtual void NoteLoss(std::string stream, uint64_t recalled, std::string sign) = 0;
};

}  // namespace quern::durable

#endif  // QUERN_CHANNEL_INTERNAL_STREAM_WITNESS_H_
