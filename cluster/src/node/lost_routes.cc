#include "node/lost_routes.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

namespace quern::cluster {
namespace {

constexpr Duration kRollCallTimeout = std::chrono::seconds(5);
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
    const auto [roll_call, is_new] = roll_calls_.try_emplace(lost);
    if (!is_new && roll_call->second.waiting.empty()) return FlushForwarders(id, route, done);
    roll_call->second.waiting.emplace_back([=, this](bool is_complete) {
      is_complete ? FlushForwarders(id, route, done) : done(false);
    });
    if (is_new) CallTheRoll(id, lost);
  });
}

// The question names the grain, because a client may be permitted to call no other.
void LostRoutes::CallTheRoll(const GrainId& id, const remoting::ProcessId& lost) {
  const ViewPtr view = context_.view;
  roll_calls_[lost].open = view->members.size();
  if (view->members.empty()) return End(lost);
  for (const Member& member : view->members) {
    const auto on_answer = context_.scoped_io->Wrap<remoting::UserReply>(
        std::bind_front(&LostRoutes::OnAnswer, this, lost, member.peer()));
    if (member.process_id == context_.process_id) {
      on_answer({.body = recent_.bits});
      continue;
    }
    remoting::UserMessage question =
        AboutLostRoute(kFlushRollCallType, id, {.peer = {"", lost}, .epoch = {}});
    question.deadline = TimeAfter(context_.options.clock->Now(), kRollCallTimeout);
    context_.network->Ask(member.peer(), std::move(question), on_answer);
  }
}

void LostRoutes::OnAnswer(const remoting::ProcessId& lost, const remoting::PeerAddress& member,
                          const remoting::UserReply& reply) {
  RollCall& roll_call = roll_calls_[lost];
  roll_call.has_failed |= NeedsAnotherFlush(reply);
  if (reply.status.ok() && !reply.body.empty())
    roll_call.forwarders.emplace_back(member, Grains{reply.body});
  if (--roll_call.open != 0) return;
  if (!roll_call.has_failed) return End(lost);
  context_.scoped_io->PostAfter(kRollCallPause, [this, lost] { End(lost); });
}

void LostRoutes::End(const remoting::ProcessId& lost) {
  const bool is_complete = !roll_calls_[lost].has_failed;
  for (const Done& done : std::exchange(roll_calls_[lost].waiting, {})) done(is_complete);
  if (!is_complete) return (void)roll_calls_.erase(lost);
  finished_.push_back(lost);
  if (finished_.size() <= kRollCallsKept) return;
  roll_calls_.erase(finished_.front());
  finished_.pop_front();
}

// These flushes wait only for routes of higher epochs, as that of the lost host would.
void LostRoutes::FlushForwarders(const GrainId& id, const Location& route, const Done& done) {
  const auto open = std::make_shared<size_t>(1);
  const GrainCaller::Flushed count = [open, done](const Location&) {
    if (--*open == 0) done(true);
  };
  for (const auto& [member, grains] : roll_calls_[route.peer.process_id].forwarders) {
    if (!grains.MayContain(id)) continue;
    ++*open;
    if (member.process_id == context_.process_id) {
      caller_.Flush(id, route.epoch, count);
    } else {
      flusher_->FlushGrain(id, {.peer = member, .epoch = route.epoch}, count);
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
