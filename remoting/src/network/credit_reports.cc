#include "network/credit_reports.h"

#include <utility>

#include "network/channel.h"
#include "network/lane_set.h"

namespace quern::remoting {

CreditReports::~CreditReports() {
  if (timer_ != 0) env_.executor.Cancel(timer_);
}

void CreditReports::Schedule(Channel& channel) {
  if (std::exchange(channel.report_queued, true)) return;
  due_.push_back(channel.id);
  if (timer_ == 0) timer_ = env_.executor.PostAfter(limits::kReportPeriod, [this] { OnTimer(); });
}

void CreditReports::SendNow(uint64_t id) {
  Channel* const channel = channels_.Find(id);
  if (channel != nullptr && channel->receiver()->Report(&credits_)) Schedule(*channel);
}

void CreditReports::OnTimer() {
  const HolderIfAny lock(env_.lock);
  timer_ = 0;
  reporting_.swap(due_);
  for (const uint64_t id : reporting_) {
    if (Channel* const channel = channels_.Find(id)) channel->report_queued = false;
    SendNow(id);
  }
  reporting_.clear();
}

}  // namespace quern::remoting
