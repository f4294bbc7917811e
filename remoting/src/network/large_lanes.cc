#include "network/large_lanes.h"

#include <optional>
#include <ranges>
#include <utility>
#include <vector>

#include "network/channels.h"

namespace quern::remoting {
namespace {

Channel* NewestLargeLane(const Process& process) {
  for (Channel* channel : std::views::reverse(process.channels)) {
    if (channel->connection().lane() == kLargeLane) return channel;
  }
  return nullptr;
}

bool HasChunks(Channel& user) {
  const HolderIfAny lock(user.env().lock);
  return !user.sender()->chunks().empty();
}

}  // namespace

void LargeLanes::Serve(Channel& user) {
  routes_.try_emplace(user.id);
  Continue();
}

// Each closure sends one chunk per channel, so that other work runs in between.
void LargeLanes::Continue() {
  if (routes_.empty() || std::exchange(posted_, true)) return;
  env_.executor.Post(lifetime_.Guard([this] { SendAll(); }));
}

// Channels that share a carrier take turns, so each round begins behind the last one that was served.
void LargeLanes::SendAll() {
  posted_ = false;
  auto route = routes_.upper_bound(served_last_);
  for (size_t left = routes_.size(); left > 0; --left) {
    if (route == routes_.end()) route = routes_.begin();
    Channel* const user = channels_.Find(route->first);
    if (user == nullptr || !HasChunks(*user)) {
      route = routes_.erase(route);
      continue;
    }
    if (SendOne(*user, route->second)) {
      served_last_ = user->id;
      Continue();
    }
    ++route;
  }
}

// Returns true if it has sent a chunk.
bool LargeLanes::SendOne(Channel& user, Route& route) {
  Channel* const carrier = CarrierOf(user, route);
  if (carrier == nullptr) return false;
  const HolderIfAny lock(user.env().lock);
  if (carrier->HasUnsent(4 * limits::kChunkBytes)) return false;
  std::optional<Chunk> chunk = user.sender()->chunks().Next();
  if (!chunk.has_value()) return false;
  chunk->connection = user.connection().peer().generation;
  // The small messages of a lent channel do not wait for this write. Its reader may end the transfer
  // meanwhile, hence the copy.
  const bool apart = user.is_lent() && carrier != &user;
  if (apart) chunk->data = copy_.assign(chunk->data);
  const ReleaserIfAny unlocked(apart ? user.env().lock : nullptr);
  Connection& connection = carrier->connection();
  SendChunk(*chunk, connection.encoder().compress(), connection.writer());
  env_.counters.chunks_sent.Add(1);
  MarkUsed(*carrier);
  return true;
}

Channel* LargeLanes::CarrierOf(Channel& user, Route& route) {
  if (Channel* const carrier = channels_.Find(route.carrier)) return carrier;
  if (std::exchange(route.carrier, 0) != 0) {
    const HolderIfAny lock(user.env().lock);
    user.sender()->chunks().Restart();
  }
  const Time now = env_.clock.Now();
  Channel* carrier = NewestLargeLane(*user.process);
  if (carrier == nullptr && route.wanted_since == kNever) {
    route.wanted_since = now;
    Open(user);
  } else if (carrier == nullptr && now - route.wanted_since >= limits::kLargeLanePatience) {
    carrier = &user;
  }
  if (carrier != nullptr) route = {.carrier = carrier->id};
  return carrier;
}

// The side that has dialled the user lane dials again, because it is known to reach the other.
void LargeLanes::Open(Channel& user) {
  if (user.dialled.address.empty()) {
    const HolderIfAny lock(user.env().lock);
    return SendChunk({.kind = Chunk::Kind::kOpenLane}, false, user.connection().writer());
  }
  Process& process = *user.process;
  if (channels_.Find(process.large_lane) != nullptr) return;
  process.large_lane =
      channels_.Connect({user.dialled.address, process.identity.process_id}, kLargeLane).id;
}

CloseReason LargeLanes::OnChunk(Channel& channel, std::string_view body) {
  const std::optional<Chunk> chunk = ReadChunk(body);
  if (!chunk.has_value()) return CloseReason::kMalformedFrame;
  const bool is_data = chunk->kind == Chunk::Kind::kData;
  if (is_data && !channel.is_lent()) return OnData(channel, *chunk);
  // A user lane carries no chunks but its own.
  if (channel.sender() == nullptr || (is_data && chunk->connection != channel.id)) {
    return CloseReason::kUnexpectedFrame;
  }
  if (is_data || chunk->kind == Chunk::Kind::kDiscard) {
    channel.receiver()->OnChunk(*chunk);
  } else if (chunk->kind == Chunk::Kind::kOpenLane) {
    if (channel.dialled.address.empty()) return CloseReason::kUnexpectedFrame;
    channel.OnExecutor([this](Channel& user) { Open(user); });
  } else {
    if (!channel.sender()->OnArrived(chunk->transfer)) return CloseReason::kMalformedFrame;
    channel.connection().Flush();
    channel.Continue();
  }
  return CloseReason::kNone;
}

CloseReason LargeLanes::OnData(Channel& carrier, const Chunk& chunk) {
  MarkUsed(carrier);
  Channel* const user = channels_.Find(chunk.connection);
  if (user == nullptr) return CloseReason::kNone;  // it has ended, and its messages with it
  // An honest chunk may have overtaken the Hello of its lane. The peer then sends it again.
  if (user->process != carrier.process || user->receiver() == nullptr) {
    return CloseReason::kUnexpectedFrame;
  }
  const HolderIfAny lock(user->env().lock);
  user->receiver()->OnChunk(chunk);
  return CloseReason::kNone;
}

void LargeLanes::OnOpen(const Channel& large) { MarkUsed(large); }

void LargeLanes::MarkUsed(const Channel& carrier) {
  if (carrier.connection().lane() == kLargeLane) used_at_[carrier.id] = env_.clock.Now();
}

void LargeLanes::Tick(Time now) {
  std::vector<uint64_t> idle;
  for (const auto& [id, used] : used_at_) {
    if (now - used >= limits::kLargeLaneIdle) idle.push_back(id);
  }
  for (const uint64_t id : idle) {
    used_at_.erase(id);
    if (Channel* const channel = channels_.Find(id))
      channel->connection().Close(CloseReason::kIdle);
  }
  Continue();
}

}  // namespace quern::remoting
