#include "quern/testing/sim_node.h"

#include <algorithm>
#include <utility>

#include "blind_saves.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/cluster/wire_convert.h"
#include "sim_caller.h"

namespace quern::testing {
namespace {

constexpr Duration kRetryEvery = std::chrono::milliseconds(20);
constexpr Duration kJoinTimeout = std::chrono::seconds(30);
constexpr cluster::StoreIdentity kFixedStore{42, 1};

uint64_t NameHash(std::string_view name) { return StableHash(GrainId("node", name), 0); }

remoting::ProcessId NewProcess(Random& random) {
  remoting::ProcessId process{};
  for (uint8_t& byte : process) byte = static_cast<uint8_t>(random.Next());
  return process;
}

std::unique_ptr<SimPlane> Connect(const SimWorld& world, std::string link, Executor& executor) {
  return std::make_unique<SimPlane>(world.store, std::move(link), executor, world.store_log);
}

}  // namespace

SimNode::SimNode(SimWorld world, std::string name, uint64_t seed, const SimNode* twin_of)
    : world_(world),
      name_(std::move(name)),
      member_name_(twin_of != nullptr ? twin_of->member_name_ : name_),
      machine_(world.options.new_hosts ? std::to_string(seed) : name_),
      host_name_(twin_of != nullptr ? twin_of->host_name_ : machine_),
      random_(SeededRandom(seed ^ NameHash(name_))),
      executor_(world_.time.NewNodeExecutor()),
      records_(Connect(world_, name_, *executor_)),
      leases_(Connect(world_, name_ + ".lease", *executor_)),
      state_records_(Connect(world_, name_ + ".state", *executor_)),
      blind_(world_.options.blind_saves ? std::make_unique<BlindSaves>(*state_records_) : nullptr) {
  cluster::ControlPlane& plane =
      blind_ ? *blind_ : static_cast<cluster::ControlPlane&>(*state_records_);
  if (world_.options.guards_store) {
    guard_ = cluster::StoreGuard::Start(plane, *executor_,
                                        {.cluster = "sim",
                                         .audit_every = world_.options.lease.length / 4,
                                         .clock = &world_.time,
                                         .random = random_.get()});
  }
  state_ = std::make_unique<cluster::ControlPlaneStateStore>(
      plane, *executor_,
      cluster::ControlPlaneStateStoreOptions{.cluster = "sim",
                                             .writer = name_,
                                             .clock = &world_.time,
                                             .random = random_.get(),
                                             .guard = guard_});
  host_ = std::make_unique<SimHost>(name_, world_.time, *executor_, random_->Fork("host"), *state_,
                                    world_.oracles);
  host_->on_deactivated = [this](const GrainId& id, const Epoch& epoch) {
    if (directory_ != nullptr) directory_->OnDeactivated(id, epoch);
  };
  caller_ = std::make_unique<SimCaller>(*this, world_);
  OpenEndpoint();
  CreateProtocols(kFixedStore);
}

void SimNode::CreateProtocols(const cluster::StoreIdentity& store) {
  if (directory_ != nullptr) directory_->Close();
  cluster::DirectoryOptions directory;
  directory.self = process();
  directory.placement_of = [this](std::string_view) {
    return cluster::Placement{world_.options.placement, ""};
  };
  directory.moves_per_second = world_.options.moves_per_second;
  directory.call_timeout = world_.options.call_timeout;
  directory.retry_max = std::chrono::milliseconds(100);
  directory.ended_epochs_max = world_.options.ended_epochs_max;
  directory_ = std::make_unique<cluster::GrainDirectory>(directory, *executor_, world_.time,
                                                         *random_, NullLogger(), this);
  cluster::MembershipOptions membership;
  membership.cluster_id = "sim";
  membership.store = store;
  membership.self = Self();
  membership.lease = world_.options.lease;
  membership.partition_count = world_.options.partitions;
  if (world_.options.recovers && store != kFixedStore) {
    for (const auto* plane : {&records_, &leases_, &state_records_}) (*plane)->ForgetLostWrites();
    membership.ends_with_store = true;
    membership.store_lost_writes = [this] { return records_->store_recreated(); };
    if (store.number > 1) ++world_.counts.joins_after_recovery;
  }
  membership.record_timeout = std::chrono::milliseconds(200);
  membership.silent_members_are_gone = silent_are_gone_;
  membership.trust_connection_resets = world_.options.exit_provable;
  membership_ = std::make_unique<cluster::Membership>(
      membership, *records_, *leases_, *executor_, world_.time, *random_, NullLogger(), this, this);
}

SimNode::~SimNode() {
  world_.net.Close(process());
  world_.oracles.Died(process());
  membership_.reset();
  directory_.reset();
  if (guard_ != nullptr) guard_->Stop();  // a claim that waits for it would keep it alive
}

void SimNode::OpenEndpoint() {
  auto endpoint = std::make_unique<SimEndpoint>();
  endpoint->identity.cluster_id = "sim";
  endpoint->identity.node_id = name_;
  endpoint->identity.process_id = NewProcess(*random_);
  endpoint->identity.advertised_address = name_ + ":" + std::to_string(++processes_);
  endpoint->executor = executor_.get();
  endpoint->on_message = [this](const remoting::NodeIdentity& from, remoting::SystemBody body,
                                remoting::NetworkHandler::ReplySystem reply) {
    OnMessage(from, body, reply);
  };
  endpoint->on_session_up = [this](const remoting::NodeIdentity& peer) {
    membership_->OnSessionUp(peer);
  };
  endpoint->on_session_down = [this](const remoting::SessionEnd& end) {
    membership_->OnSessionDown(end);
  };
  endpoint_ = std::move(endpoint);
  world_.net.Open(endpoint_.get());
  host_->SetProcess(process());
}

const remoting::PeerAddress SimNode::peer() const {
  return {endpoint_->identity.advertised_address, process()};
}

cluster::Member SimNode::Self() const {
  cluster::Member self;
  self.node_id = member_name_;
  self.process_id = process();
  self.address = self.bound_address = endpoint_->identity.advertised_address;
  self.kinds = {"sim"};
  self.gossips = true;
  self.protocol_max = cluster::kProtocolLevelMax;
  self.host_name = host_name_;
  self.boot_id = machine_;
  self.exit_provable = world_.options.exit_provable;
  return self;
}

void SimNode::Join() {
  const auto joined = std::bind_front(&SimNode::OnJoined, this);
  if (!world_.options.opens_store) return membership_->Join(kJoinTimeout, joined);
  const auto opened = [this, joined](const StatusOr<cluster::StoreIdentity>& store) {
    if (!store.ok()) return joined(store.status());
    CreateProtocols(*store);
    membership_->Join(kJoinTimeout, joined);
  };
  cluster::OpenStoreIncarnation(
      *records_, *executor_, {.cluster = "sim", .clock = &world_.time, .random = random_.get()},
      [&executor = *executor_, opened](const StatusOr<cluster::StoreIdentity>& store) {
        executor.Post([opened, store] { opened(store); });
      });
}

void SimNode::OnJoined(const Status& status) {
  last_join_ = status;
  if (!status.ok()) JoinAgain();
}

void SimNode::JoinAgain() {
  executor_->PostAfter(kRetryEvery, [this] {
    left_ = leaving_;  // evicted while it was leaving
    if (left_) return;
    world_.net.Close(process());
    world_.oracles.Closed(process());
    OpenEndpoint();
    for (const ActivationInfo& hosted : directory_->hosted()) host_->Deactivate(hosted.id);
    if (membership_->former_store().identity != kFixedStore) {
      former_store_ = membership_->former_store();
    }
    CreateProtocols(kFixedStore);  // with opens_store, idle until the store is open
    if (!world_.options.recovers) return Join();
    recovery_ = std::make_unique<cluster::StoreRecovery>(
        *records_, *executor_,
        cluster::StoreRecoveryOptions{.cluster = "sim",
                                      .former = former_store_,
                                      .clock = &world_.time,
                                      .random = random_.get(),
                                      .silent_members_are_gone = silent_are_gone_});
    recovery_->Start([this](const auto&...) { Join(); });
  });
}

void SimNode::Leave() {
  if (leaving_) return;
  leaving_ = true;
  membership_->Leave([this](const Status& status) {
    if (status.ok()) return Drain();
    leaving_ = false;
  });
}

bool SimNode::half_left() const {
  const cluster::ViewPtr view = membership_->view();
  const cluster::Member* self = view == nullptr ? nullptr : view->Find(process());
  return !leaving_ && self != nullptr && self->state == cluster::MemberState::kLeaving;
}

void SimNode::Drain() {
  for (const GrainId& id : host_->active()) host_->Deactivate(id);
  if (directory_->stats().hosted > 0) {
    executor_->PostAfter(kRetryEvery, [this] { Drain(); });
    return;
  }
  world_.oracles.Closed(process());
  membership_->Close([this](const Status&) { left_ = true; });
}

bool SimNode::MayServe() const { return world_.time.Now() < membership_->serving_until(); }

bool SimNode::IsServing() const {
  const cluster::ViewPtr view = membership_->view();
  const cluster::Member* self = view == nullptr ? nullptr : view->Find(process());
  return self != nullptr && self->state == cluster::MemberState::kActive && MayServe();
}

std::string SimNode::Describe() const {
  const cluster::ViewPtr view = membership_->view();
  const cluster::Member* self = view == nullptr ? nullptr : view->Find(process());
  std::string text = view == nullptr ? "no view" : "view " + std::to_string(view->version);
  text +=
      self == nullptr ? ", not in it" : ", " + std::string(cluster::MemberStateName(self->state));
  text += MayServe() ? ", leased" : ", no lease";
  text += frozen() ? ", frozen" : "";
  text += leaving_ ? ", leaving" : "";
  text += left_ ? ", left" : "";
  return text + ", evicted " + std::to_string(evictions_) +
         " times, last join: " + last_join_.ToString();
}

void SimNode::Ask(const GrainId& id, Duration timeout, std::function<void(Status)> done) {
  caller_->Ask(id, timeout, std::move(done));
}

void SimNode::OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                        const remoting::NetworkHandler::ReplySystem& reply) {
  if (cluster::Membership::Handles(body.type)) {
    return membership_->OnMessage(from, body);
  }
  if (cluster::GrainDirectory::Handles(body.type)) return directory_->OnMessage(from, body, reply);
  cluster::v1::ActivateRequest ask;
  if (body.type != SimCaller::kAskType || !ask.ParseFromString(body.bytes) || !reply) return;
  host_->Serve(GrainId(ask.grain().kind(), ask.grain().key()), cluster::FromProto(ask.epoch()),
               [reply](const Status& status) {
                 if (!status.ok()) return reply(status);
                 reply(remoting::SystemBody{SimCaller::kAskType, ""});
               });
}

