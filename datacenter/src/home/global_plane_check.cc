#include "home/global_plane_check.h"

#include <algorithm>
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

GlobalPlaneCheck::GlobalPlaneCheck(HomeContext& context, const HomeMember& member,
                                   std::shared_ptr<GlobalPlaneHealth> health,
                                   std::function<void(bool)> set_unfit)
    : context_(context),
      member_(member),
      health_(std::move(health)),
      drain_(context, std::move(set_unfit)) {
  context_.era.Observe([this](const Era&) { Publish(); });
  Tick();  // replaces the result from before an eviction
}

void GlobalPlaneCheck::Tick() {
  const bool hurries = read_at_ != kNever && member_.lease_ended();
  if (hurries || context_.clock.Now() >= read_at_) Read();
  Publish();
  drain_.Update(health_->state());
  context_.executor->PostAfter(context_.lease.renew_every / 2, [this] { Tick(); });
}

void GlobalPlaneCheck::Read() {
  read_at_ = kNever;
  context_.global.Get(cluster::Table::kControl, LeaseKey(context_.cluster, context_.datacenter),
                      PatienceOf(context_.lease),
                      context_.executor->Wrap<StatusOr<cluster::Record>>(
                          [this](const auto& read) { OnRead(read.status()); }));
}

void GlobalPlaneCheck::OnRead(const Status& read) {
  const Time now = context_.clock.Now();
  const bool answered = read.ok() || absl::IsNotFound(read);
  failing_since_ = answered ? std::nullopt : std::optional(failing_since_.value_or(now));
  unleased_since_ = answered && member_.lease_ended() ? std::optional(unleased_since_.value_or(now))
                                                      : std::nullopt;
  read_at_ = answered ? TimeAfter(now, context_.lease.length / 2) : now;
  const State before = std::exchange(reach_, Judge());
  if (reach_ == State::kCutOff && before != reach_) {
    context_.logger.Log(LogLevel::kWarn,
                        "this node cannot reach the global control plane, but its datacenter can",
                        {{"why", read.ToString()}});
  }
  Publish();
}

void GlobalPlaneCheck::Publish() {
  const bool has_lost_writes = context_.global.store_recreated() || !context_.era.get().open;
  const State state = has_lost_writes ? State::kLostWrites : reach_;
  health_->Set(state);
  health_->Set(JudgeHomes(state));
}

// After an outage or a recovery the keepers need a moment to renew, which must not make all nodes unready.
GlobalPlaneCheck::Homes GlobalPlaneCheck::JudgeHomes(State state) {
  has_learnt_ = has_learnt_ || (member_.knows_all_homes() &&
                                std::ranges::count(context_.port.Datacenters(), context_.datacenter,
                                                   &DatacenterInfo::id) > 0);
  if (!has_learnt_) return Homes::kUnknown;
  if (state != State::kUsable || !member_.lease_ended()) unleased_since_.reset();
  const bool lasts = unleased_since_.has_value() &&
                     context_.clock.Now() - *unleased_since_ >= PatienceOf(context_.lease);
  return lasts ? Homes::kUnleased : Homes::kLeased;
}

// A lease ends `fence_at` after the renewal behind it began. So its end shows whether a keeper has
// reached the global control plane while this node could not.
GlobalPlaneCheck::State GlobalPlaneCheck::Judge() const {
  const Time now = context_.clock.Now();
  if (!failing_since_.has_value() || now - *failing_since_ < PatienceOf(context_.lease)) {
    return State::kUsable;
  }
  const bool renewed = context_.leased_until > TimeAfter(*failing_since_, context_.lease.fence_at);
  return renewed && now < context_.leased_until ? State::kCutOff : State::kAway;
}

}  // namespace quern::datacenter
