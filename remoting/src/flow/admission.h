// Decides whether a sender may send another message on one lane. It counts each message from its
// Tell() until the receiver has handled it.
//
// One slow receiver reaches its own limit first. Several could fill the budget of the lane or the
// node, so the last quarter of each is kept for receivers that keep up: there, a receiver may have
// a 64th of what is free (a dynamic threshold, after Choudhury and Hahne), and one message may take
// half of it.
//
// No I/O. Used by one thread at a time.

#ifndef QUERN_REMOTING_SRC_FLOW_ADMISSION_H_
#define QUERN_REMOTING_SRC_FLOW_ADMISSION_H_

#include <algorithm>
#include <cstdint>

#include "flow/credits.h"
#include "flow/flow_table.h"
#include "quern/remoting/wire_options.h"
#include "quern/runtime/check.h"

namespace quern::remoting {

class Admission {
 public:
  // `node_bytes` is the sum over all lanes. Both must outlive this object.
  Admission(const WireOptions& options, uint64_t& node_bytes)
      : options_(options), node_bytes_(node_bytes), budget_(options.connection_bytes_max) {}

  // Counts a message and returns true if there is room for it.
  bool Admit(uint64_t flow, uint32_t cost) {
    if (!HasRoom(flows_.AtMost(), cost)) {
      const FlowUsage* const usage = flows_.Find(flow);
      if (!HasRoom(usage == nullptr ? FlowUsage() : *usage, cost)) return false;
    }
    flows_.Count(flow, {1, cost});
    bytes_ += cost;
    node_bytes_ += cost;
    return true;
  }

  // Ends admitted messages: they were handled, dropped or lost.
  void Release(const FlowAmount& amount) {
    FlowUsage* const usage = flows_.Find(amount.flow);
    QUERN_DCHECK(usage != nullptr);
    QUERN_DCHECK(amount.messages <= usage->messages && amount.bytes <= usage->bytes);
    usage->messages -= amount.messages;
    usage->bytes -= amount.bytes;
    if (usage->messages == 0) flows_.Erase(usage);
    bytes_ -= amount.bytes;
    node_bytes_ -= amount.bytes;
    QUERN_DCHECK(bytes_ <= node_bytes_ && (bytes_ == 0 || !flows_.empty()));
  }

  // Begins to load what a later call for that flow needs.
  void Prefetch(uint64_t flow) const { flows_.Prefetch(flow); }

  // Lowers the lane's budget to the peer's window.
  void SetWindow(uint64_t bytes) {
    budget_ = std::min<uint64_t>(bytes, options_.connection_bytes_max);
  }

  bool empty() const { return flows_.empty(); }

 private:
  static bool Fits(const FlowUsage& receiver, uint32_t cost, uint64_t used, uint64_t budget) {
    if (used < budget / 4 * 3) return true;
    const uint64_t free = budget - std::min(used, budget);
    return receiver.bytes <= free / 64 && cost <= free / 2;
  }

  bool HasRoom(const FlowUsage& receiver, uint32_t cost) const {
    // Two messages of any size fit, because the reply to an ask arrives before its credit.
    return receiver.messages < options_.receiver_messages_max &&
           (receiver.messages < 2 || receiver.bytes + cost <= options_.receiver_bytes_max) &&
           Fits(receiver, cost, bytes_, budget_) &&
           Fits(receiver, cost, node_bytes_, options_.node_bytes_max);
  }

  const WireOptions& options_;
  uint64_t& node_bytes_;
  uint64_t budget_;
  uint64_t bytes_ = 0;
  FlowTable<FlowUsage> flows_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FLOW_ADMISSION_H_
