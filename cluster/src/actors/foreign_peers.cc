#include "actors/foreign_peers.h"

#include <algorithm>
#include <utility>

#include "member/member_list.h"
#include "quern/cluster/node_extension.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

constexpr Duration kCheckEvery = std::chrono::seconds(1);
constexpr Duration kProbeTimeout = std::chrono::seconds(2);
constexpr Duration kGatewayPatience = std::chrono::seconds(5);
// The silence of a node in a lost datacenter after which its actors count as lost, and after which its
// own watches are forgotten. By then it has noticed the end of its connections, and will repeat them.
constexpr Duration kLostAfter = std::chrono::seconds(10);
constexpr Duration kForgottenAfter = std::chrono::seconds(30);
constexpr size_t kGoneMax = 256;

}  // namespace

void ForeignPeers::Follow(const remoting::PeerAddress& process) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  const remoting::ProcessId& id = process.process_id;
  if (context_.options.extension == nullptr || process.address.empty() || IsMember(id)) return;
  if (!peers_.contains(id)) {
    if (std::ranges::count(gone_, id) > 0) return;
    peers_[id] = {.address = process, .silent_since = context_.options.clock->Now()};
  }
  CheckLater();
}

// A datacenter that does not answer delays the verdict by at most a lease.
bool ForeignPeers::MayLive(const remoting::ProcessId& process) const {
  const auto found = peers_.find(process);
  if (found == peers_.end()) return false;
  const Peer& peer = found->second;
  if (!peer.datacenter.empty()) return true;
  const auto may_have_it = [&peer](const std::string& one) {
    return !peer.denied_by.contains(one);
  };
  return SilenceOf(peer) < context_.options.lease.length &&
         std::ranges::any_of(context_.options.extension->LivingDatacenters(), may_have_it);
}

void ForeignPeers::OnGone(const remoting::ProcessId& process) {
  if (gone_.size() == kGoneMax) gone_.pop_front();
  gone_.push_back(process);
}

void ForeignPeers::OnSessionUp(const remoting::NodeIdentity& node) {
  if (context_.options.extension == nullptr) return;
  Peer& peer = peers_[node.process_id];
  peer.address = {node.advertised_address, node.process_id};
  peer.datacenter = node.datacenter;
  peer.incarnation = std::max(peer.incarnation, node.incarnation);
  peer.connected = true;
  peer.silent_since.reset();
  watches_.Renew(node.process_id);
  if (HasWatches(node.process_id)) CheckLater();  // Follow() has skipped it if it counted as gone
}

void ForeignPeers::OnSessionDown(const remoting::ProcessId& process) {
  const auto found = peers_.find(process);
  if (found == peers_.end()) return;
  if (!HasWatches(process)) return void(peers_.erase(found));
  Peer& peer = found->second;
  peer.connected = false;
  if (!peer.silent_since) peer.silent_since = context_.options.clock->Now();
}

bool ForeignPeers::IsMember(const remoting::ProcessId& process) const {
  return context_.view != nullptr && context_.view->Find(process) != nullptr;
}

bool ForeignPeers::HasWatches(const remoting::ProcessId& process) const {
  return !IsMember(process) && (watches_.Has(process) || watchers_.Has(process));
}

bool ForeignPeers::Lives(const std::string& datacenter) const {
  return std::ranges::count(context_.options.extension->LivingDatacenters(), datacenter) > 0;
}

Duration ForeignPeers::SilenceOf(const Peer& peer) const {
  return peer.silent_since ? context_.options.clock->Now() - *peer.silent_since : Duration::zero();
}

void ForeignPeers::CheckLater() {
  if (std::exchange(check_is_due_, true)) return;
  context_.io->PostAfter(kCheckEvery, [this] {
    check_is_due_ = false;
    if (!stopped_) Check();
  });
}

