#include "member/node_gossip.h"

#include <algorithm>
#include <string>
#include <utility>

#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/simulated_node.h"
#include "quern/gossip/internal/wait.h"
#include "quern/gossip/limits.h"
#include "quern/gossip/options.h"
#include "quern/remoting/internal/address.h"
#include "quern/runtime/internal/cause.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

constexpr Duration kFirstJoinPatience = std::chrono::milliseconds(500);
constexpr Duration kFirstJoinPatienceWithKeys = std::chrono::seconds(3);
constexpr int kFirstJoinAttempts = 3;
// A new member joins by itself, and a failed one is usually evicted. Others look for it after this.
constexpr Duration kSeekPauseMin = std::chrono::seconds(1);
constexpr Duration kSeekPauseMax = std::chrono::seconds(8);
// The view names the members to contact, so gossip need not remember those that are gone.
constexpr Duration kRetentionMax = std::chrono::minutes(5);

// Returns the roles that fit into the tags of a member.
std::vector<std::string> TagsOf(const NodeOptions& options) {
  std::vector<std::string> tags;
  size_t bytes = 0;
  for (const std::string& role : options.roles) {
    bytes += role.size();
    if (tags.size() == gossip::limits::kTagsMax || bytes > gossip::limits::kTagsBytesMax) {
      options.logger->Log(LogLevel::kWarn,
                          "there are too many roles for the tags of gossip; filters will not find "
                          "this one and those after it",
                          {{"role", role}});
      break;
    }
    tags.push_back(role);
  }
  return tags;
}

// A proxy or a NAT that changes the port may not pass on UDP.
bool ChangesPort(const remoting::Network& network) {
  const auto bound = remoting::Address::Parse(network.bound_address());
  const auto advertised = remoting::Address::Parse(network.identity().advertised_address);
  return !bound.ok() || !advertised.ok() || bound->port != advertised->port;
}

gossip::GossipOptions OptionsOf(const NodeOptions& node, const remoting::Network& network) {
  gossip::GossipOptions options;
  options.cluster = node.cluster_id;
  if (node.node_id.size() <= gossip::limits::kNameBytesMax) options.name = node.node_id;
  options.tags = TagsOf(node);
  // Without a key, a datagram does not prove which user has sent it.
  options.transport.streams_only =
      node.gossip.streams_only || ChangesPort(network) || !node.security.beyond_loopback();
  options.transport.security = node.security;
  options.transport.wire = node.wire;
  options.inbox = node.gossip.inbox;
  options.expected_members = static_cast<size_t>(node.expected_members);
  options.timing = node.gossip.timing;
  options.timing.failed_retention = std::min(options.timing.failed_retention, kRetentionMax);
  options.timing.left_retention = std::min(options.timing.left_retention, kRetentionMax);
  options.logger = node.logger;
  return options;
}

bool IsLive(gossip::MemberState state) { return state <= gossip::MemberState::kSuspect; }

}  // namespace

Status NodeGossip::Start() {
  const NodeOptions& node = context_.options;
  gossip::HostedGossip::Parts parts{*context_.io, *context_.network, node.streams,
                                    std::bind_front(&NodeGossip::OnChange, this)};
  // The timers of a real I/O thread run in real time, whatever the clock of the node is.
  if (auto* simulated = dynamic_cast<SimulatedIo*>(context_.io.get())) {
    parts.clock = node.clock;
    parts.random = node.random;
    parts.simulated_wait = simulated->NewWait();
    if (!parts.simulated_wait) return absl::OkStatus();
  }
  if (parts.streams == nullptr) {
    parts.streams = std::make_shared<remoting::Streams>(remoting::Streams::Options{
        .client_rules = node.security.client_rules,
        .wait = parts.simulated_wait ? parts.simulated_wait : gossip::SuspendOrBlock});
  }
  gossip::GossipOptions options;
  context_.io->Run([&] { options = OptionsOf(node, *context_.network); });
  auto hosted = gossip::HostedGossip::Start(std::move(parts), std::move(options));
  if (!hosted.ok()) {
    return quern::internal::Reworded(hosted.status(),
                                     "gossip: " + std::string(hosted.status().message()));
  }
  context_.io->Run([&] {
    hosted_ = *std::move(hosted);
    running_ = true;
  });
  if (node.gossip.on_start) node.gossip.on_start(*gossip());
  return absl::OkStatus();
}

