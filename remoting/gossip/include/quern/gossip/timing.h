// The intervals and factors of failure detection and gossip. A profile sets all of them, and each
// can be changed while a member runs. Members of one cluster should use the same values.
//
//   quern::gossip::Timing timing = quern::gossip::Timing::Wan();
//   timing.indirect_probes = 5;
//   quern::Status valid = timing.Validate();
//
// Plain values.

#ifndef QUERN_GOSSIP_TIMING_H_
#define QUERN_GOSSIP_TIMING_H_

#include <chrono>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

struct Timing {
  static Timing Local();  // one machine: probes every 200 ms
  static Timing Lan();    // one datacenter: every 500 ms. These are the defaults below.
  static Timing Wan();    // across regions: every 5 s

  // Returns the profile "local", "lan" or "wan", in any letter case.
  //   INVALID_ARGUMENT  There is no such profile.
  static StatusOr<Timing> Profile(std::string_view name);

  // One member is probed per interval. If it does not answer within the timeout, other members are
  // asked to probe it, and with `reliable_probes` it is also probed on a connection.
  Duration probe_interval = std::chrono::milliseconds(500);
  Duration probe_timeout = std::chrono::milliseconds(250);
  int indirect_probes = 3;
  bool reliable_probes = true;

  // A suspect has at least suspicion_factor * max(1, log10(members)) probe intervals to refute. It
  // has `suspicion_max_factor` times as long until other members confirm the suspicion.
  int suspicion_factor = 4;
  int suspicion_max_factor = 6;
  int suspicion_confirmations = 2;  // that bring the time down to its minimum
  // False leaves plain SWIM, for comparisons: no local health, no confirmations, no buddy notice.
  bool lifeguard = true;
  // Declares a member failed without suspicion if its host says that the process has ended.
  bool crash_detection = true;

  // News goes to `gossip_fanout` members per interval, and each member sends each piece of it
  // about retransmit_factor * log2(members) times. In a cluster of up to 16, it goes to all members.
  Duration gossip_interval = std::chrono::milliseconds(100);
  int gossip_fanout = 3;
  int retransmit_factor = 2;
  Duration metadata_delay = std::chrono::milliseconds(50);  // changes within it travel together

  // The longest pause between two exchanges of state while views differ. Equal views need none.
  Duration sync_interval = std::chrono::seconds(15);
  Duration call_timeout = std::chrono::seconds(4);   // of each step of a join or an exchange
  Duration leave_timeout = std::chrono::seconds(1);  // the wait for acknowledgements

  // A failed member is contacted again, with a pause that doubles between these two.
  Duration reconnect_min = std::chrono::seconds(1);
  Duration reconnect_max = std::chrono::minutes(5);
  Duration failed_retention = std::chrono::hours(24);  // then it is removed
  Duration left_retention = std::chrono::hours(1);

  Duration broadcast_retention = std::chrono::seconds(30);  // how long a loss can be repaired

  // INVALID_ARGUMENT names a value and what it may be.
  Status Validate() const;

  friend bool operator==(const Timing&, const Timing&) = default;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_TIMING_H_
