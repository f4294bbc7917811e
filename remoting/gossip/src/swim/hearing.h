// Notices when this member's own network is at fault: it hears no peer at all, or its probes are
// answered only on connections. Suspicions cannot tell that soon, because a member that gets no
// confirmations is slow to blame others.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_HEARING_H_
#define QUERN_GOSSIP_SRC_SWIM_HEARING_H_

#include <utility>

#include "quern/support/alarm.h"
#include "swim/member_events.h"
#include "swim/swim_context.h"
#include "swim/view.h"

namespace quern::gossip {

class Hearing {
 public:
  Hearing(SwimContext& context, const View& view, MemberEvents& events)
      : context_(context), view_(view), events_(events) {
    Check();
  }

  // Notes any packet, call or reply of a peer.
  void OnHeard() {
    heard_ = context_.clock.Now();
    if (std::exchange(isolated_, false)) events_.SetIsolated(false);
  }

  // Notes the answer to a probe.
  void OnAck(const Peer& from, bool to_the_fallback) {
    fallbacks_ = to_the_fallback ? fallbacks_ + 1 : 0;
    if (fallbacks_ != kFallbacksMax) return;
    context_.Report("no_datagrams",
                    "probes are answered only on connections, so news spread slowly; unless an "
                    "earlier warning names the clocks or the key, open the UDP port in the "
                    "firewall, or set streams_only",
                    from.address);
  }

 private:
  static constexpr int kFallbacksMax = 10;  // in a row

  // The patience is the shortest suspicion, so this member usually knows before the others drop it.
  void Check() {
    const Time now = context_.clock.Now();
    const Timing& timing = context_.timing;
    const bool alone = view_.table().peers().empty();
    if (std::exchange(was_alone_, alone) || alone) heard_ = now;
    const Duration left =
        SaturatingMultiply(timing.probe_interval, timing.suspicion_factor) - (now - heard_);
    const bool isolated = left <= Duration::zero();
    if (std::exchange(isolated_, isolated) != isolated) events_.SetIsolated(isolated);
    alarm_.Set(isolated ? timing.probe_interval : left);
  }

  SwimContext& context_;
  const View& view_;
  MemberEvents& events_;
  Time heard_{};
  bool was_alone_ = true;  // at the last check
  bool isolated_ = false;
  int64_t fallbacks_ = 0;
  support::Alarm alarm_{context_.executor, [this] { Check(); }};
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_HEARING_H_
