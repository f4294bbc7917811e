// The numbers of a sender's recent datagrams that have arrived: a sliding window as in IPsec
// (RFC 4303, section 3.4.3). It has one owner.

#ifndef QUERN_GOSSIP_SRC_SEAL_REPLAY_WINDOW_H_
#define QUERN_GOSSIP_SRC_SEAL_REPLAY_WINDOW_H_

#include <bitset>
#include <cstdint>

#include "seal/seal_limits.h"

namespace quern::gossip {

class ReplayWindow {
 public:
  // Records a number. Returns false if it has arrived before, or is too old to tell.
  bool Admit(uint32_t number) {
    if (number > highest_) {
      seen_ <<= number - highest_;
      highest_ = number;
    }
    const uint32_t age = highest_ - number;
    if (age >= limits::kReplayWindow || seen_[age]) return false;
    seen_[age] = true;
    return true;
  }

 private:
  uint32_t highest_ = 0;
  std::bitset<limits::kReplayWindow> seen_;  // bit i stands for highest_ - i
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SEAL_REPLAY_WINDOW_H_
