#include "membership/joiner.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "fault_injection.h"
#include "quern/remoting/internal/address.h"
#include "quern/runtime/internal/cause.h"
#include "view/view_record.h"
#include "view/voters.h"

namespace quern::cluster::internal {
namespace {

// A lease is renewed ten times per length, so a live member is seen to renew within a fifth of it.
constexpr int kLifeSigns = 5;

// The first probe is short, so that dead members delay a join only briefly. A member that lives gets a
// second one, which leaves a busy machine the time for a TLS handshake.
constexpr Duration kSecondProbeTimeout = std::chrono::seconds(10);

// From where an address can be dialled.
enum class Scope : uint8_t {
  kEverywhere,
  kNetwork,  // a loopback address: from the same network namespace
  kFiles,    // a Unix socket: from where its file can be seen
};

Scope ScopeOf(const Member& member) {
  const StatusOr<remoting::Address> address = remoting::Address::Parse(member.address);
  if (!address.ok()) return Scope::kEverywhere;  // of a transport of its own
  if (address->kind == remoting::Address::Kind::kUnix) return Scope::kFiles;
  return address->IsLoopback() ? Scope::kNetwork : Scope::kEverywhere;
}

bool HasUrl(const Member& member) {
  return remoting::Address::SchemeOf(member.address) != remoting::Address::Scheme::kNone;
}

bool Differ(const std::string& a, const std::string& b) {
  return !a.empty() && !b.empty() && a != b;
}

// Returns true if `to` listens where `from` may be unable to dial it. Members of older versions
// have no network id. Then the boot id is a hint: containers may share a network.
bool MayMiss(const Member& from, const Member& to) {
  const Scope scope = ScopeOf(to);
  if (scope == Scope::kEverywhere) return false;
  const bool has_ids = !from.network_id.empty() && !to.network_id.empty();
  if (scope == Scope::kNetwork && has_ids) return Differ(from.network_id, to.network_id);
  return Differ(from.boot_id, to.boot_id);
}

bool ShareALevel(const Member& a, const Member& b) {
  return a.protocol_min <= b.protocol_max && b.protocol_min <= a.protocol_max;
}

std::string LevelsOf(const Member& member) {
  return std::to_string(member.protocol_min) + " to " + std::to_string(member.protocol_max);
}

// Returns why the two cannot work together, and the way out, as the end of a sentence.
std::string Obstacle(const Member& self, const Member& member) {
  const std::string advice =
      " listen on 0.0.0.0:PORT ([::]:PORT for IPv6), or on an address of the machine";
  if (!MayMiss(member, self)) return "listens only there: let it" + advice;
  if (MayMiss(self, member)) return "neither can reach the other: let both" + advice;
  return "cannot reach this node at " + self.address + ": let this node" + advice;
}

Status WhyUnreachable(const Member& self, const Member& member, remoting::ProbeResult result,
                      bool timed_out) {
  using quern::internal::ErrorCause;
  const auto refusal = [&](const std::string& why) {
    return absl::FailedPreconditionError("join as " + self.node_id + ": member " + member.node_id +
                                         " at " + member.address + " " + why);
  };
  if (!ShareALevel(self, member)) {
    return refusal("speaks the protocol levels " + LevelsOf(member) + ", and this node " +
                   LevelsOf(self) +
                   ": upgrade by way of a version that speaks both, or stop all nodes first");
  }
  if (member.secured && !self.secured) {
    return WithCause(
        refusal("accepts only nodes with the cluster's key: set key_file (or certificate_file, "
                "private_key_file and ca_file) as it does"),
        ErrorCause::kOption, "key_file");
  }
  if (self.secured && !member.secured) {
    return refusal("uses neither key nor certificate, as this node does: configure both alike");
  }
  if (MayMiss(self, member) || MayMiss(member, self)) {
    return WithCause(
        refusal("is on another machine or in another container, and " + Obstacle(self, member)),
        ErrorCause::kOption, "listen");
  }
  if (member.address == self.address) {
    return refusal(
        "advertises the same address as this node: give each one of its own (advertise)");
  }
  if (member.address.starts_with("[fe80:")) {
    return WithCause(
        refusal(
            "cannot be reached at this link-local address, whose interface may have another name "
            "here: let it listen on a routable address"),
        ErrorCause::kOption, "listen");
  }
  if (result == remoting::ProbeResult::kOtherProcess) {
    return refusal(
        "lives, but another node answers at this address: correct its advertised address "
        "(advertise)");
  }
  if (result == remoting::ProbeResult::kRefused) {
    return refusal(
        "lives, but nothing listens at this address: correct its advertised address (advertise)");
  }
  if (timed_out) {
    return refusal(
        "lives, but does not answer at this address: check the firewall, and its advertised "
        "address (advertise)");
  }
  if (HasUrl(member)) {
    return refusal(
        "does not accept this node's WebSocket: check that the URL leads there, that a proxy "
        "passes the upgrade on, and compare "
        "wire.websocket (token_file, ca_file) and the keys of both");
  }
  if (self.secured) {
    return refusal(
        "refuses this node's key or certificate, or this node that of the member. With "
        "wrong_identity in the log, one of them is a client's, or for another name. If the log "
        "has no reason, there is no route to the address, or it leads to this node or to "
        "another program: correct the member's advertised address (advertise), or restart the "
        "member if its Unix socket was deleted");
  }
  return WithCause(refusal("can be reached only with the cluster's key"), ErrorCause::kNeedsKey);
}

}  // namespace

void Joiner::Start(Duration timeout, Done done) {
  joins_drained_ = std::exchange(context_.options.self.drained, false);
  done_ = std::move(done);
  dial_back_.SetPatience(timeout / 5 * 3);
  extension_ = JoinExtension(timeout, context_.options.lease.length);
  EndAt(TimeAfter(context_.clock.Now(), timeout));
}

void Joiner::EndAt(Time deadline) {
  deadline_ = deadline;
  context_.executor.Cancel(timer_);
  timer_ = context_.After(TimeLeft(), [this] {
    const std::string what = "join as " + context_.options.self.node_id + ": ";
    const bool checks_reach = context_.phase == Phase::kEntering && context_.view && !blocker_;
    const auto obstacle = checks_reach ? dial_back_.Obstacle(*context_.view) : std::nullopt;
    if (!obstacle) return End(absl::DeadlineExceededError(what + WhyLate()));
    End(WithCause(absl::FailedPreconditionError(what + *obstacle),
                  quern::internal::ErrorCause::kOption, "advertise"));
  });
}

std::string Joiner::WhyLate() const {
  if (!blocker_) return "the control plane did not answer in time";
  const std::string blocked = "a member of that name is still in the view, at " + blocker_->address;
  if (!evictor_.leases().HasEnded(*blocker_)) {
    return blocked +
           "; if it has crashed, its lease must end first: start again, or raise "
           "QUERN_JOIN_TIMEOUT above the lease";
  }
  if (!blocker_->has_peer_lease) return blocked;
  return blocked + ", and may serve on the word of other silent members; " +
         evictor_.AdviceOnWaiting();
}

void Joiner::End(const Status& status) {
  if (!in_progress()) return;
  context_.executor.Cancel(timer_);
  std::exchange(done_, nullptr)(status);
}

void Joiner::OnRenewed(uint64_t incarnation) {
  if (context_.phase == Phase::kLeasing) return Enter();
  if (context_.phase == Phase::kEntering) return EvictSilentMembers();
  const bool in_view = context_.phase == Phase::kEntered;
  if (!in_view || incarnation != context_.options.self.incarnation) return;
  if (!std::exchange(activating_, true)) BecomeActive();
}

// ---- Entering the view

void Joiner::Enter() {
  context_.phase = Phase::kEntering;
  views_.Change(
      TimeLeft(),
      [this](v1::View* record, bool written_before) { return AddSelf(record, written_before); },
      [this](const Status& status) { OnEntered(status); });
}

void Joiner::EnterLater() {
  enter_timer_ = context_.After(context_.options.lease.renew_every / 4, [this] { EnterNow(); });
}

// Has no effect while an attempt is under way.
void Joiner::EnterNow() {
  if (enter_timer_ == 0) return;
  context_.executor.Cancel(std::exchange(enter_timer_, 0));
  if (context_.phase == Phase::kEntering) Enter();
}

StatusOr<bool> Joiner::AddSelf(v1::View* record, bool written_before) {
  Member& self = context_.options.self;
  const std::string what = "join as " + self.node_id + ": ";
  if (record->control_plane_incarnation() != context_.options.store.number) {
    return absl::FailedPreconditionError(what + "the view is of control plane incarnation " +
                                         std::to_string(record->control_plane_incarnation()) +
                                         ", the store of " +
                                         std::to_string(context_.options.store.number));
  }
  const bool trusting = Injected(ProtocolFault::kJoinTrustsLastWrite);
  if (const v1::Member* here = FindMember(record, self.process_id);
      here != nullptr && (!trusting || written_before)) {
    self.incarnation = here->incarnation();
    return false;
  }
  if (written_before || (!trusting && WasAdmitted(*record))) {
    // An unanswered write of ours had admitted us, and other members have evicted us since.
    return absl::AbortedError(what + "admitted, and evicted before we heard of it");
  }
  const View view = ToView(*record);
  if (const Member* namesake = view.FindNode(self.node_id); namesake != nullptr && !trusting) {
    blocker_ = *namesake;
    return absl::UnavailableError(what + "the view has a member of that name");
  }
  blocker_.reset();
  doubtful_ = Doubtful(view);
  unconfirmed_ = dial_back_.Missing(view);
  if (!doubtful_.empty() || !unconfirmed_.empty()) {
    return absl::UnavailableError(what + "it is not known yet whether all members can be reached");
  }
  if (view.members.size() >= kMembersMax) {
    return absl::ResourceExhaustedError(what + "the view has " + std::to_string(kMembersMax) +
                                        " members");
  }
  self.incarnation = record->version() + 1;
  attempted_.insert(self.incarnation);
  self.state = MemberState::kJoining;
  self.lease_length = context_.options.lease.length;
  self.has_peer_lease = self.outage_max > Duration::zero();
  FillMember(self, record->add_members());
  return true;
}

// An outage may outlast a change of the view, and the next change does not know its writes.
bool Joiner::WasAdmitted(const v1::View& record) const {
  const std::string self = ToHex(context_.self());
  return std::ranges::any_of(record.recent_writes(), [&](const v1::WriteMark& mark) {
    return attempted_.contains(mark.version()) && mark.writer() == self;
  });
}

void Joiner::OnEntered(const Status& status) {
  if (context_.phase != Phase::kEntering) return;
  if (status.ok()) {
    context_.phase = Phase::kEntered;
    return entered_();
  }
  if (!absl::IsUnavailable(status)) return End(status);
  if (blocker_) return OnBlocked();
  for (const Member& member : doubtful_) {
    if (Status reached = CheckReach(member); !reached.ok()) return End(reached);
  }
  for (const Member& member : unconfirmed_) {
    const auto doubt = reached_.find(member.process_id);
    dial_back_.Pursue(member, doubt == reached_.end() || doubt->second.cleared);
  }
  EnterLater();
}

void Joiner::OnBlocked() {
  LeaseObserver& leases = evictor_.leases();
  leases.Read(blocker_->process_id, [](const Status&) {});
  const SeenLease* seen = leases.Find(blocker_->process_id);
  const int moves = seen == nullptr ? 0 : seen->moves;
  if (blocker_moves_ == 0) blocker_moves_ = moves + 1;
  if (moves > blocker_moves_ + 1) {
    return End(absl::AlreadyExistsError("join as " + context_.options.self.node_id +
                                        ": a live member at " + blocker_->address +
                                        " has that name"));
  }
  evictor_.EvictIfGone(*blocker_);
  if (leases.HasEnded(*blocker_) && blocker_->outage_max <= kOutageMaxDefault &&
      extension_ > Duration::zero()) {
    EndAt(TimeAfter(deadline_, std::exchange(extension_, {})));
  }
  EnterLater();
}

// After a restart of the whole cluster no member may be left to evict the blocker. The others are
// observed from now on as well, so that their waits run at the same time.
void Joiner::EvictSilentMembers() {
  if (!blocker_ || context_.view == nullptr) return;
  const ViewPtr view = context_.view;
  for (const Member& member : view->members) evictor_.EvictIfSilent(member);
  evictor_.leases().ReadDue();
}

// ---- Members that cannot be reached

bool Joiner::NeedsKey(const Member& member) const {
  return !context_.options.beyond_loopback && ScopeOf(member) == Scope::kEverywhere;
}

bool Joiner::IsDoubtful(const Member& member) const {
  const Member& self = context_.options.self;
  return NeedsKey(member) || self.secured != member.secured || MayMiss(self, member) ||
         MayMiss(member, self) || !ShareALevel(self, member);
}

std::vector<Member> Joiner::Doubtful(const View& view) const {
  std::vector<Member> doubtful;
  // The key and the token of WebSockets are tried with one member, because all have the same.
  bool tries_key = context_.options.self.secured;
  bool tries_token = true;
  for (const Member& member : view.members) {
    if (evictor_.IsGone(member)) continue;
    const auto found = reached_.find(member.process_id);
    const bool cleared = found != reached_.end() && found->second.cleared;
    const bool tries_it =
        (tries_key || (tries_token && HasUrl(member))) && member.state == MemberState::kActive;
    if (tries_it) tries_key = false;
    if (tries_it && HasUrl(member)) tries_token = false;
    if (!cleared && (tries_it || IsDoubtful(member))) doubtful.push_back(member);
  }
  return doubtful;
}

// If both addresses have the same scope, a process that can dial one of them can dial the other.
bool Joiner::ProbeSettles(const Member& member) const {
  const Member& self = context_.options.self;
  return ShareALevel(self, member) && (ScopeOf(self) == ScopeOf(member) || !MayMiss(member, self));
}

void Joiner::Probe(const Member& member, Duration timeout) {
  Reach& look = reached_[member.process_id];
  look.result.reset();
  ++look.probes;
  const Time deadline = TimeAfter(context_.clock.Now(), timeout);
  context_.port->ProbeMember(
      member.peer(), timeout,
      context_.Posted([this, member, deadline](remoting::ProbeResult result) {
        Reach& probed = reached_[member.process_id];
        probed.result = result;
        probed.timed_out =
            result == remoting::ProbeResult::kInconclusive && context_.clock.Now() >= deadline;
        probed.cleared = result == remoting::ProbeResult::kSameProcess && ProbeSettles(member);
        if (probed.cleared) EnterNow();
      }));
}

Status Joiner::CheckReach(const Member& member) {
  const remoting::ProcessId process = member.process_id;
  evictor_.leases().Read(process, [](const Status&) {});
  const SeenLease* const seen = evictor_.leases().Find(process);
  const int moves = seen == nullptr ? 0 : seen->moves;
  const auto [found, is_new] = reached_.try_emplace(process);
  Reach& look = found->second;
  if (is_new) {
    look.since = context_.clock.Now();
    look.moves = moves;
    Probe(member, context_.options.lease.renew_timeout);
    return absl::OkStatus();
  }
  if (!look.result || look.cleared) return absl::OkStatus();
  // An evictor that takes a dead member's lease moves it, too.
  if (moves > look.moves && !evictor_.leases().HasEnded(member)) {
    if (look.result == remoting::ProbeResult::kInconclusive && look.probes == 1 &&
        ProbeSettles(member)) {
      Probe(member, std::min(kSecondProbeTimeout, TimeLeft() / 2));
      return absl::OkStatus();
    }
    return WhyUnreachable(context_.options.self, member, *look.result, look.timed_out);
  }
  const Duration watched = context_.clock.Now() - look.since;
  look.cleared = watched >= context_.LeaseLengthOf(member) / kLifeSigns;
  return absl::OkStatus();
}

// ---- Becoming active

void Joiner::BecomeActive() {
  const auto written = [this](const Status& status) {
    if (context_.phase != Phase::kEntered) return;
    if (absl::IsUnavailable(status) && TimeLeft() > Duration::zero()) return BecomeActive();
    End(status);
  };
  views_.SetOwnState(joins_drained_ ? v1::MEMBER_STATE_LEAVING : v1::MEMBER_STATE_ACTIVE,
                     TimeLeft(), written, joins_drained_);
}

}  // namespace quern::cluster::internal
