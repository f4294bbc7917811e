#include "coordination/lock_table.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/process_id.h"
#include "quern/cluster/protocol_message.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

constexpr int kTicksPerTurn = 10;
constexpr Duration kSpacingPerLock = std::chrono::milliseconds(1);

Dismissal NodeHasEnded() { return {absl::UnavailableError("its node has ended"), true}; }

// Takes a call to the executor, and dismisses it if the executor drops the closure.
template <typename Call>
class Handover {
 public:
  explicit Handover(std::shared_ptr<Call> call) : call_(std::move(call)) {}
  ~Handover() {
    if (call_ != nullptr) call_->Dismiss(NodeHasEnded());
  }
  Handover(const Handover&) = delete;
  Handover& operator=(const Handover&) = delete;

  std::shared_ptr<Call> Take() { return std::move(call_); }

 private:
  std::shared_ptr<Call> call_;
};

}  // namespace

class LockTable::Port final : public LockPort, public std::enable_shared_from_this<Port> {
 public:
  explicit Port(LockTable& table)
      : table_(&table), post_(table.context_.node.post), lease_(table.lease_) {}

  void Cut() { table_ = nullptr; }  // executor only

  std::shared_ptr<LockRequest> Submit(System& system, LockRequest::Terms terms) override {
    const auto withdraw = [self = shared_from_this()](const LockRequest& request) {
      self->Run([kept = request.shared_from_this()](LockTable& table) { table.Withdraw(*kept); });
    };
    auto request = std::make_shared<LockRequest>(system, std::move(terms), lease_, withdraw);
    HandOver(request->terms().name, request);
    return request;
  }

  void Submit(std::shared_ptr<LockReading> reading) override { HandOver(reading->name(), reading); }

  void Check(const LockName& name, const LockState& state, Duration timeout,
             std::function<void(const Status&)> done) override {
    Run([=](LockTable& table) { table.Check(name, state, timeout, done); });
  }

  const LeaseEnd& lease() const override { return *lease_; }

 private:
  void Run(std::function<void(LockTable&)> work) {
    post_([self = shared_from_this(), work = std::move(work)] {
      if (self->table_ != nullptr) work(*self->table_);
    });
  }

  template <typename Call>
  void HandOver(const LockName& name, const std::shared_ptr<Call>& call) {
    Run([name, handover = std::make_shared<Handover<Call>>(call)](LockTable& table) {
      table.Add(name, handover->Take());
    });
  }

  LockTable* table_;  // executor only
  const std::function<void(Executor::Closure)> post_;
  const std::shared_ptr<const LeaseEnd> lease_;
};

LockTable::LockTable(LockService& service, LockNode node, LockPeers& peers,
                     std::function<void()> on_call)
    : service_(service),
      on_call_(std::move(on_call)),
      context_{.node = node,
               .peers = peers,
               .process = ToBytes(node.process),
               .counts = service.counts()},
      keys_(node.cluster, node.store.id),
      lease_(std::make_shared<LeaseEnd>(node.clock)),
      port_(std::make_shared<Port>(*this)) {
  context_.impediment = [this] { return Impediment(); };
}

LockTable::~LockTable() {
  End(gave_up_at_ ? Dismissal{Leaving()} : NodeHasEnded());
  port_->Cut();
}

// ---- The node

Status LockTable::Impediment() const {
  if (frozen_ || (context_.node.plane.store_recreated() && !began_with_lost_writes_)) {
    return absl::UnavailableError(context_.plane_name() +
                                  " has lost writes, so nothing is granted");
  }
  if (!lease_->HasPassed()) return absl::OkStatus();
  return absl::UnavailableError(context_.node.name +
                                " has no lease: " + (context_.is_global() ? "its own or " : "") +
                                context_.plane_name() + " is unavailable or has no quorum");
}

Status LockTable::Leaving() const {
  return absl::UnavailableError(context_.node.name + " leaves its cluster");
}

void LockTable::Attach() {
  const Member* const self = view_ ? view_->Find(context_.node.process) : nullptr;
  if (self == nullptr || self->state == MemberState::kJoining || end_ || gave_up_at_) return;
  if (context_.is_global()) return service_.AttachGlobal(port_);
  context_.incarnation = self->incarnation;
  const auto counts = [](const Member& member) {
    return member.state != MemberState::kJoining && !member.departs();
  };
  service_.Attach(port_, static_cast<int>(std::ranges::count_if(view_->members, counts)));
}

