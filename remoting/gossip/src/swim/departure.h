// A graceful leave. The notice goes to every live member directly, and is repeated until each has
// acknowledged it. Gossip alone would race with the closing sockets, which look like a crash.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_DEPARTURE_H_
#define QUERN_GOSSIP_SRC_SWIM_DEPARTURE_H_

#include <set>
#include <vector>

#include "quern/support/alarm.h"
#include "swim/view.h"

namespace quern::gossip {

class Departure {
 public:
  Departure(SwimContext& context, View& view)
      : context_(context), view_(view), alarm_(context.executor, [this] { Notify(); }) {}

  // Works as Membership::Leave(). Further calls get the result of the first.
  void Leave(Membership::Done done);

  void OnAck(const MemberId& from);

 private:
  void Notify();

  SwimContext& context_;
  View& view_;
  std::set<MemberId> pending_;
  MemberId cursor_;  // the last member that was notified
  bool acknowledged_ = false;
  Time deadline_{};
  std::vector<Membership::Done> callers_;
  support::Alarm alarm_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_DEPARTURE_H_
