// A CreditPool shares the free slots and bytes of one receive buffer among its senders, as in
// credit-based flow control (Kung and Morris, 1995). Senders that wait are served in turns. The rest
// is spread over the others, so that their next value leaves without a round trip.
//
// Credit is a forecast and not a promise: the pool revokes it without asking, and a value that then
// finds no room is sent again. So a sender that stalls cannot block a small buffer.
//
// A state machine without I/O. Owner only.

#ifndef QUERN_CHANNEL_SRC_WIRE_CREDIT_POOL_H_
#define QUERN_CHANNEL_SRC_WIRE_CREDIT_POOL_H_

#include <cstddef>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern::channel {

struct Credit {
  // Takes away up to that much.
  void Spend(size_t spent_slots, size_t spent_bytes);

  size_t slots = 0;
  size_t bytes = 0;

  friend bool operator==(const Credit&, const Credit&) = default;
};

// The values that wait at a sender.
struct Demand {
  size_t values = 0;
  size_t first_bytes = 0;  // the size of the first one
};

struct CreditAccount {
  // Returns true if the credit is enough for the first value that waits.
  bool CanSend() const { return credit.slots > 0 && credit.bytes >= demand.first_bytes; }

  Credit credit;
  Demand demand;
  Time used_at{};  // when the sender last used its credit, or became able to
};

class CreditPool {
 public:
  // An account must stay where it is until it is removed.
  void Add(CreditAccount* account) { turns_.push_back(account); }
  void Remove(CreditAccount* account);
  size_t size() const { return turns_.size(); }
  const Credit& room() const { return room_; }  // of the last Share()

  // Changes the credit of the accounts so that their sum fits into `room`. One value may exceed
  // its bytes, unless there are none.
  void Share(const Credit& room, Time now);

 private:
  void RevokeExcess();
  // Revokes the credit of accounts without demand that was last used at or before `used_before`,
  // until `needed` is free.
  void Reclaim(const Credit& needed, Time used_before);
  // Returns false if an account is left that cannot send.
  bool ServeDemand(const Credit& room, Time now);
  void ServeIdle(const Credit& room);
  void Grant(CreditAccount& account, const Credit& target);
  Credit Unassigned() const;

  std::vector<CreditAccount*> turns_;  // the next one to be served is first
  Credit room_;
  // During Share().
  Credit assigned_;
  std::vector<CreditAccount*> idle_;  // without demand; the one that was used last is first
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_CREDIT_POOL_H_
