// The messages of one origin at one member: those that it keeps for repairs, those that wait for a
// predecessor, and how far it has delivered.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_BROADCAST_ORIGIN_LOG_H_
#define QUERN_GOSSIP_SRC_BROADCAST_ORIGIN_LOG_H_

#include <cstdint>
#include <map>
#include <string>

#include "quern/runtime/clock.h"

namespace quern::gossip {

class OriginLog {
 public:
  struct Message {
    std::string payload;
    // When the origin sent it, on the own clock. Members add up how long they have held a message,
    // so no clocks are compared. Time in transit is missing: the estimate is never too early.
    Time born;
  };
  static constexpr uint64_t kNone = UINT64_MAX;

  uint64_t next() const { return next_; }  // all below were delivered or skipped
  const std::map<uint64_t, Message>& messages() const { return messages_; }
  bool Has(uint64_t sequence) const { return sequence < next_ || messages_.contains(sequence); }

  // Returns true if a message is known to exist, and the next one is not here.
  bool HasGap() const { return known_end_ > next_ && !messages_.contains(next_); }
  uint64_t GapEnd() const;  // the first message after the gap that is here, or kNone

  // Returns when the youngest message was born that is no longer here, or never was.
  Time dropped_born() const { return dropped_born_; }

  void Add(uint64_t sequence, Message message);
  size_t Evict(uint64_t sequence);  // returns the size of its payload
  void NoteEnd(uint64_t end);       // the messages below `end` exist

  // Returns the next message if it is here.
  const Message* Peek() const;
  // Moves past the message of Peek(). Returns false if it is from before the member `joined`.
  bool Advance(Time joined);

  // Takes a peer's word that it has nothing below `floor`, and that the message before was `born`
  // then. Messages from before the member `joined` are skipped at once.
  void NoteFloor(uint64_t floor, Time born, Time joined);

  // Skips the gap, or its part below the lowest floor. Returns how many messages are known to be lost.
  uint64_t GiveUp(Time now);

 private:
  bool has_floor() const { return floor_ > next_ && floor_ != kNone; }

  std::map<uint64_t, Message> messages_;
  uint64_t next_ = 1;
  uint64_t known_end_ = 1;
  uint64_t floor_ = kNone;
  bool started_ = false;  // a message was delivered, so all later ones are due
  Time dropped_born_ = Time::min();
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_BROADCAST_ORIGIN_LOG_H_
