#include "topic/routes.h"

#include <algorithm>
#include <tuple>

#include "quern/gossip/internal/extension.h"

namespace quern::topic {
namespace {

using gossip::MemberState;

std::vector<Interest> InterestsOf(const gossip::Member& member) {
  std::vector<Interest> interests;
  for (const auto& entry : member.metadata.entries()) {
    if (!entry.key.starts_with(gossip::MetadataPrefixOf(gossip::ExtensionId::kTopics))) continue;
    if (auto interest = Interest::Decode(entry.value.AsText())) {
      interests.push_back(*std::move(interest));
    }
  }
  std::ranges::sort(interests);
  return interests;
}

}  // namespace

void Routes::Update(const gossip::Member& member, Random& random, Time now) {
  ++version_;
  auto found = routes_.find(member.id);
  if (!member.live()) {
    if (found == routes_.end()) return;
    Route& route = found->second;
    if (member.state == MemberState::kLeft) return Remove(route);
    if (route.live()) route.quiet_since = now;
    route.state = member.state;
    busy_.erase(route.id);
    return;
  }
  std::vector<Interest> interests = InterestsOf(member);
  if (found == routes_.end()) {
    if (interests.empty()) return;
    found = routes_.try_emplace(member.id, member.id, random.Next() | 1).first;
  }
  Route& route = found->second;
  if (!route.live()) {
    route.quiet_since = kNever;
    route.silent = false;
  }
  route.node = member.name;
  route.state = member.state;
  if (!route.stream.idle()) busy_[route.id] = &route;
  SetInterests(route, std::move(interests));
}

void Routes::FailAll(Time now) {
  ++version_;
  for (auto& [id, route] : routes_) {
    if (route.live()) route.quiet_since = now;
    route.state = MemberState::kFailed;
  }
  busy_.clear();
}

const Audience<Route>& Routes::Find(std::string_view topic, std::string_view type) {
  audience_.Clear();
  exporter_ = {};
  ++lookups_;
  index_.ForEachMatch(topic, [&](const Target& target) {
    const auto [route, interest] = target;
    const bool fits = interest->type.empty() || interest->type == type;
    if (interest->processes > 0) {
      if (fits) Consider(*route, *interest);
    } else if (fits) {
      if (std::exchange(route->matched, lookups_) != lookups_) audience_.listeners.push_back(route);
    } else if (route->live()) {
      ++audience_.other_types;
      if (interest->pattern != topic) return;
      audience_.conflict_type = interest->type;
      audience_.conflict_node = route->node;
    }
  });
  return audience_;
}

OtherBridges Routes::FindBridges() const {
  OtherBridges others;
  for (const auto& [id, route] : routes_) {
    if (route.exports && route.reachable()) (route.retires ? others.former : others.present) = true;
  }
  return others;
}

const Route* Routes::Blocker(const Audience<Route>& audience) {
  for (const Route* route : audience.listeners) {
    if (route->blocks()) return route;
  }
  return nullptr;
}

// Two members announce foreign interests while the role of the bridge moves, and only one gets the message.
// A publisher must not return to an earlier one, where its messages would overtake those that wait.
void Routes::Consider(Route& route, const Interest& foreign) {
  const auto rank = [this](const Route& one) {
    return std::tuple(one.reachable(), one.live(), !one.retires,
                      one.retires && one.id == last_exporter_, one.id);
  };
  if (exporter_.route == nullptr || rank(route) > rank(*exporter_.route)) exporter_ = {&route};
  if (exporter_.route != &route || !route.live()) return;
  exporter_.processes = std::max<size_t>(exporter_.processes, foreign.processes);
}

// `entry` is encoded at its first use.
bool Routes::Queue(Route& route, const Publication& publication, Entry* entry) {
  if (route.live() && route.stream.idle()) busy_[route.id] = &route;
  if (!route.live() || route.stream.full()) {
    route.stream.Lose(publication);
    if (publication.lost > 0) return false;  // another member has counted them
    ++route.dropped;
    ++dropped_;
    return false;
  }
  if (*entry == nullptr) *entry = EncodeEntry(publication);
  route.stream.Push(*entry);
  return true;
}

size_t Routes::Push(const Audience<Route>& audience, const Publication& publication,
                    const Route* except) {
  Entry entry;
  size_t queued = 0;
  for (Route* route : audience.listeners) {
    if (route != except && Queue(*route, publication, &entry)) ++queued;
  }
  return queued;
}

size_t Routes::PushToExporter(Route& route, const Publication& publication) {
  last_exporter_ = route.id;
  Entry entry;
  return Queue(route, publication, &entry) ? 1 : 0;
}

void Routes::NotifyAll(const Publication& notice) {
  for (auto& [id, route] : routes_) {
    if (route.interests.empty()) continue;
    notice.interrupted ? route.stream.Interrupt() : route.stream.Lose(notice);
    if (route.live()) busy_[id] = &route;
  }
}

void Routes::AddInterests(InterestSum* sum) const {
  for (const auto& [id, route] : routes_) {
    for (const Interest& interest : route.interests) {
      if (route.live() && interest.processes == 0) sum->Add(interest);
    }
  }
}

void Routes::OnAck(const gossip::MemberId& from, const channel::v1::TopicPacket& packet, Time now) {
  const auto found = busy_.find(from);
  if (found == busy_.end()) return;
  Route& route = *found->second;
  const std::optional<uint64_t> again = route.stream.OnAck(packet);
  if (!again.has_value()) return;
  resent_ += *again;
  route.silent = false;
  route.quiet_since = route.stream.idle() ? kNever : now;
  if (route.stream.idle()) busy_.erase(found);
}

void Routes::Pump(const std::string& node, size_t packet_bytes, Time now,
                  std::vector<PacketTo>* out) {
  for (const auto& [id, route] : busy_) {
    route->quiet_since = std::min(route->quiet_since, now);
    while (auto packet = route->stream.NextPacket(node, packet_bytes)) {
      out->push_back({id, *std::move(packet)});
    }
  }
}

void Routes::Tick(const std::string& node, Time now, std::vector<PacketTo>* out) {
  for (const auto& [id, route] : busy_) {
    const Duration quiet = now - std::min(route->quiet_since, now);
    route->silent = quiet >= topic_limits::kSilenceMax;
    if (quiet >= topic_limits::kProbeInterval) out->push_back({id, route->stream.Probe(node)});
  }
}

void Routes::Expire(Time now) {
  for (auto next = routes_.begin(); next != routes_.end();) {
    Route& route = (next++)->second;
    if (route.live() && !route.interests.empty()) continue;
    if (TimeAfter(route.quiet_since, topic_limits::kStreamRetention) <= now) Remove(route);
  }
}

bool Routes::flushed() const {
  return std::ranges::none_of(busy_, [](const auto& busy) { return busy.second->reachable(); });
}

void Routes::AddTo(TopicStats* stats) const {
  stats->dropped = dropped_;
  stats->resent = resent_;
  stats->unconfirmed = unconfirmed_;
  for (const auto& [id, route] : routes_) {
    if (route.interests.empty() && route.stream.idle()) continue;
    TopicStats::Member& member = stats->members.emplace_back();
    member = {.node = route.node,
              .reachable = route.reachable(),
              .queued = route.stream.size(),
              .dropped = route.dropped};
    for (const Interest& interest : route.interests) member.patterns.push_back(interest.pattern);
  }
}

void Routes::SetInterests(Route& route, std::vector<Interest> interests) {
  if (interests == route.interests) return;
  for (const Interest& old : route.interests) index_.Remove(old.pattern, {&route, &old});
  route.interests = std::move(interests);
  route.exports =
      std::ranges::any_of(route.interests, [](const Interest& one) { return one.processes > 0; });
  route.retires = std::ranges::binary_search(route.interests, RetirementMark());
  for (const Interest& added : route.interests) index_.Add(added.pattern, {&route, &added});
}

void Routes::Remove(Route& route) {
  const gossip::MemberId id = route.id;
  unconfirmed_ += route.stream.size();
  SetInterests(route, {});
  busy_.erase(id);
  routes_.erase(id);
}

}  // namespace quern::topic
