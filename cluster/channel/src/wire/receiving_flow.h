// The receiver's side of one flow. It offers values to the inlet strictly in order, and joins chunks.
// If it cannot take the next value, it begins a new round and ignores all frames of the old one. So
// "not accepted" is final, and the sender may repeat those values or give them to another receiver.
//
// It does not keep refused values: they could stay at a receiver that never reads, and their
// outcome would be unknown instead of expired.
//
// A state machine without I/O. Owner only.

#ifndef QUERN_CHANNEL_SRC_WIRE_RECEIVING_FLOW_H_
#define QUERN_CHANNEL_SRC_WIRE_RECEIVING_FLOW_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_set.h>

#include "wire/frames.h"

namespace quern::channel {

// The values of one inlet that wait for their handlers.
struct Tickets {
  uint64_t last = 0;
  absl::flat_hash_set<uint64_t> open{};
  absl::btree_map<uint64_t, Status> failed{};  // until a flow has reported them
};

// The tickets of the values that one sender may send again, by sequence. It outlives its flows.
using SeenValues = absl::btree_map<uint64_t, uint64_t>;

class ReceivingFlow {
 public:
  // These must outlive the flow.
  struct Parts {
    FlowContext& context;
    Inlet& inlet;
    Tickets& tickets;
    SeenValues& seen;
  };

  // `frame` is an Open.
  ReceivingFlow(const Parts& parts, const MemberId& from, const v1::Frame& frame, Time now);

  uint64_t number() const { return number_; }
  uint64_t token() const { return token_; }
  bool ended() const { return ended_; }
  CreditAccount& account() { return account_; }
  size_t credits() const { return account_.credit.slots; }
  size_t unhandled() const { return tickets_.size(); }

  void OnData(const v1::Data& data, Time now);
  void AskForAnswer() { urgent_ = true; }
  // Counts the values that were handled as done.
  void Advance();
  // Accepts nothing more.
  void End(const std::optional<CloseReason>& reason);

  // Sends the State if the sender needs it, or if it has changed and `late` is set. Returns true if a
  // change is left.
  bool Answer(bool late, Time now);

 private:
  static bool IsWellFormed(const v1::Data& data);
  void OnChunk(const v1::Data& data, Time now);
  void Deliver(const v1::Data& data, std::string_view payload, Time now);
  bool Offer();
  void NoteAccepted(size_t bytes, uint64_t ticket);
  void Rewind(size_t next_bytes, Status rejection = {});
  Credit Granted() const;

  const Parts parts_;
  const MemberId member_;
  const uint64_t sender_;
  const uint64_t number_;
  const uint64_t token_;
  const bool acknowledged_;
  const bool deduplicated_;
  const internal::Sign sign_;
  CreditAccount account_;
  bool ended_ = false;
  std::optional<CloseReason> reason_;

  uint32_t round_ = 0;
  Status rejection_;  // that began this round
  uint64_t accepted_ = 0;
  std::deque<uint64_t> tickets_;  // of the last accepted values, which are not done
  std::deque<std::pair<uint64_t, Status>> failures_;  // by position
  std::string chunks_;                                // of the next value
  size_t chunked_bytes_ = 0;                          // its whole size
  std::vector<Incoming> batch_;

  uint64_t version_ = 0;
  Credit told_;  // as the sender believes it to be
  bool changed_ = false;
  bool urgent_ = true;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_RECEIVING_FLOW_H_