Status NodeGossip::AwaitPeers() {
  const bool has_keys = !context_.options.security.key_file.empty();
  RunAndWait(*context_.io, has_keys ? kFirstJoinPatienceWithKeys : kFirstJoinPatience,
             [this](const std::function<void()>& done) {
               if (!joining_) return done();
               met_ = done;
             });
  Status keys;
  context_.io->Run([&] {
    if (is_refused_ && !has_met_peers_) keys = CheckOwnKeys();
  });
  return keys;
}

Status NodeGossip::CheckOwnKeys() const {
  if (!context_.network->stats().closed.contains(remoting::CloseReason::kUnknownKey)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      "join as " + context_.options.node_id +
      ": the members dial with a key that this node does not have: give it their current key_file");
}

void NodeGossip::Destroy() {
  context_.io->Run([this] {
    running_ = false;
    ended_ = true;
  });
  hosted_.reset();
}

void NodeGossip::Leave() {
  if (running_) hosted_->Leave(absl::UnavailableError("the node of this member has left"));
}

void NodeGossip::OnEvicted() {
  if (!running_) return;
  hosted_->Halt(absl::UnavailableError(
      "the node of this member was evicted; call gossip() again once it has joined"));
}

void NodeGossip::OnRemoved(const Member& member) {
  if (!running_) return;
  const bool left = member.departs();
  hosted_->Ban({member.process_id},
               left ? gossip::MemberState::kLeft : gossip::MemberState::kFailed);
}

void NodeGossip::OnChange(gossip::MemberChange change, const gossip::Member& member) {
  using enum gossip::MemberChange;
  if (change == kUpdated || ended_) return;
  if (change == kRemoved) {
    states_.erase(member.id.bytes);
    return;
  }
  states_[member.id.bytes] = member.state;
  on_suspicion_(member.id.bytes, member.state != gossip::MemberState::kAlive);
  if (!IsLive(member.state)) SeekAfter(kSeekPauseMin);
}

// ---- Finding the members of the view

void NodeGossip::OnView() {
  if (context_.view->Find(context_.process_id) == nullptr) return;
  has_met_peers_ || failures_ > 0 ? SeekAfter(kSeekPauseMin) : Seek();
}

std::vector<const Member*> NodeGossip::Missing() const {
  std::vector<const Member*> missing;
  if (context_.view == nullptr) return missing;
  for (const Member& member : context_.view->members) {
    if (!member.gossips || member.process_id == context_.process_id) continue;
    const auto found = states_.find(member.process_id);
    const bool is_listed = found != states_.end() && IsLive(found->second);
    if (!is_listed && !member.departs()) missing.push_back(&member);
  }
  return missing;
}

void NodeGossip::SeekAfter(Duration pause) {
  if (timer_ != 0) return;
  timer_ = context_.io->PostAfter(pause, [this] {
    timer_ = 0;
    Seek();
  });
}

// One join brings the peer's whole list, so one attempt at a time is enough.
void NodeGossip::Seek() {
  if (joining_ || !running_ || stopped()) return;
  const std::vector<const Member*> missing = Missing();
  if (missing.empty()) {
    has_met_peers_ = true;
    return;
  }
  joining_ = true;
  hosted_->Join(missing[context_.options.random->Below(missing.size())]->address,
                [this](const Status& status) { OnJoined(status); });
}

void NodeGossip::OnJoined(const Status& status) {
  joining_ = false;
  failures_ = status.ok() ? 0 : failures_ + 1;
  has_met_peers_ |= status.ok();
  is_refused_ = absl::IsFailedPrecondition(status);
  if (!status.ok()) {
    context_.options.logger->Log(LogLevel::kDebug, "gossip has not reached a member of the view",
                                 {{"why", std::string(status.message())}});
  }
  if (!has_met_peers_ && failures_ < kFirstJoinAttempts) Seek();
  if (joining_) return;
  if (met_) std::exchange(met_, nullptr)();
  SeekAfter(support::Backoff(kSeekPauseMin, kSeekPauseMax).At(failures_));
}

}  // namespace quern::cluster
