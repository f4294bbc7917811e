#include "inbound/home_fence.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <ranges>
#include <utility>

#include "calls/route_flush.h"
#include "directory/located.h"
#include "member/member_list.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {
namespace {

// All grains of a home that has moved wait for the answers of its former holders, but only for this time.
constexpr Duration kFormerHolderTimeout = std::chrono::seconds(3);
// A member that has crashed is asked until its eviction, so no single question may take long.
constexpr Duration kOwnMemberTimeout = std::chrono::seconds(1);
// The last member of an inactive datacenter has mostly ended, so it is asked once and briefly.
constexpr Duration kLastMemberTimeout = std::chrono::seconds(2);
constexpr Duration kAskAgainAfter = std::chrono::milliseconds(100);

uint64_t ValueAt(const std::map<uint64_t, uint64_t>& terms, uint64_t base) {
  const auto found = terms.find(base);
  return found == terms.end() ? 0 : found->second;
}

bool IsFromOlderVersion(const Status& status) {
  return absl::IsUnimplemented(status) || absl::IsPermissionDenied(status);
}

}  // namespace

HomeFence::Located HomeFence::WithFormerHolders(const GrainId& id, Located done) {
  if (context_.options.extension == nullptr) return done;
  return [this, id, done = std::move(done)](StatusOr<Location> found) {
    if (!found.ok() || !extension().HasMoved(found->epoch.home_term)) return done(std::move(found));
    const uint64_t term = found->epoch.home_term;
    bool is_settled = false;
    {
      const absl::MutexLock lock(&mutex_);
      is_settled = ValueAt(settled_, extension().BaseTermOf(term)) >= term;
    }
    if (is_settled) return done(std::move(found));
    const auto [roll, is_new] = rolls_.try_emplace(term);
    if (roll->second.is_complete) return done(WithNamed(id, *std::move(found)));
    roll->second.waiting.emplace_back([this, id, done, found] { done(WithNamed(id, *found)); });
    if (is_new) CallTheRoll(term);
  };
}

Location HomeFence::WithNamed(const GrainId& id, Location location) {
  const auto roll = rolls_.find(location.epoch.home_term);
  if (roll == rolls_.end()) return location;
  std::vector<Location> hosts = internal::ForwardersOf(location);
  const auto [first, last] = roll->second.named.equal_range(StableHash(id, 0));
  for (auto host = first; host != last; ++host) hosts.push_back(host->second);
  internal::SetForwarders(hosts, &location);
  return location;
}

bool HomeFence::IsSettled(const GrainId& id) const {
  if (context_.options.extension == nullptr) return true;
  const std::optional<uint64_t> term = extension().KnownTerm(id);
  if (!term.has_value() || !extension().HasMoved(*term)) return term.has_value();
  const absl::MutexLock lock(&mutex_);
  return ValueAt(settled_, extension().BaseTermOf(*term)) >= *term;
}

bool HomeFence::Admits(uint64_t term) const {
  return context_.options.extension == nullptr || (has_floors_ && term >= FloorOf(term));
}

// A forwarder had joined before the activation here began, so the view lacks it only if it has left.
bool HomeFence::AdmitsFrom(const remoting::NodeIdentity& from, uint64_t term,
                           const SenderStamp& sender) {
  const bool has_crossed = term != kNoTermCrossed && context_.options.extension != nullptr;
  if (has_crossed && !(HasFloors() && Admits(term))) return false;
  const bool lacks_epoch = sender.actor_id == kSenderWithoutEpoch;
  if (from.datacenter != context_.options.datacenter)
    return !has_crossed || bars_.Admits(from.process_id, term, lacks_epoch);
  return !lacks_epoch || context_.IsMemberSince(from.process_id, 0);
}

uint64_t HomeFence::FloorOf(uint64_t term) const {
  const absl::MutexLock lock(&mutex_);
  return ValueAt(floors_, extension().BaseTermOf(term));
}

void HomeFence::Raise(uint64_t term) {
  const absl::MutexLock lock(&mutex_);
  uint64_t& floor = floors_[extension().BaseTermOf(term)];
  floor = std::max(floor, term);
}

bool HomeFence::IsSealed(uint64_t term) const {
  return ValueAt(sealed_, extension().BaseTermOf(term)) >= term;
}

void HomeFence::Seal(uint64_t term, std::function<void()> done) {
  Raise(term);
  const auto round = std::make_shared<Round>();
  round->bars.emplace();
  AskOwnCluster(round, done);
}

void HomeFence::Bar(const remoting::ProcessId& lost, uint64_t term,
                    const std::function<void()>& done) {
  const auto round = std::make_shared<Round>();
  ForwarderBars::Fill(term, {lost}, round->bars.emplace().add_lost());
  Merge(*round->bars);
  AskOwnCluster(round, done);
}

void HomeFence::Merge(const v1::ForwarderBars& bars) {
  bars_.Merge(bars, [this](uint64_t term) { Raise(term); });
}

