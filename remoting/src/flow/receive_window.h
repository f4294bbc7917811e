// The receiver's side of flow control on one connection: it charges messages when they arrive, and
// reports them when their Credit has been returned.
//
//   Credit credit = window.Charge(flow, cost);   // travels with the message
//   if (window.Collect(&credits)) WriteCredits(credits, writer);
//
// No I/O. Used by one owner; a Credit may be returned on any thread, also after this object's end.

#ifndef QUERN_REMOTING_SRC_FLOW_RECEIVE_WINDOW_H_
#define QUERN_REMOTING_SRC_FLOW_RECEIVE_WINDOW_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "connection/handshake.h"
#include "flow/credits.h"
#include "quern/runtime/credit.h"

namespace quern::remoting {

// The budgets of a node, and the unhandled messages of all its connections. Shared, because messages
// may outlive their Network.
struct ReceiveBudget {
  ReceiveBudget(uint64_t connection, uint64_t node)
      : connection_bytes_max(connection), node_bytes_max(node) {}

  // Returns the window of a connection with `unhandled` bytes. It may take half of what is free.
  uint64_t WindowFor(uint64_t unhandled) const { return WindowFor(unhandled, used.load()); }
  uint64_t WindowFor(uint64_t unhandled, uint64_t of_node) const;

  const uint64_t connection_bytes_max;
  const uint64_t node_bytes_max;
  std::atomic<uint64_t> used = 0;  // as of the last report of each connection
};

class ReceiveWindow {
 public:
  // `terms` has our first window and the peer's wishes. `report_now` is called on any thread when a
  // report should not wait for its timer, and `on_first` for the first returned credit of each report.
  ReceiveWindow(std::shared_ptr<ReceiveBudget> budget, const CreditTerms& terms,
                std::function<void()> report_now, std::function<void()> on_first = nullptr);
  ~ReceiveWindow();
  ReceiveWindow(const ReceiveWindow&) = delete;
  ReceiveWindow& operator=(const ReceiveWindow&) = delete;

  // Counts a message. Without a flow it takes no credit.
  Credit Charge(uint64_t flow, uint32_t cost);

  // Returns true if the sender ignores its window. An honest one exceeds it by one message.
  bool overdrawn() const;

  // Overwrites `out` with the next report. Returns false if it has no news.
  bool Collect(Credits* out);

  // Returns true if no report can have news before another message arrives.
  bool settled() const { return unhandled_ == 0 && window_ == budget_->WindowFor(0, 0); }

 private:
  class Account;

  const std::shared_ptr<ReceiveBudget> budget_;
  Account* const account_;  // deletes itself when it is closed and all credits are back
  uint64_t window_;
  uint64_t received_ = 0;
  uint64_t reported_ = 0;   // received_ in the last report
  uint64_t unhandled_ = 0;  // bytes charged and not reported
  uint64_t fresh_ = 0;      // the part of it that budget_ does not know yet
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FLOW_RECEIVE_WINDOW_H_
