#include "coordination/node_locks.h"

#include <algorithm>
#include <utility>

#include "coordination/own_session.h"
#include "coordination/session_peers.h"
#include "quern/cluster/protocol_message.h"

namespace quern::cluster {
namespace {

// Global locks keep their keys through a recovery, because older versions know no others.
constexpr uint64_t kGlobalStoreId = 0;
// So many of the oldest members end the session of a member that was removed.
constexpr int kWitnesses = 2;

}  // namespace

struct NodeLocks::Global {
  Global(LockService& service, const LockNode& node)
      : records(node),
        peers(records, [this] { table.Reconsider(); }),
        session(
            records, [this] { return table.in_use(); }, [this] { Update(); }),
        table(service, node, peers, [this] { session.Use(); }) {}

  // The lease comes first, so that holders learn of its end before that of their session.
  void Update() {
    table.OnServingUntil(std::min(serving_until, session.valid_until()));
    table.OnSession(session.number(), session.opening());
  }

  SessionRecords records;
  SessionPeers peers;
  OwnSession session;
  LockTable table;
  Time serving_until = Time::min();  // the node's lease
};

NodeLocks::NodeLocks(LockService& service, const LockNode& node,
                     std::function<void(uint64_t)> fetch_view)
    : service_(service),
      node_(node),
      members_(std::move(fetch_view)),
      table_(service, node, members_) {}

NodeLocks::~NodeLocks() = default;

void NodeLocks::ShareWithOtherDatacenters(const std::string& datacenter, ControlPlane& plane,
                                          uint64_t incarnation) {
  if (ends_) return;
  global_ = std::make_unique<Global>(service_, LockNode{.cluster = node_.cluster,
                                                        .datacenter = datacenter,
                                                        .name = node_.name,
                                                        .process = node_.process,
                                                        .store = {kGlobalStoreId, incarnation},
                                                        .lease = node_.lease,
                                                        .plane = plane,
                                                        .executor = node_.executor,
                                                        .network = node_.network,
                                                        .clock = node_.clock,
                                                        .random = node_.random,
                                                        .logger = node_.logger,
                                                        .post = node_.post});
  if (frozen_) global_->table.OnFrozen();
  global_->table.eraser().SetEnabled(retires_);
  global_->serving_until = serving_until_;
  global_->Update();
  if (view_ != nullptr) global_->table.OnView(view_);
}

void NodeLocks::EndSharing() { global_.reset(); }

void NodeLocks::OnView(const ViewPtr& view) {
  members_.OnView(view);
  const ViewPtr before = std::exchange(view_, view);
  if (global_ != nullptr) {
    global_->table.OnView(view);
    if (before != nullptr) EndSessionsOfRemoved(*before, *view);
  }
  table_.OnView(view);
}

// The views of a store that has lost writes prove nothing about the leases of their former members.
void NodeLocks::EndSessionsOfRemoved(const View& before, const View& now) {
  const auto self = std::ranges::find(now.members, node_.process, &Member::process_id);
  if (frozen_ || node_.plane.store_recreated() || self == now.members.end() ||
      std::ranges::count(now.members.begin(), self, true, &Member::knows_homes) >= kWitnesses) {
    return;
  }
  for (const Member& member : before.members) {
    if (now.Find(member.process_id) == nullptr)
      global_->peers.OnRemoved(ToBytes(member.process_id));
  }
}

void NodeLocks::OnServingUntil(Time until) {
  serving_until_ = until;
  table_.OnServingUntil(until);
  if (global_ == nullptr) return;
  global_->serving_until = until;
  global_->Update();
}

void NodeLocks::OnEvicted(const Status& why) {
  ends_ = true;
  table_.OnEvicted(why);
  if (global_ != nullptr) global_->table.OnEvicted(why);
}

void NodeLocks::UpdateErasers() {
  retires_ = !ends_;
  table_.eraser().SetEnabled(retires_);
  if (global_ != nullptr) global_->table.eraser().SetEnabled(retires_);
}

void NodeLocks::OnFrozen() {
  frozen_ = true;
  table_.OnFrozen();
  if (global_ != nullptr) global_->table.OnFrozen();
}

// The last member of a datacenter has no witness, so each node ends its own session.
bool NodeLocks::GiveUp() {
  ends_ = true;
  const bool released = table_.GiveUp();
  if (global_ == nullptr) return released;
  return global_->table.GiveUp() && global_->session.Close() && released;
}

bool NodeLocks::Handles(std::string_view type) {
  return type == v1::LockOffer::descriptor()->full_name() ||
         type == v1::GrantCheck::descriptor()->full_name();
}

void NodeLocks::OnMessage(const remoting::SystemBody& body,
                          const remoting::NetworkHandler::ReplySystem& reply) {
  const auto table_of = [this](const std::string& key) -> LockTable& {
    return global_ != nullptr && global_->table.Has(key) ? global_->table : table_;
  };
  if (const StatusOr<v1::LockOffer> offer = Unpack<v1::LockOffer>(body); offer.ok()) {
    return table_of(offer->key()).OnOffer(*offer);
  }
  if (!reply) return;
  const StatusOr<v1::GrantCheck> check = Unpack<v1::GrantCheck>(body);
  const Status confirmed = check.ok() ? table_of(check->key()).Confirm(*check) : check.status();
  confirmed.ok() ? reply(body) : reply(confirmed);
}

}  // namespace quern::cluster
