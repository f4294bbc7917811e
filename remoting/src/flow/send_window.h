// The sender's side of flow control on one connection: it knows the messages that the receiver has
// not reported as handled, and those that it has not reported as received.
//
//   if (window.has_room()) window.Charge(source, flow, cost);
//   window.OnWritten(source, number);
//   window.OnCredits(credits);   // -> source.Release()
//   window.End(why);             // -> source.Release(), source.Lose()
//
// No I/O. Used by one owner.

#ifndef QUERN_REMOTING_SRC_FLOW_SEND_WINDOW_H_
#define QUERN_REMOTING_SRC_FLOW_SEND_WINDOW_H_

#include <cstdint>
#include <string>

#include "base/fifo.h"
#include "flow/credits.h"
#include "flow/flow_table.h"

namespace quern::remoting {

// A queue whose messages a connection sends. It numbers them, and outlives the connection.
class MessageSource {
 public:
  // Ends messages, which makes room for others.
  virtual void Release(const FlowAmount& amount) = 0;
  // Records that the messages with these numbers may not have arrived.
  virtual void Lose(uint64_t first, uint64_t last, const std::string& why) = 0;

 protected:
  ~MessageSource() = default;
};

class SendWindow {
 public:
  // Stands for a peer that sends no Credits.
  static constexpr uint64_t kUnlimited = UINT64_MAX;

  explicit SendWindow(uint64_t bytes)
      : has_credits_(bytes != kUnlimited), window_(bytes), limit_(bytes) {}

  bool has_credits() const { return has_credits_; }
  uint64_t bytes() const { return window_; }
  bool has_room() const { return used_ < limit_; }
  bool all_received() const { return !has_credits_ || received_ == written_; }

  // Leaves no room from now on, whatever the peer reports.
  void Shut() {
    is_shut_ = true;
    limit_ = 0;
  }

  // Counts a message that the connection has taken over.
  void Charge(MessageSource& source, uint64_t flow, uint32_t cost);
  // Ends messages. An amount above what was charged is cut, because it may come from the peer.
  void Refund(FlowAmount amount);

  // Records that the message with this number of its source is the next one on the connection.
  void OnWritten(MessageSource& source, uint64_t number, bool is_tell = false);
  // Acts as the last call of OnWritten() with the next number. Only with credits, and before more have arrived.
  void OnRepeatWritten() {
    ++written_;
    ++unconfirmed_.back().count;
  }
  // Counts the unconfirmed messages with `is_tell`. Returns 0 for a peer that confirms nothing.
  uint64_t CountTells();

  // Returns false if the peer claims to have received what was not written.
  bool OnCredits(const Credits& credits);

  // Ends all messages, because the connection has ended.
  void End(const std::string& why);

 private:
  struct Flow : FlowUsage {
    void Add(const Flow& more) {
      FlowUsage::Add(more);
      source = more.source;
    }

    MessageSource* source = nullptr;
  };
  // Messages that follow each other both in their source and on the connection.
  struct Run {
    MessageSource* source;
    uint64_t first;
    uint64_t count;
    bool are_tells;
  };

  const bool has_credits_;
  bool is_shut_ = false;
  uint64_t window_;
  uint64_t limit_;  // `window_`, or 0 once it is shut
  uint64_t used_ = 0;
  FlowTable<Flow> flows_;
  uint64_t written_ = 0;
  uint64_t received_ = 0;
  Fifo<Run> unconfirmed_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FLOW_SEND_WINDOW_H_
