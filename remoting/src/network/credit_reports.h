// Decides when the channels of a LaneSet report their credits. One timer of the executor serves all of
// them, and runs only while a channel has unreported or unhandled messages. Hold the lock of the set.

#ifndef QUERN_REMOTING_SRC_NETWORK_CREDIT_REPORTS_H_
#define QUERN_REMOTING_SRC_NETWORK_CREDIT_REPORTS_H_

#include <cstdint>
#include <vector>

#include "network/network_context.h"

namespace quern::remoting {

class Channel;
class LaneSet;

class CreditReports {
 public:
  CreditReports(NetworkContext& env, LaneSet& channels) : env_(env), channels_(channels) {}
  ~CreditReports();
  CreditReports(const CreditReports&) = delete;
  CreditReports& operator=(const CreditReports&) = delete;

  // Has a channel of a user lane report within limits::kReportPeriod.
  void Schedule(Channel& channel);

  // Has a channel report at once. No effect if it has ended.
  void SendNow(uint64_t id);

 private:
  void OnTimer();

  NetworkContext& env_;
  LaneSet& channels_;
  std::vector<uint64_t> due_;
  std::vector<uint64_t> reporting_;  // this and credits_ are kept for their memory
  Credits credits_;
  Executor::TimerId timer_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_CREDIT_REPORTS_H_
