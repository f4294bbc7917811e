// Decides when the channels of a node report their credits. One timer serves all of them, and runs
// only while a channel has unreported or unhandled messages. Executor only.

#ifndef QUERN_REMOTING_SRC_NETWORK_CREDIT_REPORTS_H_
#define QUERN_REMOTING_SRC_NETWORK_CREDIT_REPORTS_H_

#include <cstdint>
#include <vector>

#include "network/network_context.h"
#include "quern/support/alarm.h"

namespace quern::remoting {

class Channel;
class Channels;

class CreditReports {
 public:
  CreditReports(NetworkContext& env, Channels& channels) : env_(env), channels_(channels) {}

  // Has a channel of a user lane report within limits::kReportPeriod.
  void Schedule(Channel& channel);

  // Has a channel report at once. No effect if it has ended.
  void SendNow(uint64_t id);

 private:
  void OnTimer();

  NetworkContext& env_;
  Channels& channels_;
  std::vector<uint64_t> due_;
  std::vector<uint64_t> reporting_;  // this and credits_ are kept for their memory
  Credits credits_;
  support::Alarm alarm_{env_.executor, [this] { OnTimer(); }};
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_CREDIT_REPORTS_H_