void LockTable::OnView(const ViewPtr& view) {
  view_ = view;
  const Member* const self = view->Find(context_.node.process);
  if (self == nullptr || end_) return;  // the end of the lease follows
  Attach();
  if (self->departs() && !std::exchange(departs_, true)) Hurry(0);
  RefreshAll();
}

// A grain whose handler holds a lock or waits for one cannot move. So while the node leaves, a call for a
// lock gets one or two turns, and one for an election none.
void LockTable::Hurry(uint64_t through) {
  for (auto& [key, agent] : agents_)
    Evacuate(agent, agent.name().is_election ? UINT64_MAX : through);
  hurry_ = context_.node.executor.PostAfter(context_.turn(),
                                            [this, older = context_.last_number] { Hurry(older); });
}

void LockTable::Evacuate(LockAgent& agent, uint64_t through) const {
  agent.callers().Refuse({Leaving()}, through);
  agent.callers().Lose(absl::AbortedError(Leaving().message()), /*lapse=*/false, through);
}

void LockTable::OnServingUntil(Time until) {
  QUERN_DCHECK(context_.node.executor.IsCallerSerialized());
  if (end_) return;
  Executor& executor = context_.node.executor;
  if (lapse_ != 0) executor.Cancel(std::exchange(lapse_, 0));
  if (until == Time::min() && gave_up_at_) return End({Leaving()});
  // The timer may not have run yet if the process was paused. A later renewal revives no grant.
  const bool had_passed = lease_->HasPassed();
  if (had_passed) Lapse();
  lease_->Set(until);
  if (lease_->HasPassed()) return Lapse();
  if (until != kNever) {
    lapse_ = executor.PostAfter(until - context_.node.clock.Now(), [this] {
      lapse_ = 0;
      Lapse();
    });
  }
  if (!had_passed) return;
  Attach();
  RefreshAll();
}

void LockTable::Lapse() {
  const int64_t before = context_.counts->lost;
  const Status why =
      absl::AbortedError("the lease of " + context_.node.name +
                         (context_.is_global() ? " on global locks" : "") + " has ended");
  for (auto& [key, agent] : agents_) agent.callers().Lose(why, /*lapse=*/true);
  if (const int64_t lost = context_.counts->lost - before; lost > 0) {
    context_.node.logger.Log(LogLevel::kWarn, "locks are lost, because the lease has ended",
                             {{"locks", lost}});
  }
}

void LockTable::OnEvicted(const Status& why) {
  End({absl::UnavailableError(context_.node.name + " was evicted: " + std::string(why.message())),
       /*may_rejoin=*/!departs_});
}

void LockTable::OnSession(uint64_t number, bool opening) {
  const bool has_opened = std::exchange(context_.waits_for_session, opening) && !opening;
  if (std::exchange(context_.incarnation, number) != number) {
    const Status why = absl::UnavailableError("the session of " + context_.node.name +
                                              " in the global control plane has ended");
    for (auto& [key, agent] : agents_) {
      agent.callers().DismissAll({why, /*may_rejoin=*/true});
      KeepTicking(key);
    }
  }
  if (has_opened) Reconsider();
}

void LockTable::OnFrozen() { frozen_ = true; }

bool LockTable::GiveUp() {
  const Time now = context_.node.clock.Now();
  if (!gave_up_at_) {
    gave_up_at_ = now;
    service_.Detach(port_.get(), {Leaving()});
    for (auto& [key, agent] : agents_) Evacuate(agent, UINT64_MAX);
  }
  const auto held = std::ranges::find_if(
      agents_, [](auto& entry) { return entry.second.callers().has_holders(); });
  if (held == agents_.end()) return true;
  const LeaseTimes& lease = context_.node.lease;
  if (now - *gave_up_at_ < std::min(lease.length - lease.fence_at, kLockLeaveGraceMax))
    return false;
  context_.node.logger.Log(
      LogLevel::kWarn,
      "the node has waited in vain for a release, and leaves now; release guards "
      "before it stops, or when they report their loss",
      {{"of", held->second.name().ToString()}});
  return true;
}