// ---- Ports

void SimNode::SendToMember(const remoting::PeerAddress& to, remoting::SystemBody body) {
  if (body.type.find(".PeerLease") != std::string::npos) ++world_.counts.peer_lease_messages;
  world_.net.Send(process(), to, std::move(body));
}

void SimNode::ProbeMember(const remoting::PeerAddress& member, Duration timeout,
                          std::function<void(remoting::ProbeResult)> done) {
  world_.net.Probe(process(), member, timeout, std::move(done));
}

bool SimNode::ProcessIsGone(const cluster::Member& member) {
  return (world_.options.one_machine || member.boot_id == machine_) &&
         !world_.lives(member.process_id);
}

void SimNode::Send(const remoting::PeerAddress& to, remoting::SystemBody body) {
  world_.net.Send(process(), to, std::move(body));
}

void SimNode::Call(const remoting::PeerAddress& to, remoting::SystemBody body, Duration timeout,
                   CallDone done) {
  world_.net.Call(process(), to, std::move(body), timeout, std::move(done));
}

void SimNode::Activate(const GrainId& id, const Epoch& epoch, ActivateDone done) {
  host_->Activate(id, epoch, std::move(done));
}

void SimNode::Deactivate(const GrainId& id, const Status&) { host_->Deactivate(id); }

