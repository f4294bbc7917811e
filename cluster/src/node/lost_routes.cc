#include "node/lost_routes.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>

#include "directory/located.h"
#include "node/member_list.h"
#include "quern/cluster/node_extension.h"

namespace quern::cluster {
namespace {

constexpr Duration kRollCallTimeout = std::chrono::seconds(5);
// All grains of a home that has moved wait for that roll call, so it is short and is not repeated.
constexpr Duration kNewHomeRollCallTimeout = std::chrono::seconds(3);
// A former holder may be unable to evict a member, so it gets only so many leases for that.
constexpr int kFormerHolderLeases = 2;
// A roll call that has failed ends this much later, so that the routes of a process share the next one.
constexpr Duration kRollCallPause = std::chrono::milliseconds(50);
// An older one is repeated if a route still needs it.
constexpr size_t kRollCallsKept = 64;
constexpr size_t kGrainFilterBytes = 4096;

}  // namespace

bool HasNewHome(const NodeOptions& options, const GrainId& id) {
  return options.extension != nullptr && options.extension->HasNewHome() &&
         options.extension->KnownTerm(id) != std::optional<uint64_t>(0);
}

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

LostRoutes::LostRoutes(NodeContext& context, GrainCaller& caller, Locator& locator)
    : context_(context),
      caller_(caller),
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

LostRoutes::Located LostRoutes::WithFormerHolders(const GrainId& id, Located done) {
  NodeExtension* const extension = context_.options.extension.get();
  if (extension == nullptr) return done;
  return [this, extension, id, done = std::move(done)](StatusOr<Location> found) {
    if (!found.ok() || found->epoch.home_term == 0) return done(std::move(found));
    const uint64_t term = found->epoch.home_term;
    const NodeExtension::FormerHolders holders = extension->FormerHoldersOf(term);
    if (holders.datacenters.empty()) return done(std::move(found));
    AfterRollCall(id, {.term = term}, [this, id, done, found, base = holders.base_term](bool) {
      done(WithForwarders(id, *found, base));
    });
  };
}

// Their routes get epochs below those of all activations, so that a flush covers all that they forward. Each
// process has its own, the same on all nodes, so that two forwarders never wait for each other.
Location LostRoutes::WithForwarders(const GrainId& id, Location location, uint64_t base_term) {
  std::vector<Location> hosts = internal::ForwardersOf(location);
  for (const auto& [member, grains] : roll_calls_[{.term = location.epoch.home_term}].forwarders) {
    if (!grains.MayContain(id)) continue;
    Epoch epoch{.home_term = base_term};
    std::memcpy(&epoch.view_version, member.process_id.data(), sizeof(uint64_t));
    std::memcpy(&epoch.counter, member.process_id.data() + sizeof(uint64_t), sizeof(uint64_t));
    hosts.push_back({.peer = member, .epoch = epoch});
  }
  internal::SetForwarders(hosts, &location);
  return location;
}

void LostRoutes::AfterRollCall(const GrainId& id, const Roll& roll, Done done) {
  const auto [roll_call, is_new] = roll_calls_.try_emplace(roll);
  if (!is_new && roll_call->second.waiting.empty()) return done(true);
  roll_call->second.waiting.push_back(std::move(done));
  if (is_new) CallTheRoll(id, roll);
}

void LostRoutes::CallTheRoll(const GrainId& id, const Roll& roll) {
  roll_calls_[roll].open = 1;
  if (roll.has_lost()) AskMembers(id, roll, *context_.view, /*must_answer=*/true);
  if (roll.term != 0) {
    const auto holders = context_.options.extension->FormerHoldersOf(roll.term);
    for (const std::string& datacenter : holders.datacenters) AskFormerHolder(id, roll, datacenter);
  }
  CountAnswer(roll);
}

// A datacenter that cannot be reached is left out, or no home could fail over.
void LostRoutes::AskFormerHolder(const GrainId& id, const Roll& roll,
                                 const std::string& datacenter) {
  const Time now = context_.options.clock->Now();
  const Time later = TimeAfter(now, kFormerHolderLeases * context_.options.lease.length);
  const bool must_answer =
      roll.has_lost() && now < awaited_until_.try_emplace(roll, later).first->second;
  const auto on_members = [=, this](const StatusOr<remoting::SystemBody>& answer) {
    const StatusOr<ViewPtr> view = ReadMembers(answer);
    if (view.ok() && *view != nullptr) AskMembers(id, roll, **view, must_answer);
    CountAnswer(roll);
  };
  ++roll_calls_[roll].open;
  context_.options.extension->CallDatacenter(
      datacenter, MembersRequestFor(nullptr), TimeAfter(now, kNewHomeRollCallTimeout),
      context_.scoped_io->Wrap<StatusOr<remoting::SystemBody>>(on_members));
}

// The question names the grain, because a client may be permitted to call no other.
void LostRoutes::AskMembers(const GrainId& id, const Roll& roll, const View& view,
                            bool must_answer) {
  const Duration timeout = roll.has_lost() ? kRollCallTimeout : kNewHomeRollCallTimeout;
  roll_calls_[roll].open += view.members.size();
  for (const Member& member : view.members) {
    const auto on_answer = context_.scoped_io->Wrap<remoting::UserReply>(
        [this, roll, must_answer, peer = member.peer()](const remoting::UserReply& reply) {
          RollCall& roll_call = roll_calls_[roll];
          roll_call.has_failed |= must_answer && NeedsAnotherFlush(reply);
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
    question.deadline = TimeAfter(context_.options.clock->Now(), timeout);
    context_.network->Ask(member.peer(), std::move(question), on_answer);
  }
}

void LostRoutes::CountAnswer(const Roll& roll) {
  RollCall& roll_call = roll_calls_[roll];
  if (--roll_call.open != 0) return;
  if (!roll_call.has_failed) return End(roll);
  context_.scoped_io->PostAfter(kRollCallPause, [this, roll] { End(roll); });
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
    if (member.process_id == context_.process_id) {
      caller_.Flush(id, route, count);
    } else {
      flusher_->FlushGrain(id, {.peer = member, .epoch = route}, count);
    }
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
