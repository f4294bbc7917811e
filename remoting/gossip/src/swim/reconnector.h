// Looks after tombstones. It joins the addresses of failed members again, with backoff, which heals
// partitions and finds restarted processes. It removes tombstones when their time is over.
//
// The record of a tombstone carries its age, so it expires everywhere at about the same time and is
// not learned again. A member that has left is never dialled.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_RECONNECTOR_H_
#define QUERN_GOSSIP_SRC_SWIM_RECONNECTOR_H_

#include "quern/support/alarm.h"
#include "swim/admission.h"
#include "swim/view.h"

namespace quern::gossip {

class Reconnector {
 public:
  Reconnector(SwimContext& context, View& view, Admission& admission)
      : context_(context),
        view_(view),
        admission_(admission),
        alarm_(context.executor, [this] { Sweep(); }) {}

  void OnTombstone(MemberEntry& entry);
  void Retime();

 private:
  void Sweep();
  bool Chase(MemberEntry& entry);  // returns true if it has dialled
  void WakeAt(Time due);

  SwimContext& context_;
  View& view_;
  Admission& admission_;
  Time due_ = kNever;
  support::Alarm alarm_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_RECONNECTOR_H_
