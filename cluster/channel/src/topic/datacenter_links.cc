#include "topic/datacenter_links.h"

#include <algorithm>

#include <google/protobuf/io/coded_stream.h>

namespace quern::topic {
namespace {

using channel::v1::BridgeGreeting;
using channel::v1::BridgePacket;

// Returns a BridgePacket whose `stream` is this encoded TopicPacket.
std::string Wrap(const std::string& packet) {
  constexpr uint8_t kLengthDelimited = 2;
  uint8_t head[1 + 5] = {BridgePacket::kStreamFieldNumber << 3 | kLengthDelimited};
  uint8_t* const end = google::protobuf::io::CodedOutputStream::WriteVarint32ToArray(
      static_cast<uint32_t>(packet.size()), head + 1);
  return std::string(head, end) + packet;
}

bool Fits(const Interest& interest, std::string_view type) {
  return interest.type.empty() || interest.type == type;
}

}  // namespace

// ---- The layout

void DatacenterLinks::Open(const internal::BridgeHost& host) {
  Close();
  datacenter_ = host.datacenter;
  node_ = host.node;
  address_ = host.address;
  random_ = &host.random;
  version_ = (random_->Next() >> 1) + 1;
}

void DatacenterLinks::Close() {
  for (auto link = links_.begin(); link != links_.end();) link = Remove(link);
  address_.clear();
  bridge_.clear();
  shift_ = {};
  ++foreign_version_;
}

// A member that is the bridge no longer still completes its streams.
void DatacenterLinks::SetLayout(const internal::BridgeLayout& layout, Time now) {
  const bool was_bridge = is_bridge();
  const bool has_exported = exports();
  bridge_ = layout.bridge;
  if (is_bridge() != was_bridge) {
    was_bridge ? shift_.LoseRole(!ForeignInterests().empty(), now) : shift_.GainRole(now);
    ++foreign_version_;
  }
  if (!exports()) DropInterests();
  for (auto next = links_.begin(); next != links_.end();) {
    Link& link = next->second;
    // The stream of a bridge that returns continues, so the receiver would not notice the gap.
    if (is_bridge() && !has_exported && link.has_carried) link.stream.Interrupt();
    if (!is_bridge()) link.version = link.told = link.confirmed = 0;
    next = layout.gateways.contains(next->first) ? std::next(next) : Remove(next);
  }
  if (!is_bridge()) return;
  for (const auto& [name, gateways] : layout.gateways) {
    (links_.contains(name) ? links_.at(name) : Add(name, now)).gateways = gateways;
  }
}

void DatacenterLinks::Shift(const OtherBridges& others, Time now) {
  bool knows_all = true;
  for (auto& [name, link] : links_) {
    knows_all = knows_all && link.version != 0;
    // A former bridge gets no greetings, so only a stream without an answer shows a silence.
    if (!is_bridge() && (link.stream.idle() || shift_.holds())) link.heard_at = now;
  }
  const std::pair before(shift_.learns(), shift_.retires());
  shift_.Update({is_bridge(), others, knows_all, HasSentAll(now)}, now);
  if (before != std::pair(shift_.learns(), shift_.retires())) ++foreign_version_;
  if (!exports()) DropInterests();
}

bool DatacenterLinks::HasSentAll(Time now) const {
  return std::ranges::all_of(links_, [&](const auto& entry) {
    return entry.second.stream.idle() || IsSilent(entry.second, now);
  });
}

// The streams of a bridge that has no successor may never be idle.
Duration DatacenterLinks::ExportWait(Time now) const {
  if (!shift_.retires() && HasSentAll(now)) return Duration::zero();
  return is_bridge() && !shift_.holds() ? kNewsTime : BridgeShift::kRetirementMax;
}

DatacenterLinks::Link& DatacenterLinks::Add(const std::string& datacenter, Time now) {
  return links_.try_emplace(datacenter, random_->Next() | 1, now).first->second;
}

DatacenterLinks::Links::iterator DatacenterLinks::Remove(Links::iterator link) {
  unconfirmed_ += link->second.stream.size();
  SetInterests(link->second, {});
  return links_.erase(link);
}

// ---- Interests

void DatacenterLinks::SetInterests(std::vector<Interest> interests) {
  if (interests == interests_) return;
  interests_ = std::move(interests);
  ++version_;
}

void DatacenterLinks::SetInterests(Link& link, std::vector<Interest> interests) {
  if (interests == link.interests) return;
  for (const Interest& old : link.interests) index_.Remove(old.pattern, {&link, &old});
  link.interests = std::move(interests);
  for (const Interest& added : link.interests) index_.Add(added.pattern, {&link, &added});
  ++foreign_version_;
}

void DatacenterLinks::DropInterests() {
  for (auto& [name, link] : links_) SetInterests(link, {});
}

std::vector<Interest> DatacenterLinks::ForeignInterests() const {
  if (shift_.learns()) return {};
  InterestSum sum;
  for (const auto& [name, link] : links_) {
    for (const Interest& interest : link.interests) sum.Add(interest);
  }
  std::vector<Interest> interests = sum.Announced();
  if (shift_.retires()) interests.push_back(RetirementMark());
  return interests;
}

size_t DatacenterLinks::CountSubscribers(std::string_view topic, std::string_view type) const {
  std::map<const Link*, size_t> most;
  index_.ForEachMatch(topic, [&](const Target& target) {
    if (!Fits(*target.second, type)) return;
    most[target.first] = std::max<size_t>(most[target.first], target.second->processes);
  });
  size_t sum = 0;
  for (const auto& [link, processes] : most) sum += processes;
  return sum;
}

// ---- Greetings

bool DatacenterLinks::NeedsGreetings(const Link& link) const {
  return is_bridge() && (link.confirmed != version_ || !interests_.empty() ||
                         !link.interests.empty() || !link.stream.idle());
}

std::string DatacenterLinks::Greeting(const Link& link, bool complete, bool is_answer) const {
  BridgePacket packet;
  BridgeGreeting& greeting = *packet.mutable_greeting();
  greeting.set_bridge(address_);
  greeting.set_version(version_);
  greeting.set_known(link.version);
  greeting.set_complete(complete);
  greeting.set_is_answer(is_answer);
  if (complete) {
    for (const Interest& interest : interests_) greeting.add_interests(interest.Encode());
  }
  return packet.SerializeAsString();
}

// While its bridge is unknown or silent, the gateways of a datacenter are asked for it in turn.
void DatacenterLinks::Greet(Link& link, Time now, Packets* out) {
  const bool has_news = link.told != version_;
  const Duration pause = has_news ? topic_limits::kProbeInterval : topic_limits::kGreetingInterval;
  if (!NeedsGreetings(link) || link.greeted_at > now - pause) return;
  link.greeted_at = now;
  link.told = version_;
  link.was_pointed = false;
  const std::string greeting = Greeting(link, has_news, /*is_answer=*/false);
  if (!link.address.empty()) out->push_back({link.address, greeting});
  if (link.gateways.empty() || (!link.address.empty() && !IsSilent(link, now))) return;
  const std::string& gateway = link.gateways[link.next_gateway++ % link.gateways.size()];
  if (gateway != link.address) out->push_back({gateway, greeting});
}

// One pointer is followed per greeting, because two members may point at each other.
void DatacenterLinks::OnGreeting(Link& link, const std::string& from,
                                 const BridgeGreeting& greeting, Time now, Packets* out) {
  if (greeting.bridge() != from) {
    if (greeting.bridge().empty() || std::exchange(link.was_pointed, true)) return;
    return out->push_back(
        {greeting.bridge(), Greeting(link, /*complete=*/true, /*is_answer=*/false)});
  }
  link.address = from;
  link.heard_at = now;
  link.confirmed = greeting.known();
  if (greeting.complete()) {
    InterestSum sum;  // keeps them within the limits
    for (const std::string& text : greeting.interests()) {
      if (const std::optional<Interest> interest = Interest::Decode(text)) sum.Add(*interest);
    }
    SetInterests(link, sum.Announced());
    link.version = greeting.version();
  }
  const bool is_behind = link.confirmed != version_;
  if (!greeting.is_answer() || greeting.complete() || is_behind ||
      link.version != greeting.version()) {
    out->push_back({from, Greeting(link, is_behind, /*is_answer=*/true)});
  }
}

// ---- Streams

size_t DatacenterLinks::Export(Publication publication) {
  if (!exports()) {
    if (publication.lost == 0) ++dropped_;
    return 0;
  }
  ++exports_;
  std::string publisher;
  Entry entry;
  size_t queued = 0;
  publication.outbound = false;
  publication.log_sequence = 0;  // each datacenter has its own log
  const auto queue = [&](Link& link) {
    if (std::exchange(link.matched, exports_) == exports_) return;
    link.has_carried = true;
    if (publication.lost > 0 || link.stream.full()) {
      link.stream.Lose(publication);
      if (publication.lost > 0) return;  // the publisher has counted them
      ++link.dropped;
      ++dropped_;
      return;
    }
    if (entry == nullptr) {
      publisher =
          datacenter_ + "/" + std::string(publication.node.empty() ? node_ : publication.node);
      publication.publisher =
          std::string_view(publisher).substr(0, topic_limits::kPublisherBytesMax);
      entry = EncodeEntry(publication);
    }
    link.stream.Push(entry);
    ++queued;
  };
  if (publication.topic.empty()) {
    for (auto& [name, link] : links_) {
      if (!link.interests.empty()) queue(link);
    }
    return queued;
  }
  index_.ForEachMatch(publication.topic, [&](const Target& target) {
    if (Fits(*target.second, publication.type)) queue(*target.first);
  });
  return queued;
}

void DatacenterLinks::Interrupt() {
  for (auto& [name, link] : links_) {
    if (link.has_carried && !link.interests.empty()) link.stream.Interrupt();
  }
}

void DatacenterLinks::OnPacket(const std::string& datacenter, const std::string& from,
                               BridgePacket& packet, InStreams::Deliver import, Time now,
                               Packets* out) {
  const auto found = links_.find(datacenter);
  Link* const link = found == links_.end() ? nullptr : &found->second;
  if (packet.stream().has_ack()) {
    const auto again = link != nullptr ? link->stream.OnAck(packet.stream()) : std::nullopt;
    if (!again.has_value()) return;
    resent_ += *again;
    link->heard_at = now;
    if (!is_bridge()) link->address = from;
    return;
  }
  if (!is_bridge()) {
    // The bridge at the other end may change while this one completes its stream.
    if (link != nullptr && !packet.greeting().bridge().empty()) {
      link->address = packet.greeting().bridge();
    }
    if (packet.greeting().is_answer()) return;
    BridgePacket pointer;
    pointer.mutable_greeting()->set_bridge(bridge_);
    pointer.mutable_greeting()->set_is_answer(true);
    return out->push_back({from, pointer.SerializeAsString()});
  }
  if (link == nullptr) return;  // its record has not arrived yet, and it will ask again
  if (packet.has_greeting()) return OnGreeting(*link, from, packet.greeting(), now, out);
  if (!InStreams::IsValid(packet.stream())) return;
  // Messages that the former stream had not delivered are lost.
  const uint64_t former = std::exchange(link->inbound, packet.stream().stream());
  if (former != 0 && former != link->inbound) import({.interrupted = true});
  out->push_back({from, Wrap(inbound_.OnPacket({}, *packet.mutable_stream(), import).bytes)});
}

void DatacenterLinks::Pump(Time now, Packets* out) {
  for (auto& [name, link] : links_) {
    Greet(link, now, out);
    if (link.address.empty() || link.stream.idle() || shift_.holds()) continue;
    while (const auto packet = link.stream.NextPacket(node_, topic_limits::kPacketBytes)) {
      out->push_back({link.address, Wrap(*packet)});
      link.probed_at = now;
    }
  }
}

// A former bridge does not greet, so its probes search for a receiver that has changed.
void DatacenterLinks::Probe(Link& link, Time now, Packets* out) const {
  const Duration pause =
      IsSilent(link, now) ? topic_limits::kGreetingInterval : topic_limits::kProbeInterval;
  if (link.stream.idle() || link.address.empty() || shift_.holds()) return;
  if (link.probed_at > now - pause) return;
  link.probed_at = now;
  const std::string probe = Wrap(link.stream.Probe(node_));
  out->push_back({link.address, probe});
  if (is_bridge() || link.gateways.empty() || now - link.heard_at < 2 * pause) return;
  out->push_back({link.gateways[link.next_gateway++ % link.gateways.size()], probe});
}

void DatacenterLinks::Tick(InStreams::Deliver import, Time now, Packets* out) {
  for (auto next = links_.begin(); next != links_.end();) {
    Link& link = next->second;
    if (!is_bridge() && !shifts() && (IsSilent(link, now) || link.stream.idle())) {
      next = Remove(next);
      continue;
    }
    const Duration silence = now - link.heard_at;
    if (interests_.empty()) link.inbound = 0;
    if (silence >= topic_limits::kDatacenterSilenceMax && std::exchange(link.inbound, 0) != 0) {
      import({.interrupted = true});
    }
    Probe(link, now, out);
    const auto current = next++;
    if (silence < topic_limits::kStreamRetention || (link.interests.empty() && link.stream.idle()))
      continue;
    const std::string name = current->first;
    std::vector<std::string> gateways = std::move(link.gateways);
    Remove(current);
    Add(name, now).gateways = std::move(gateways);
  }
}

bool DatacenterLinks::busy() const {
  return shifts() || std::ranges::any_of(links_, [this](const auto& entry) {
           return !is_bridge() || NeedsGreetings(entry.second);
         });
}

void DatacenterLinks::AddTo(Time now, TopicStats* stats) const {
  stats->dropped += dropped_;
  stats->resent += resent_;
  stats->unconfirmed += unconfirmed_;
  for (const auto& [name, link] : links_) {
    if (link.interests.empty() && link.stream.idle()) continue;
    TopicStats::Member& member = stats->members.emplace_back();
    member = {.node = name + "/",
              .reachable = !IsSilent(link, now),
              .queued = link.stream.size(),
              .dropped = link.dropped};
    for (const Interest& interest : link.interests) member.patterns.push_back(interest.pattern);
  }
}

}  // namespace quern::topic