void ForeignPeers::Check() {
  std::erase_if(
      peers_, [this](const auto& one) { return !one.second.connected && !HasWatches(one.first); });
  const std::vector<std::string> living = context_.options.extension->LivingDatacenters();
  std::set<std::string> wanted;
  for (auto& [process, peer] : peers_) {
    if (!HasWatches(process)) continue;
    CheckLater();
    if (peer.datacenter.empty()) {
      wanted.insert(living.begin(), living.end());
      continue;
    }
    const bool lives = std::ranges::count(living, peer.datacenter) > 0;
    if (lives) wanted.insert(peer.datacenter);
    if (!lives || peer.silent_since) Probe(peer);
  }
  std::erase_if(members_,
                [&](const auto& one) { return !one.second.asking && !wanted.contains(one.first); });
  for (const std::string& datacenter : wanted) AskForMembers(datacenter);
}

// Any request will do. It also opens the connection again after a cut.
void ForeignPeers::Probe(Peer& peer) {
  if (std::exchange(peer.probing, true)) return;
  const auto known = members_.find(peer.datacenter);
  const ViewPtr view = known == members_.end() ? nullptr : known->second.view;
  const auto done = [this, process = peer.address.process_id,
                     began = context_.options.clock->Now()](const auto& answer) {
    OnProbed(process, began, answer.ok());
  };
  context_.network->CallSystem(peer.address, MembersRequestFor(view), kProbeTimeout, done);
}

void ForeignPeers::OnProbed(const remoting::ProcessId& process, Time began, bool answered) {
  const auto found = peers_.find(process);
  if (stopped_ || found == peers_.end()) return;
  Peer& peer = found->second;
  peer.probing = false;
  if (answered) return peer.silent_since.reset();
  if (!peer.silent_since) peer.silent_since = began;
  const Duration silence = SilenceOf(peer);
  const bool has_ended = !peer.connected && context_.options.extension->IsInactive(peer.datacenter);
  if (!has_ended && (silence < kLostAfter || Lives(peer.datacenter))) return;
  if (silence >= kForgottenAfter && !peer.connected) watchers_.ForgetProcess(process);
  watches_.ForgetProcess(process);
}

void ForeignPeers::AskForMembers(const std::string& datacenter) {
  Members& members = members_[datacenter];
  if (std::exchange(members.asking, true)) return;
  const auto done = [this, datacenter](const StatusOr<remoting::SystemBody>& answer) {
    Members& asked = members_[datacenter];
    asked.asking = false;
    const StatusOr<ViewPtr> view = ReadMembers(answer);
    if (stopped_ || !view.ok()) return;
    if (*view != nullptr) asked.view = *view;
    if (asked.view != nullptr) OnMembers(datacenter, *asked.view);
  };
  context_.options.extension->CallDatacenter(datacenter, MembersRequestFor(members.view),
                                             context_.options.clock->Now() + kGatewayPatience,
                                             done);
}

// A gateway may have a view from before a node has joined. The versions also begin again when a
// datacenter is rebuilt, and only the silence of its former nodes shows that.
void ForeignPeers::OnMembers(const std::string& datacenter, const View& view) {
  std::vector<remoting::ProcessId> gone;
  for (auto& [process, peer] : peers_) {
    if (!HasWatches(process)) continue;
    if (const Member* member = view.Find(process)) {
      peer.datacenter = datacenter;
      peer.incarnation = member->incarnation;
    } else if (peer.datacenter.empty()) {
      peer.denied_by.insert(datacenter);
    } else if (peer.datacenter == datacenter) {
      const bool is_later = peer.incarnation != 0 && view.version >= peer.incarnation;
      if (is_later || SilenceOf(peer) >= kLostAfter) gone.push_back(process);
    }
  }
  for (const remoting::ProcessId& process : gone) {
    OnGone(process);
    watches_.ForgetProcess(process);
    watchers_.ForgetProcess(process);
  }
}

}  // namespace quern::cluster
