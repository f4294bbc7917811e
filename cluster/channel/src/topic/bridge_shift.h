// A BridgeShift follows one member through a change of the bridge (docs/internals/wire.md):
//
//   the former   retires: exports ... sees the next one, and kNewsTime later completes its streams
//   the next     learns the foreign interests, announces them ... holds its streams until then
//
// Owner only. The time is an argument.

#ifndef QUERN_CHANNEL_SRC_TOPIC_BRIDGE_SHIFT_H_
#define QUERN_CHANNEL_SRC_TOPIC_BRIDGE_SHIFT_H_

#include <algorithm>
#include <chrono>

#include "quern/channel/topic_limits.h"
#include "quern/runtime/clock.h"
#include "topic/interests.h"
#include "topic/news_time.h"

namespace quern::topic {

// Returns the foreign interest by which a member announces that it retires. No message has its type.
inline Interest RetirementMark() { return {"quern.former-bridge", "quern.FormerBridge", 1}; }

// Says which other reachable members announce foreign interests.
struct OtherBridges {
  bool present = false;  // one without the mark
  bool former = false;   // one with it
};

class BridgeShift {
 public:
  static constexpr Duration kRetirementMax = std::chrono::seconds(5);

  // It does not announce its foreign interests yet, because some may be missing.
  bool learns() const { return learns_; }
  // It sends no messages, because they could overtake those of a former bridge.
  bool holds() const { return holds_; }
  // It is the bridge no longer, but still exports.
  bool retires() const { return retires_; }
  bool has_successor() const { return successor_at_ != kNever; }
  bool is_active() const { return holds_ || retires_; }

  void GainRole(Time now) {
    learns_ = !retires_;
    holds_ = true;
    retires_ = false;
    gained_at_ = now;
  }

  void LoseRole(bool has_foreign_interests, Time now) {
    retires_ = has_foreign_interests && !learns_;
    learns_ = false;
    lost_at_ = now;
    successor_at_ = kNever;
  }

  struct Facts {
    bool is_bridge = false;
    OtherBridges others;
    bool knows_all = false;  // each datacenter has sent its interests
    bool has_sent_all = false;
  };
  void Update(const Facts& facts, Time now) {
    const bool has_predecessor = facts.others.former || (facts.is_bridge && facts.others.present);
    holds_ = holds_ && has_predecessor && now - gained_at_ < kRetirementMax + kNewsTime;
    learns_ = learns_ && holds_ && !facts.knows_all && now - gained_at_ < topic_limits::kSilenceMax;
    if (!retires_) return;
    if (facts.others.present) successor_at_ = std::min(successor_at_, now);
    const bool is_done = has_successor() && now - successor_at_ >= kNewsTime && facts.has_sent_all;
    retires_ = !is_done && now - lost_at_ < kRetirementMax;
  }

 private:
  bool learns_ = false;
  bool holds_ = false;
  bool retires_ = false;
  Time gained_at_;
  Time lost_at_;
  Time successor_at_ = kNever;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_BRIDGE_SHIFT_H_