void HomeFence::OnView() {
  if (context_.options.extension == nullptr || std::exchange(fetches_, true)) return;
  const auto round = std::make_shared<Round>();
  AskOwnCluster(round, [this, round] {
    is_first_ = !round->has_found_floors;
    has_floors_ = !is_first_;
  });
}

// Earlier processes of this cluster may have held any home, and given up its forwarders.
bool HomeFence::HasFloors() {
  if (has_floors_ || !is_first_) return has_floors_;
  const std::optional<std::vector<uint64_t>> terms = extension().FirstSeenTerms();
  if (!terms.has_value()) return false;
  for (const uint64_t term : *terms) Raise(term);
  has_floors_ = true;
  return true;
}

void HomeFence::CallTheRoll(uint64_t term) {
  const auto holders = extension().FormerHoldersOf(term);
  if (!holders.has_value() || !HasFloors())
    return (void)context_.scoped_io->PostAfter(kAskAgainAfter, [this, term] { CallTheRoll(term); });
  const auto round = std::make_shared<Round>();
  round->term = term;
  const auto count = [this, round, open = std::make_shared<size_t>(holders->size() + 1)] {
    if (--*open == 0) OnHoldersAsked(round);
  };
  const Time until = TimeAfter(context_.options.clock->Now(), kFormerHolderTimeout);
  for (const NodeExtension::FormerHolder& holder : *holders) AskHolder(round, holder, until, count);
  count();
}

// A member may have admitted tells before it had the floor or the bar, so its own answer counts, too.
void HomeFence::OnHoldersAsked(const RoundPtr& round) {
  const uint64_t floor = FloorOf(round->term);
  std::erase_if(round->named,
                [floor](const auto& host) { return host.second.epoch.home_term < floor; });
  const bool has_bars = floor >= round->term || rolls_[round->term].asked == round->asked;
  if (has_bars && IsSealed(floor)) return End(round);
  ForwarderBars::Fill(round->term, round->asked, round->bars.emplace().add_asked());
  Merge(*round->bars);
  AskOwnCluster(round, [this, round] { End(round); });
}

// A datacenter that cannot be reached is not awaited, or no home could fail over.
void HomeFence::AskHolder(const RoundPtr& round, const NodeExtension::FormerHolder& holder,
                          Time until, const std::function<void()>& done) {
  const auto give_up = [=, this] {
    Raise(holder.floor);
    done();
  };
  if (FloorOf(round->term) >= holder.next_term) return done();
  if (holder.is_unreachable || context_.options.clock->Now() >= until) return give_up();
  const Answered on_answers = [=, this](bool by_all) {
    if (by_all) return done();
    context_.scoped_io->PostAfter(kAskAgainAfter,
                                  [=, this] { AskHolder(round, holder, until, done); });
  };
  FetchMembers(holder, until, [=, this](const StatusOr<remoting::SystemBody>& answer) {
    const StatusOr<ViewPtr> view = ReadMembers(answer);
    if (!view.ok() && holder.last_member.has_value()) return give_up();
    if (!view.ok() || *view == nullptr) return on_answers(IsFromOlderVersion(view.status()));
    const Duration left = until - context_.options.clock->Now();
    AskMembers(round, **view, std::max(left, kAskAgainAfter), [=](bool by_all) {
      if (by_all) {
        for (const Member& member : (*view)->members) round->asked.insert(member.process_id);
      }
      on_answers(by_all);
    });
  });
}

void HomeFence::FetchMembers(const NodeExtension::FormerHolder& holder, Time until,
                             std::function<void(StatusOr<remoting::SystemBody>)> done) {
  const auto on_answer = context_.scoped_io->Wrap<StatusOr<remoting::SystemBody>>(std::move(done));
  const remoting::SystemBody request = MembersRequestFor(nullptr);
  if (!holder.last_member.has_value())
    return extension().CallDatacenter(holder.datacenter, request, until, on_answer);
  context_.network->CallSystem(*holder.last_member, request, kLastMemberTimeout, on_answer);
}

void HomeFence::AskOwnCluster(const RoundPtr& round, const std::function<void()>& done) {
  if (context_.view == nullptr || context_.fence.evicted()) return done();
  std::map<uint64_t, uint64_t> floors;
  {
    const absl::MutexLock lock(&mutex_);
    floors = floors_;
  }
  AskMembers(round, *context_.view, kOwnMemberTimeout, [=, this](bool by_all) {
    if (!by_all) {
      context_.scoped_io->PostAfter(kAskAgainAfter, [=, this] { AskOwnCluster(round, done); });
      return;
    }
    for (const auto& [base, floor] : floors) sealed_[base] = std::max(sealed_[base], floor);
    done();
  });
}

