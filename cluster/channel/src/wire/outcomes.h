// Outcomes keeps the books of one sender: it gives each value that was taken from the outlet exactly
// one outcome and frees its slot exactly once, in batches. It merges those of a broadcast's copies.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_WIRE_OUTCOMES_H_
#define QUERN_CHANNEL_SRC_WIRE_OUTCOMES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <vector>

#include <absl/container/btree_set.h>

#include "local/seam.h"

namespace quern::channel {

// The value of a broadcast, which its copies share.
struct BroadcastValue {
  Outgoing value;
  size_t unfreed = 0;  // copies
  size_t unfinished = 0;
  Verdict verdict{};  // so far
};

// A value that the network has taken, or one copy of a broadcast.
struct Shipment {
  std::string_view bytes() const { return broadcast ? broadcast->value.bytes : value.bytes; }
  // Returns true if the program holds its receipt.
  bool awaited() const { return (broadcast ? broadcast->value : value).receipt.use_count() > 1; }

  Outgoing value;  // of a copy: without bytes and receipt
  std::shared_ptr<BroadcastValue> broadcast{};
  bool freed = false;      // it has left at least once
  bool uncertain = false;  // a receiver may have it from an earlier attempt
  bool rerouted = false;   // it was meant for another receiver, and may be out of order
  bool finished = false;
};

using Shipments = std::deque<Shipment>;

class Outcomes {
 public:
  explicit Outcomes(Outlet& outlet);

  // Begins the record of a value.
  void Begin(const Outgoing& value);
  // Returns `count` copies of a value, which must not have left.
  static Shipments Copy(Shipment original, size_t count);

  // Frees the slot of a value that leaves, unless it has left before.
  void Depart(Shipment& shipment);

  // These give the final outcome, unless there is one. A failure becomes kUnknown if the value is
  // uncertain. They leave the bytes in the shipment.
  void Accept(Shipment& shipment, const NodeName& node);
  void Fail(Shipment& shipment, SendOutcome outcome, const NodeName& node, const Status& why);
  // Ends a copy whose receiver is gone. The other copies decide the outcome.
  void Drop(Shipment& copy, const NodeName& node);
  // Ends a value that has never left, if its Send() was cancelled.
  void EndIfWithdrawn(Shipment& shipment);

  // Returns the values that have never left to the outlet, and removes them from `shipments`. A value
  // that a later one has overtaken stays, because the outlet would not mark it as out of order.
  void GiveBack(Shipments& shipments);

  // Passes the batches to the outlet. `window` is as in Outlet::Free().
  void Flush(size_t window);

  uint64_t departed() const { return departed_; }
  size_t unfinished() const { return unfinished_; }
  // Returns a sequence below which all values are finished, or 0.
  uint64_t floor() const { return sequences_.empty() ? 0 : *sequences_.begin(); }

 private:
  void Free(Shipment& shipment);
  void Finish(Shipment& shipment, const Verdict* verdict);
  void Report(Outgoing& value, const Verdict& verdict);
  void End(const Outgoing& value);
  void FlushFinished();

  Outlet& outlet_;
  const bool keeps_sequences_;
  absl::btree_set<uint64_t> sequences_;  // of the unfinished values, for effectively once
  size_t unfinished_ = 0;
  uint64_t departed_ = 0;  // the highest sequence
  size_t freed_ = 0;
  size_t window_ = 0;               // as the outlet knows it
  std::vector<Outgoing> finished_;  // all with `verdict_`
  Verdict verdict_;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_OUTCOMES_H_