void SimNode::FetchView(uint64_t at_least) { membership_->OnHigherVersion(at_least); }

void SimNode::OnMoving(const GrainId&) {
  const bool drained = membership_->view()->Find(process())->drained;
  ++(drained ? world_.counts.moves_by_drains : world_.counts.moves_to_joiners);
}

// MembershipObserver

void SimNode::OnView(const cluster::ViewPtr& view, bool continuous) {
  world_.oracles.SeesView(name_, *view);
  directory_->OnView(view, continuous);
}

void SimNode::OnServingUntil(Time until) {
  host_->SetServingUntil(until);
  directory_->OnServingUntil(until);
  // A stop also ends what is left of an earlier peer lease, as after the revocation of a renewed lease.
  if (!on_peer_lease_ && until != Time::min()) return;
  world_.oracles.ServesOnPeers(process(), until, world_.options.lease.length);
}

void SimNode::OnPeerLease(Time latest_end) {
  const bool begins = latest_end != Time::min();
  if (begins && !on_peer_lease_) ++world_.counts.peer_leases;
  on_peer_lease_ = begins;
  directory_->SetOutage(begins);
}

void SimNode::OnEvicted(const Status&) {
  ++evictions_;
  ++world_.counts.evictions;
  world_.oracles.Trace(name_, "evicted");
  JoinAgain();
}

void SimNode::OnFrozen(const Status& why) {
  if (world_.store_log.losses == 0) {
    world_.oracles.Fail(name_ + " froze: " + std::string(why.message()));
  }
  directory_->Freeze();
}

}  // namespace quern::testing