void HomeFence::AskMembers(const RoundPtr& round, const View& view, Duration timeout,
                           const Answered& done) {
  v1::ForwardersRequest request;
  request.set_term(round->term);
  if (round->bars.has_value()) *request.mutable_bars() = *round->bars;
  {
    const absl::MutexLock lock(&mutex_);
    for (const auto& [base, floor] : floors_) request.add_floors(floor);
  }
  const auto count = [done, open = std::make_shared<size_t>(view.members.size() + 1),
                      by_all = std::make_shared<bool>(true)](bool has_answered) {
    *by_all = *by_all && has_answered;
    if (--*open == 0) done(*by_all);
  };
  for (const Member& member : view.members) {
    const bool is_self = member.process_id == context_.process_id;
    const auto on_answer = context_.scoped_io->Wrap<StatusOr<remoting::SystemBody>>(
        [=, this, peer = member.peer()](const StatusOr<remoting::SystemBody>& answer) {
          const auto reply = Unpack<v1::ForwardersReply>(answer);
          const bool is_older = IsFromOlderVersion(reply.status());
          round->has_found_floors |= reply.ok() ? !reply->is_new() : is_older;
          if (!reply.ok()) return count(is_older);
          Merge(reply->bars());
          for (const uint64_t floor : reply->floors()) Raise(floor);
          for (const auto& one : reply->forwarded()) {
            const Location host{.peer = peer, .epoch = FromProto(one.epoch()), .is_local = is_self};
            const auto [first, last] = round->named.equal_range(one.grain());
            if (std::none_of(first, last, [&](const auto& old) { return old.second == host; }))
              round->named.emplace(one.grain(), host);
          }
          count(round->term == 0 || !reply->is_new());
        });
    is_self ? on_answer(Answer(round->term, /*with_bars=*/false))
            : context_.network->CallSystem(member.peer(), Pack(request), timeout, on_answer);
  }
  count(true);
}

// A member announces an activation for as long as it has tells of it, so the roll is called again.
void HomeFence::End(const RoundPtr& round) {
  const uint64_t term = round->term;
  Roll& roll = rolls_[term];
  roll.is_complete = true;
  roll.asked = round->asked;
  roll.named = std::move(round->named);
  const auto waiting = std::exchange(roll.waiting, {});
  if (roll.named.empty()) {
    rolls_.erase(term);
    const absl::MutexLock lock(&mutex_);
    uint64_t& settled = settled_[extension().BaseTermOf(term)];
    settled = std::max(settled, term);
  } else {
    context_.scoped_io->PostAfter(kTellPatience, [this, term] {
      extension().IsSuperseded(term) ? (void)rolls_.erase(term) : CallTheRoll(term);
    });
  }
  for (const auto& done : waiting) done();
}

// A member that is not in the view could miss a floor that this node raises next.
bool HomeFence::OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                          const remoting::NetworkHandler::ReplySystem& reply) {
  if (body.type != v1::ForwardersRequest::descriptor()->full_name() || !reply ||
      from.role != remoting::NodeRole::kNode || context_.options.extension == nullptr) {
    return false;
  }
  const auto request = Unpack<v1::ForwardersRequest>(body);
  const bool is_own = from.datacenter == context_.options.datacenter;
  if (!request.ok()) {
    reply(request.status());
  } else if (is_own && context_.view != nullptr && !context_.view->Find(from.process_id)) {
    reply(absl::UnavailableError(from.node_id + " is not in the view of this node"));
  } else {
    for (const uint64_t floor : request->floors()) Raise(floor);
    if (is_own) Merge(request->bars());
    reply(Answer(request->term(), /*with_bars=*/is_own && !request->has_bars()));
  }
  return true;
}

// That is safe only before the first answer, because each node of the new holder must know of them.
void HomeFence::ForwardWaitingTells(uint64_t term) {
  const uint64_t base = extension().BaseTermOf(term);
  const uint64_t answered = asked_[base];
  if (term <= answered) return;
  asked_[base] = term;
  const auto has_ended = [&](uint64_t its) {
    return extension().BaseTermOf(its) == base && answered <= its && its < term;
  };
  for (const auto& [id, epoch] : caller_->ForwardAfter(has_ended)) Announce(id, epoch);
}

remoting::SystemBody HomeFence::Answer(uint64_t term, bool with_bars) {
  v1::ForwardersReply reply;
  reply.set_is_new(!HasFloors());
  if (with_bars) *reply.mutable_bars() = bars_.All([&](uint64_t one) { reply.add_floors(one); });
  const auto add = [&](const GrainId& id, const Epoch& epoch) {
    const uint64_t its = epoch.home_term;
    if (its == 0 || extension().BaseTermOf(its) != extension().BaseTermOf(term)) return;
    v1::ForwardersReply::Forwarded* const forwarded = reply.add_forwarded();
    forwarded->set_grain(StableHash(id, 0));
    ToProto(epoch, forwarded->mutable_epoch());
  };
  if (term != 0 && directory_ != nullptr) {
    ForwardWaitingTells(term);
    directory_->ForEachAnnounced(add);
  }
  const absl::MutexLock lock(&mutex_);
  for (const auto& [base, floor] : floors_) reply.add_floors(floor);
  return Pack(reply);
}

}  // namespace quern::cluster
