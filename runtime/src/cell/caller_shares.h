// CallerShares records how much of the time of an overloaded cell each caller has had recently.
//
// A caller is an actor or a grain. Threads have no identity, so those with similar timeouts count as
// one caller. The first asks of all callers share one account, or else a stream of short-lived callers
// would always be preferred to a lasting one.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_SRC_CELL_CALLER_SHARES_H_
#define QUERN_RUNTIME_SRC_CELL_CALLER_SHARES_H_

#include <cstdint>

#include <absl/container/flat_hash_map.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

class CallerShares {
 public:
  struct Caller {
    uint64_t key = 0;
    bool is_new = false;
  };

  // Returns the caller of an ask that has the time `left`.
  Caller Identify(const Envelope& ask, Duration left, Time now);

  // Begins a batch of asks that are ranked together.
  void BeginBatch() { ++batch_; }
  // Returns what the caller would have used, in seconds, if its asks of the batch up to this one were
  // admitted. That is the finish tag of fair queueing (Demers, Keshav and Shenker).
  double Rank(Caller caller, Duration cost, Time now);

  // Returns a number from 0 to 1: one half for a caller that has used as much as those of the recent
  // asks, and more for one that has used less. Call it once per ask.
  double Modesty(Caller caller, Time now);

  // Adds an admitted ask to what its caller has used.
  void Charge(Caller caller, Duration cost, Time now);

 private:
  struct Account {
    double used = 0;    // in seconds; it decays
    double ranked = 0;  // in seconds; valid during `batch`
    uint64_t batch = 0;
    Time updated{};
    bool has_returned = false;
  };

  Account& AccountOf(Caller caller, Time now);
  void MakeRoom(Time now);

  absl::flat_hash_map<uint64_t, Account> accounts_;
  Account newcomers_;
  double usual_ = 0;  // a moving average of `used` over the asks
  uint64_t batch_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_CALLER_SHARES_H_
