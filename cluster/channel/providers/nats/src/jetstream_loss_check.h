// Compares a stream with what this store and a StreamWitness know of it, before the stream is used or created.
//
// The server's own facts are no evidence. After a kill, its list `lost` also names blocks that were
// removed rightly (server/filestore.go, recoverFullState), and before 2.15 an edit changes a
// stream's time of creation.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_LOSS_CHECK_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_LOSS_CHECK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "jetstream_format.h"
#include "quern/channel/internal/stream_witness.h"
#include "quern/cluster/internal/nats_client.h"

namespace quern::jetstream {

class LossCheck {
 public:
  using OnAnswer = std::function<void(const Answer&)>;

  struct Check {
    std::string stream;
    std::function<void(OnAnswer)> describe;                 // requests the state of the stream
    std::function<void(uint64_t sequence, OnAnswer)> read;  // a record; null: none is compared
    OnAnswer then;
  };

  // A write, with the marks that were known when it was sent.
  struct Write {
    std::string stream;
    uint64_t round = 0;
    uint64_t reached = 0;
    uint64_t id = 0;  // its digest; 0 if the record is not to be read again
  };

  // Without a witness, it compares with what it has seen itself, and a loss lasts as long as this object.
  LossCheck(cluster::NatsClient& client, const Clock& clock,
            std::shared_ptr<durable::StreamWitness> witness);

  // Passes the state of the stream to `then`, or an answer with an error:
  //   DATA_LOSS    The stream has a loss that is not accepted.
  //   UNAVAILABLE  The witness does not answer, a loss is not certain yet, or others may still report one.
  void Run(Check check);

  Write BeginWrite(const std::string& subject, const std::string& id, size_t bytes) const;
  // Takes the acknowledgement of a write. Returns false if it shows a loss.
  bool EndWrite(const Write& write, const DurableWrite& stored);

  // Takes the state of a stream that has passed Run(), or was created.
  void NoteStream(const Resource& stream, const Answer& state);

  void OnConnected();

  bool has_witness() const { return witness_ != nullptr; }

  // Drops later answers of the witness.
  void Close();

 private:
  using Marks = durable::StreamMarks;
  struct Loop;
  struct Doubt {
    uint64_t lacks = 0;  // it is over when the stream has reached this sequence
    Time since;
    Time last_seen;
  };

  struct Seen {
    Marks marks;
    Status loss;  // only without a witness
  };

  void Compare(const Check& check, const Marks& recalled, bool is_held);
  void CompareRecords(const Check& check, const Answer& state, std::vector<Marks> left);
  std::string SignOfLoss(const std::string& stream, const Marks& marks, const Answer& state) const;
  void Suspect(const Check& check, const Marks& marks, const Answer& state,
               const std::string& sign);
  void Note(const std::string& stream, const Marks& marks);
  void NoteLoss(const std::string& stream, uint64_t round, const std::string& sign);

  const Clock& clock_;
  const std::shared_ptr<durable::StreamWitness> witness_;
  const std::shared_ptr<Loop> loop_;  // shared with the callbacks of the witness
  std::map<std::string, Doubt> doubts_;
  std::map<std::string, Seen> seen_;
  bool was_connected_ = false;
  Time held_until_ = Time::min();
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_LOSS_CHECK_H_
