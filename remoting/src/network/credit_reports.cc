#include "network/credit_reports.h"

#include <utility>

#include "network/channels.h"

namespace quern::remoting {

void CreditReports::Schedule(Channel& channel) {
  if (std::exchange(channel.report_queued, true)) return;
  due_.push_back(channel.id);
  alarm_.SetIfIdle(limits::kReportPeriod);
}

void CreditReports::SendNow(uint64_t id) {
  Channel* const channel = channels_.Find(id);
  if (channel != nullptr && channel->receiver()->Report(&credits_)) Schedule(*channel);
}

void CreditReports::OnTimer() {
  reporting_.swap(due_);
  for (const uint64_t id : reporting_) {
    if (Channel* const channel = channels_.Find(id)) channel->report_queued = false;
    SendNow(id);
  }
  reporting_.clear();
}

}  // namespace quern::remoting
