#include "home/global_plane_check.h"

#include <utility>

#include "home/lease_records.h"

namespace quern::datacenter {
namespace {

// A read gets the time of so many renewals. Reads must then keep failing for as long again, so that a
// reconnect or a pause of the process raises no alarm.
constexpr int kRenewalsPerRead = 2;

Duration PatienceOf(const cluster::LeaseTimes& lease) {
  return SaturatingMultiply(lease.renew_every, kRenewalsPerRead);
}

}  // namespace

GlobalPlaneCheck::GlobalPlaneCheck(HomeContext& context, std::shared_ptr<GlobalPlaneHealth> health)
    : context_(context), health_(std::move(health)) {
  health_->Set(Judge());  // replaces the result from before an eviction
  ReadAfter(context_.lease.length / 2);
}

void GlobalPlaneCheck::ReadAfter(Duration pause) {
  context_.executor->PostAfter(pause, [this] {
    context_.global.Get(cluster::Table::kControl, LeaseKey(context_.cluster, context_.datacenter),
                        PatienceOf(context_.lease),
                        context_.executor->Wrap<StatusOr<cluster::Record>>(
                            [this](const auto& read) { OnRead(read.status()); }));
  });
}

void GlobalPlaneCheck::OnRead(const Status& read) {
  const bool answered = read.ok() || absl::IsNotFound(read);
  if (answered) {
    failing_since_.reset();
  } else if (!failing_since_.has_value()) {
    failing_since_ = context_.clock.Now();
  }
  const State state = Judge();
  if (state == State::kCutOff && health_->state() != state) {
    context_.logger.Log(LogLevel::kWarn,
                        "this node cannot reach the global control plane, but its datacenter can",
                        {{"why", read.ToString()}});
  }
  health_->Set(state);
  ReadAfter(answered ? context_.lease.length / 2 : context_.lease.renew_every / 2);
}

// A lease ends `fence_at` after the renewal behind it began. So its end shows whether a keeper has
// reached the global control plane while this node could not.
GlobalPlaneCheck::State GlobalPlaneCheck::Judge() const {
  if (context_.global.store_recreated()) return State::kLostWrites;
  const Time now = context_.clock.Now();
  if (!failing_since_.has_value() || now - *failing_since_ < PatienceOf(context_.lease)) {
    return State::kUsable;
  }
  const bool renewed = context_.leased_until > TimeAfter(*failing_since_, context_.lease.fence_at);
  return renewed && now < context_.leased_until ? State::kCutOff : State::kAway;
}

}  // namespace quern::datacenter
