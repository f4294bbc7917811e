// Compares a stream with what a StreamWitness knows of it, before the stream is used or created.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_LOSS_CHECK_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_LOSS_CHECK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "jetstream_format.h"
#include "quern/channel/internal/stream_witness.h"
#include "quern/cluster/internal/nats_client.h"

namespace quern::jetstream {

class LossCheck {
 public:
  using OnAnswer = std::function<void(const Answer&)>;

  // Without a witness, it compares with what it has seen itself, and a loss lasts as long as this object.
  LossCheck(cluster::NatsClient& client, const Clock& clock,
            std::shared_ptr<durable::StreamWitness> witness);

  // Calls `describe`, which requests the state of the stream. `then` gets that answer, or one with an error:
  //   DATA_LOSS    The stream has a loss that is not accepted.
  //   UNAVAILABLE  The witness does not answer, or a loss is not certain yet.
  void Run(const std::string& stream, std::function<void(OnAnswer)> describe, OnAnswer then);

  // Takes the subject of an acknowledged write, and its sequence.
  void NoteWrite(const std::string& subject, uint64_t sequence);

  // Takes a stream that was found or created, and its last sequence.
  void NoteStream(const std::string& stream, uint64_t sequence);

  bool has_witness() const { return witness_ != nullptr; }

  // Drops later answers of the witness.
  void Close();

 private:
  struct Loop;
  struct Doubt {
    uint64_t recalled = 0;
    Time since;
    Time last_seen;
  };

  struct Seen {
    uint64_t sequence = 0;
    Status loss;
  };

  void RunAlone(const std::string& stream, const std::function<void(OnAnswer)>& describe,
                OnAnswer then);
  Status Judge(const std::string& stream, uint64_t recalled, const Answer& found);
  void NoteSequence(const std::string& stream, uint64_t sequence);
  void NoteLoss(const std::string& stream, uint64_t recalled, const std::string& sign);

  const Clock& clock_;
  const std::shared_ptr<durable::StreamWitness> witness_;
  const std::shared_ptr<Loop> loop_;  // shared with the callbacks of the witness
  std::map<std::string, Doubt> doubts_;
  std::map<std::string, Seen> seen_;  // only without a witness
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_LOSS_CHECK_H_
