#include "inbound/lost_routes.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "member/member_list.h"
#include "quern/cluster/node_extension.h"

namespace quern::cluster {
namespace {

constexpr Duration kRollCallTimeout = std::chrono::seconds(5);
constexpr Duration kMemberListTimeout = std::chrono::seconds(3);
// A former holder may be unable to evict a member, so it gets only so many leases for that.
constexpr int kFormerHolderLeases = 2;
// A roll call that has failed ends this much later, so that the routes of a process share the next one.
constexpr Duration kRollCallPause = std::chrono::milliseconds(50);
// An older one is repeated if a route still needs it.
constexpr size_t kRollCallsKept = 64;
constexpr size_t kGrainFilterBytes = 4096;

}  // namespace

void LostRoutes::Grains::Add(const GrainId& id) {
  bits.resize(kGrainFilterBytes);
  const uint64_t hash = StableHash(id, 0);
  char& byte = bits[hash / 8 % bits.size()];
  byte = static_cast<char>(byte | 1 << hash % 8);
}

bool LostRoutes::Grains::MayContain(const GrainId& id) const {
  const uint64_t hash = StableHash(id, 0);
  return !bits.empty() && (bits[hash / 8 % bits.size()] & 1 << hash % 8) != 0;
}

LostRoutes::LostRoutes(NodeContext& context, GrainCaller& caller, Locator& locator,
                       HomeFence* fence)
    : context_(context),
      caller_(caller),
      fence_(fence),
      flusher_(std::make_shared<RouteFlusher>(locator, *context.network, *context.scoped_io,
                                              *context.options.clock)) {}

void LostRoutes::SetLingering(const remoting::ProcessId& process, bool lingers) {
  lingers ? (void)lingering_.insert(process) : (void)lingering_.erase(process);
}

bool LostRoutes::IsClosed(const remoting::ProcessId& process) const {
  return !lingering_.contains(process) &&
         (context_.view == nullptr || context_.view->Find(process) == nullptr);
}

void LostRoutes::NoteForwarded(const GrainId& id) {
  if (recent_.bits.empty()) AgeLater();
  recent_.Add(id);
  newest_.Add(id);
}

void LostRoutes::AgeLater() {
  context_.scoped_io->PostAfter(kTellPatience, [this] {
    for (const auto& line : caller_.WaitingTells()) {
      if (line.open != 0 && recent_.MayContain(line.grain)) newest_.Add(line.grain);
    }
    recent_ = std::exchange(newest_, {});
    if (!recent_.bits.empty()) AgeLater();
  });
}

void LostRoutes::Flush(const GrainId& id, const Location& route, Done done) {
  context_.scoped_io->Post([this, id, route, done = std::move(done)] {
    const remoting::ProcessId& lost = route.peer.process_id;
    if (context_.view == nullptr || context_.fence.evicted()) return done(true);
    if (!IsClosed(lost)) return done(false);
    NodeExtension* const extension = context_.options.extension.get();
    const uint64_t term = route.epoch.home_term;
    const Roll roll{lost, extension != nullptr && extension->IsSuperseded(term) ? term : 0};
    AfterRollCall(id, roll, [=, this](bool is_complete) {
      is_complete ? FlushForwarders(id, roll, route.epoch, done) : done(false);
    });
  });
}

void LostRoutes::FlushForwarder(const GrainId& id, const Location& host,
                                GrainCaller::Flushed done) {
  if (host.peer.process_id == context_.process_id)
    return caller_.Flush(id, host.epoch, std::move(done));
  flusher_->FlushGrain(id, host, std::move(done));
}

void LostRoutes::AfterRollCall(const GrainId& id, const Roll& roll, Done done) {
  const auto [roll_call, is_new] = roll_calls_.try_emplace(roll);
  if (!is_new && roll_call->second.waiting.empty()) return done(true);
  roll_call->second.waiting.push_back(std::move(done));
  if (is_new) CallTheRoll(id, roll);
}

void LostRoutes::CallTheRoll(const GrainId& id, const Roll& roll) {
  RollCall& roll_call = roll_calls_[roll];
  roll_call.open = 1;
  roll_call.grain = id;
  AskMembers(id, roll, *context_.view, /*floor=*/0);
  if (roll.term != 0) {
    const auto holders = context_.options.extension->FormerHoldersOf(roll.term);
    for (const auto& holder : holders.value_or(std::vector<NodeExtension::FormerHolder>())) {
      if (holder.next_term <= roll.term || fence_->IsSealed(holder.next_term)) continue;
      roll_call.barred_before = std::max(roll_call.barred_before, holder.next_term);
      AskFormerHolder(id, roll, holder);
    }
  }
  CountAnswer(roll);
}

// A datacenter that cannot be reached is given up at once, or no home could fail over.
void LostRoutes::AskFormerHolder(const GrainId& id, const Roll& roll,
                                 const NodeExtension::FormerHolder& holder) {
  if (holder.is_unreachable) return GiveUp(roll, holder);
  const Time now = context_.options.clock->Now();
  const Time later = TimeAfter(now, kFormerHolderLeases * context_.options.lease.length);
  const bool must_answer = now < awaited_until_.try_emplace(roll, later).first->second;
  const auto on_members = [=, this](const StatusOr<remoting::SystemBody>& answer) {
    const StatusOr<ViewPtr> view = ReadMembers(answer);
    if (view.ok() && *view != nullptr) {
      AskMembers(id, roll, **view, must_answer ? 0 : holder.next_term);
    } else {
      GiveUp(roll, holder);
    }
    CountAnswer(roll);
  };
  ++roll_calls_[roll].open;
  fence_->FetchMembers(holder, TimeAfter(now, kMemberListTimeout), on_members);
}

// A lower floor than its next term does not keep a holder out of the next roll call, which must not fail again.
void LostRoutes::GiveUp(const Roll& roll, const NodeExtension::FormerHolder& holder) {
  if (holder.floor == holder.next_term || !fence_->IsSealed(holder.floor))
    NoteSilence(roll, holder.floor);
}

// The roll is called again in any case, because members may forward more until they have the floor.
void LostRoutes::NoteSilence(const Roll& roll, uint64_t floor) {
  RollCall& roll_call = roll_calls_[roll];
  roll_call.has_failed = true;
  roll_call.floor = std::max(roll_call.floor, floor);
}

// The question names the grain, because a client may be permitted to call no other.
void LostRoutes::AskMembers(const GrainId& id, const Roll& roll, const View& view, uint64_t floor) {
  roll_calls_[roll].open += view.members.size();
  for (const Member& member : view.members) {
    const auto on_answer = context_.scoped_io->Wrap<remoting::UserReply>(
        [this, roll, floor, peer = member.peer()](const remoting::UserReply& reply) {
          RollCall& roll_call = roll_calls_[roll];
          if (NeedsAnotherFlush(reply)) NoteSilence(roll, floor);
          if (reply.status.ok() && !reply.body.empty())
            roll_call.forwarders.emplace_back(peer, Grains{reply.body});
          CountAnswer(roll);
        });
    if (member.process_id == context_.process_id) {
      on_answer({.body = recent_.bits});
      continue;
    }
    remoting::UserMessage question =
        AboutLostRoute(kFlushRollCallType, id, {.peer = {"", roll.lost}, .epoch = {}});
    question.deadline = TimeAfter(context_.options.clock->Now(), kRollCallTimeout);
    context_.network->Ask(member.peer(), std::move(question), on_answer);
  }
}

void LostRoutes::CountAnswer(const Roll& roll) {
  RollCall& roll_call = roll_calls_[roll];
  if (--roll_call.open != 0) return;
  if (!roll_call.has_failed) return roll_call.barred_before == 0 ? End(roll) : BarAndAskAgain(roll);
  if (roll_call.floor != 0) return fence_->Seal(roll_call.floor, [this, roll] { End(roll); });
  context_.scoped_io->PostAfter(kRollCallPause, [this, roll] { End(roll); });
}

void LostRoutes::BarAndAskAgain(const Roll& roll) {
  fence_->Bar(roll.lost, std::exchange(roll_calls_[roll].barred_before, 0), [this, roll] {
    roll_calls_[roll].open = 1;
    AskMembers(roll_calls_[roll].grain, roll, *context_.view, /*floor=*/0);
    CountAnswer(roll);
  });
}

void LostRoutes::End(const Roll& roll) {
  const bool is_complete = !roll_calls_[roll].has_failed;
  for (const Done& done : std::exchange(roll_calls_[roll].waiting, {})) done(is_complete);
  if (!is_complete) return (void)roll_calls_.erase(roll);
  awaited_until_.erase(roll);
  finished_.push_back(roll);
  if (finished_.size() <= kRollCallsKept) return;
  roll_calls_.erase(finished_.front());
  finished_.pop_front();
}

// These flushes wait only for routes of higher epochs, as that of the lost host would.
void LostRoutes::FlushForwarders(const GrainId& id, const Roll& roll, const Epoch& route,
                                 const Done& done) {
  const auto open = std::make_shared<size_t>(1);
  const GrainCaller::Flushed count = [open, done](const Location&) {
    if (--*open == 0) done(true);
  };
  for (const auto& [member, grains] : roll_calls_[roll].forwarders) {
    if (!grains.MayContain(id)) continue;
    ++*open;
    FlushForwarder(id, {.peer = member, .epoch = route}, count);
  }
  count({});
}

void LostRoutes::OnRequest(const remoting::UserMessage& wire, remoting::Replier replier) {
  const auto answer = [held = std::make_shared<remoting::Replier>(std::move(replier))](
                          bool is_done, std::string body = {}) {
    remoting::UserReply reply{.body = std::move(body)};
    if (!is_done) reply.status = absl::AbortedError("the process may still forward messages");
    std::move(*held).Send(reply);
  };
  Location route{.peer = {}, .epoch = wire.target_epoch};
  remoting::ProcessId& lost = route.peer.process_id;
  std::copy_n(wire.body.begin(), std::min(wire.body.size(), lost.size()), lost.begin());
  if (wire.type_name == kFlushForType) return Flush(wire.grain, route, answer);
  if (!IsClosed(lost)) return answer(false);
  // The messages that readers have taken from that process are ahead in the executor's queue.
  context_.scoped_io->Post([this, answer] { answer(true, recent_.bits); });
}

}  // namespace quern::cluster