void LockTable::End(const Dismissal& dismissal) {
  QUERN_DCHECK(context_.node.executor.IsCallerSerialized());
  if (end_) return;
  end_ = dismissal;
  lease_->Set(Time::min());
  service_.Detach(port_.get(), dismissal);
  for (auto& [key, agent] : agents_) agent.callers().DismissAll(dismissal);
  agents_.clear();
  eraser_.SetEnabled(false);
  ticking_.clear();
  for (const Executor::TimerId timer : {tick_, lapse_, hurry_}) {
    if (timer != 0) context_.node.executor.Cancel(timer);
  }
}

// ---- Calls

template <typename Call>
void LockTable::Add(const LockName& name, std::shared_ptr<Call> call) {
  if (end_) return call->Dismiss(*end_);
  if (gave_up_at_ || (departs_ && name.is_election)) return call->Dismiss({Leaving()});
  if (on_call_) on_call_();
  const std::string key = KeyOf(name);
  agents_.try_emplace(key, context_, keys_, name).first->second.Add(std::move(call));
  KeepTicking(key);
}

void LockTable::Withdraw(const LockRequest& request) {
  const auto agent = agents_.find(KeyOf(request.terms().name));
  if (agent == agents_.end()) return;
  agent->second.Withdraw(request);
  KeepTicking(agent->first);
}

void LockTable::RefreshAll() {
  for (const std::string& key : ticking_) agents_.at(key).Refresh();
}

void LockTable::Reconsider() {
  for (const std::string& key : ticking_) agents_.at(key).Step();
}

void LockTable::KeepTicking(const std::string& key) {
  ticking_.insert(key);
  if (tick_ != 0) return;
  tick_ = context_.node.executor.PostAfter(context_.turn() / kTicksPerTurn, [this] { Tick(); });
}

void LockTable::Tick() {
  tick_ = 0;
  context_.spacing = kSpacingPerLock * ticking_.size();
  const Duration poll_every = std::max(context_.turn() / 2, context_.spacing);
  for (const std::string& key : std::exchange(ticking_, {})) {
    LockAgent& agent = agents_.at(key);
    agent.Tick(poll_every);
    if (agent.idle() && !agent.lets_holders_stop()) {
      if (agent.has_records()) eraser_.Add(agent.name());
      agents_.erase(key);
    } else if (!agent.only_holds()) {
      KeepTicking(key);
    }
  }
}

// ---- Messages

void LockTable::OnOffer(const v1::LockOffer& offer) {
  const auto agent = agents_.find(offer.key());
  if (agent != agents_.end()) agent->second.Refresh();
}

std::optional<LockName> LockTable::NameOf(const std::string& key) const {
  for (const bool is_election : {false, true}) {
    LockName name{is_election, "",
                  context_.is_global() ? LockScope::kGlobal : LockScope::kDatacenter};
    if (!key.starts_with(keys_.Prefix(name.type()))) continue;
    const StatusOr<std::string> text = keys_.IdOf(name.type(), key);
    if (!text.ok()) continue;
    name.text = *text;
    if (KeyOf(name) == key) return name;
  }
  return std::nullopt;
}

Status LockTable::Confirm(const v1::GrantCheck& check) {
  const bool is_presumed =
      check.number() == kPresumedGrant && view_ != nullptr && !end_ && !gave_up_at_;
  if (const auto name = is_presumed ? NameOf(check.key()) : std::nullopt) {
    if (on_call_) on_call_();
    agents_.try_emplace(check.key(), context_, keys_, *name).first->second.Reread();
    KeepTicking(check.key());
  }
  const auto agent = agents_.find(check.key());
  if (agent != agents_.end()) {
    const LockCallers& callers = agent->second.callers();
    if (callers.Holds(check.number())) return absl::OkStatus();
    // The asker may have read the grant before this node got the answer to its write.
    if (callers.wishes().contains(check.number())) return Impediment();
  }
  return absl::UnavailableError("its term has ended");
}

void LockTable::Check(const LockName& name, const LockState& state, Duration timeout,
                      const std::function<void(const Status&)>& done) {
  v1::GrantCheck check;
  check.set_key(KeyOf(name));
  check.set_number(state.number);
  if (state.process == context_.process) return done(Confirm(check));
  context_.peers.Locate(state.process, [this, check, timeout, done](const auto& address) {
    if (end_ || !address) return done(absl::UnavailableError("it is not in this node's view"));
    context_.node.network.CallSystem(
        *address, Pack(check), timeout,
        [done](const StatusOr<remoting::SystemBody>& answer) { done(answer.status()); });
  });
}

}  // namespace quern::cluster
