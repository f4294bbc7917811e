#include "node/node_impl.h"

#include <utility>

#include "calls/route_flush.h"
#include "coordination/node_locks.h"
#include "member/self_description.h"
#include "node/loss_signals.h"
#include "node/node_options.h"
#include "node/outsider_requests.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/internal/locations_max.h"
#include "quern/cluster/network_host.h"
#include "quern/cluster/protocol_message.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/system.h"
#include "view/voters.h"

namespace quern::cluster {
namespace {

using quern::internal::GuardedCall;

// How long a member that left properly is still listened to, for its last replies and for tells
// that it forwards.
constexpr Duration kGoodbye = std::chrono::seconds(1);

}  // namespace

// ---- The beginning and the end

NodeImpl::NodeImpl(System& system, NodeOptions options, std::unique_ptr<SimulatedIo> io)
    : system_(system),
      context_{.options = std::move(options),
               .port = system.network_port(),
               .simulated = io != nullptr,
               .io = std::move(io)},
      gossip_(context_, [this](const remoting::ProcessId& process, bool suspected) {
        if (membership_ != nullptr) membership_->OnSuspicion(process, suspected);
      }) {}

NodeImpl::~NodeImpl() {
  if (seat_.has_value()) seat_->Leave();
  if (context_.scoped_io == nullptr) return;
  report_.Detach(this);
  gossip_.Destroy();
  context_.scoped_io->Stop();
  context_.io->Run([this] {
    address_watch_.reset();
    retirement_.reset();
    fitness_.reset();
    if (caller_ != nullptr) caller_->Stop();
    if (placer_ != nullptr) placer_->Close();
    if (actors_ != nullptr) actors_->Stop();
    if (directory_ != nullptr) directory_->Close();  // peers repeat their requests at other members
    directory_.reset();
    relocator_.reset();
    locks_.reset();
    membership_.reset();
    if (leave_ != nullptr) leave_->Stop();
    if (context_.network != nullptr) context_.network->Stop();
    context_.network.reset();
  });
  context_.io->Stop();
}

Status NodeImpl::TakeSeat() {
  StatusOr<NetworkSeat> seat =
      NetworkSeat::Take(system_, {.name = "node " + options_.node_id, .has_lease = true});
  if (!seat.ok()) return seat.status();
  seat_.emplace(*std::move(seat));
  system_.Service<LockService>().Expect(options_.expected_members, options_.extension != nullptr);
  return absl::OkStatus();
}

Status NodeImpl::StartSimulated(std::function<void(const Status&)> joined) {
  if (Status status = TakeSeat(); !status.ok()) return status;
  if (Status status = StartNetwork(); !status.ok()) return status;
  if (Status status = gossip_.Start(); !status.ok()) return status;
  executor().Post([this, joined = std::move(joined)] {
    BeginJoin([this, joined](const Status& status) {
      if (status.ok()) context_.port.SetRouter(router_.get());
      if (status.ok()) OnRouterSet();
      joined(status);
    });
  });
  return absl::OkStatus();
}

Status NodeImpl::Start() {
  if (Status status = TakeSeat(); !status.ok()) return status;
  if (Status status = StartNetwork(); !status.ok()) return status;
  if (Status status = gossip_.Start(); !status.ok()) return status;
  if (Status status = Join(); !status.ok()) return status;
  context_.port.SetRouter(router_.get());
  executor().Post([this] { OnRouterSet(); });
  if (Status met = gossip_.AwaitPeers(); !met.ok()) {
    RunOnExecutor(options_.lease.length, [this](const auto& done) {
      membership_->Close(done);
    }).IgnoreError();
    return met;
  }
  if (const Status& locked = context_.exit_lock.status(); !locked.ok()) {
    options_.logger->Log(LogLevel::kWarn, "a successor will have to wait for this node's lease",
                         {{"why", std::string(locked.message())}});
  }
  executor().Post([this] {
    address_watch_.emplace(context_, system_, *membership_, observer());
    context_.exit_lock.DeleteFilesOutside(*context_.view);
  });
  return absl::OkStatus();
}

Status NodeImpl::StartNetwork() {
  remoting::Network::Options network = NetworkOptionsFrom(options_, context_.process_id);
  if (!context_.simulated) {
    auto io = StartIoForLanes(network);
    if (!io.ok()) return io.status();
    context_.io = *std::move(io);
  }
  context_.scoped_io = std::make_shared<support::ScopedExecutor>(*context_.io);
  Status status;
  context_.io->Run([&] {
    auto started = remoting::Network::Start(std::move(network), context_.io->transport(),
                                            *context_.io, *options_.clock, *options_.random, this);
    status = started.status();
    // Connected before this closure ends, because the first message may arrive right after it.
    if (started.ok()) status = ConnectNetwork(*std::move(started));
  });
  return status;
}

Status NodeImpl::ConnectNetwork(std::unique_ptr<remoting::Network> network) {
  context_.network = std::move(network);
  const std::string& address = context_.network->identity().advertised_address;
  context_.port.SetProcessAddress(ActorAddress{{address, context_.process_id}, ""}.ToString());
  placer_ = NewWorkerPlacer(context_, home_fence_);
  caller_ = std::make_unique<GrainCaller>(
      GrainCaller::Options{.locations_max = internal::LocationsMaxOf(system_),
                           .sender_flush = options_.lease.length,
                           .inspect = &inspect_,
                           .placer = placer_.get()},
      locator(), *context_.network, &context_.port, executor(), *options_.clock);
  receiver_ = std::make_unique<InboundMessages>(context_, *caller_, locator(), &home_fence_);
  actors_ = std::make_unique<RemoteActors>(context_);
  router_ = std::make_unique<MemberRouter>(
      context_, *caller_, *actors_, std::bind_front(&NodeImpl::OnDeactivated, this), directory_);
  Status lanes = receiver_->StartLanes(system_.workers(), this);
  if (options_.extension != nullptr) options_.extension->Attach(*this);
  return lanes;
}

Status NodeImpl::Join() {
  const Duration extension = internal::JoinExtension(options_.join_timeout, options_.lease.length);
  const Duration patience = SaturatingMultiply(options_.join_timeout / 4 + extension / 4, 6);
  return RunOnExecutor(patience, [this](const auto& done) { BeginJoin(end_join_ = done); });
}

void NodeImpl::BeginJoin(const Membership::Done& done) {
  const Duration limit = options_.join_timeout;
  const StoreIncarnationOptions store{.cluster = options_.cluster_id,
                                      .timeout = limit,
                                      .clock = options_.clock,
                                      .random = options_.random};
  const auto join = [this, limit, done](const StatusOr<StoreIdentity>& id) {
    if (!id.ok()) return done(id.status());
    StartProtocols(*id);
    membership_->Join(limit, [this, done](const Status& joined) {
      if (!joined.ok()) ReportStoreLeft(options_, *membership_);
      done(joined);
    });
  };
  if (options_.store.id != 0) return join(options_.store);
  // The control plane answers on a thread of its own, while messages of peers already arrive.
  OpenStoreIncarnation(records_, executor(), store,
                       [scoped = context_.scoped_io, join](const StatusOr<StoreIdentity>& id) {
                         scoped->PostUnguarded([join, id] { join(id); });
                       });
}

void NodeImpl::StartProtocols(const StoreIdentity& store) {
  views_.SetStoreId(store.id);
  protocol_port_ = std::make_unique<ProtocolPort>(
      context_, system_, [this](uint64_t at_least) { membership_->OnHigherVersion(at_least); });
  protocol_port_->SetReceiver(receiver_.get());
  directory_ = std::make_unique<GrainDirectory>(DirectoryOptionsFrom(context_, placer_->local()),
                                                executor(), *options_.clock, *options_.random,
                                                *options_.logger, protocol_port_.get());
  relocator_ = std::make_unique<Relocator>(context_, system_, *directory_, records_, store.id);
  protocol_port_->SetRelocator(relocator_.get());
  MembershipOptions membership = MembershipOptionsFrom(options_);
  membership.store = store;
  membership.self = DescribeSelf(context_, system_);
  membership.self.gossips = gossip_.gossip() != nullptr;
  membership.self.drained = fitness_.emplace(context_, system_).joins_drained();
  if (options_.on_store_left) {
    membership.ends_with_store = true;
    membership.store_lost_writes = LossSignals({&records_, &leases_, options_.states});
  }
  report_.Attach(this, {&records_, &leases_, options_.states});
  StartLocks(store);
  retirement_.emplace(context_, records_, *directory_, *locks_);
  upgrade_step_.emplace(context_, *seat_);
  membership_ = std::make_unique<Membership>(membership, records_, leases_, executor(),
                                             *options_.clock, *options_.random, *options_.logger,
                                             protocol_port_.get(), &observer());
  fitness_->Start(*membership_, *directory_);
  leave_ = std::make_unique<GracefulLeave>(
      context_, GracefulLeave::Parts{*membership_, *directory_, *caller_, *receiver_, *seat_,
                                     gossip_, *relocator_, *locks_, system_, *actors_});
  on_system_end_.emplace(SystemEnd::Of(system_), [this, io = context_.scoped_io] {
    io->PostUnguarded([this] { leave_->OnSystemEnd(); });
  });
}

void NodeImpl::StartLocks(const StoreIdentity& store) {
  locks_ = std::make_unique<NodeLocks>(
      system_.Service<LockService>(),
      LockNode{
          .cluster = options_.cluster_id,
          .name = options_.node_id,
          .process = context_.process_id,
          .store = store,
          .lease = options_.lease,
          .plane = records_,
          .executor = executor(),
          .network = *context_.network,
          .clock = *options_.clock,
          .random = *options_.random,
          .logger = *options_.logger,
          .post = std::bind_front(&support::ScopedExecutor::PostUnguarded, context_.scoped_io)},
      [this](uint64_t at_least) { protocol_port_->FetchView(at_least); });
  if (options_.extension != nullptr) global_.emplace(options_.extension->global_plane());
}

void NodeImpl::RestartGlobalLocks(std::optional<uint64_t> incarnation) {
  locks_->EndSharing();
  if (incarnation) locks_->ShareWithOtherDatacenters(options_.datacenter, *global_, *incarnation);
}

Status NodeImpl::RunOnExecutor(Duration limit, std::function<void(Membership::Done)> work) {
  auto outcome = std::make_shared<std::optional<Status>>();  // of the first call
  const bool in_time = RunAndWait(
      executor(), limit, [outcome, work = std::move(work)](const std::function<void()>& done) {
        work([outcome, done](Status status) {
          if (outcome->has_value()) return;
          *outcome = std::move(status);
          done();
        });
      });
  if (in_time) return **outcome;
  return absl::DeadlineExceededError("node " + options_.node_id +
                                     ": the control plane did not answer in time");
}

Status NodeImpl::Leave() { return LeaveWithin(SaturatingMultiply(options_.lease.length, 2)); }

Status NodeImpl::LeaveWithin(Duration timeout) {
  const auto leave = [this, timeout](const Membership::Done& done) {
    leave_->Leave(timeout, [this, done](const Status& left) {
      if (left.ok()) actors_->Stop();  // the actors of other nodes cannot be reached any more
      done(left);
    });
  };
  if (!context_.io->OnIoThread()) return leave_->Explain(RunOnExecutor(timeout, leave));
  // This is on_evicted or an observer of views. The node cannot continue before the callback
  // returns.
  if (leave_->IsOut()) return absl::OkStatus();
  executor().Post([leave] { leave([](const Status&) {}); });
  return absl::DeadlineExceededError("node " + options_.node_id +
                                     " begins to leave when this callback has returned; to wait "
                                     "for it, call Leave() on another thread");
}

Status NodeImpl::SetDrained(bool drained, Duration timeout) {
  if (context_.io->OnIoThread()) {
    return absl::FailedPreconditionError("drain: a callback of the node cannot wait for it");
  }
  const Time deadline = TimeAfter(options_.clock->Now(), timeout);
  const Duration patience = std::max(timeout, options_.lease.length);
  return RunOnExecutor(SaturatingMultiply(patience, 2), [=, this](const Membership::Done& done) {
    fitness_->SetDrainedOnRequest(drained);
    membership_->SetDrained(drained, [=, this](const Status& status) {
      status.ok() && drained ? relocator_->AwaitDrained(deadline, done) : done(status);
    });
  });
}

Status NodeImpl::Down(std::string_view node_id, bool exited) {
  if (context_.io->OnIoThread()) {
    return absl::FailedPreconditionError("down: a callback of the node cannot wait for it");
  }
  return RunOnExecutor(options_.lease.length,
                       [this, node = std::string(node_id), exited](const Membership::Done& done) {
                         membership_->Down(node, exited, done);
                       });
}

// ---- Views

void NodeImpl::ObserveViews(std::function<void(const ViewInfo&)> on_view) {
  auto guarded = [this, on_view = std::move(on_view)](const ViewInfo& view) {
    GuardedCall(*options_.logger, "view observer", [&] { on_view(view); });
  };
  executor().Post(
      [this, guarded = std::move(guarded)]() mutable { views_.Observe(std::move(guarded)); });
}

void NodeImpl::OnView(const ViewPtr& view, bool continuous) {
  const ViewPtr previous = context_.ExchangeView(view);
  QUERN_DCHECK(previous == nullptr || previous->version < view->version);
  seat_->SetKindsElsewhere(kinds_of_others_.In(
      *view, context_.process_id,
      [this](const Member& member) { return protocol_port_->ProcessIsGone(member); }));
  remoting::Network& network = *context_.network;
  network.SetViewVersion(view->version);
  if (const Member* self = view->Find(context_.process_id))
    network.SetIncarnation(self->incarnation);
  if (previous != nullptr) {
    for (const Member& member : previous->members) {
      if (view->Find(member.process_id) == nullptr) Remove(member);
    }
  } else {
    for (const remoting::ProcessId& process : former_members_.All()) {
      if (view->Find(process) == nullptr)
        network.ClosePeer(process, remoting::CloseReason::kRemoved);
    }
  }
  for (const Member& member : view->members) {
    if (member.process_id == context_.process_id) continue;
    if (previous != nullptr && previous->Find(member.process_id) == nullptr) {
      options_.logger->Log(LogLevel::kInfo, "member joined the view",
                           {{"member", member.node_id}, {"incarnation", member.incarnation}});
    }
  }
  gossip_.OnView();
  upgrade_step_->OnView();  // before grains are activated
  home_fence_.OnView();
  directory_->OnView(view, continuous);
  relocator_->OnView(previous.get());
  locks_->OnView(view);
  retirement_->OnView(previous.get());
  views_.Publish(*view);
}

// A member that was leaving has drained, but may still owe us replies and tells that it forwards,
// so it gets a little time.
void NodeImpl::Remove(const Member& member) {
  options_.logger->Log(LogLevel::kInfo, "member removed from the view",
                       {{"member", member.node_id}, {"incarnation", member.incarnation}});
  former_members_.Add(member.process_id);
  caller_->OnRemoved(member.process_id);
  actors_->ForgetProcess(member.process_id);
  receiver_->lost_routes().SetLingering(member.process_id, true);
  const auto close = [this, member] {
    if (context_.network == nullptr) return;
    gossip_.OnRemoved(member);
    context_.network->ClosePeer(member.process_id, remoting::CloseReason::kRemoved);
    receiver_->lost_routes().SetLingering(member.process_id, false);
  };
  member.departs() ? (void)executor().PostAfter(kGoodbye, close) : close();
}

void NodeImpl::ForgetTerm(uint64_t term, bool was_held_here) {
  caller_->OnTermEnded(term);
  if (!was_held_here || context_.network == nullptr) return;
  for (const remoting::PeerAddress& peer : context_.outsiders)
    context_.network->SendSystem(peer, Pack(v1::GrainsGone()));
}

void NodeImpl::OnServingUntil(Time until) {
  context_.port.SetServingUntil(until);
  report_.OnServingUntil(until);
  // A drained node has no activation left that would need fencing, and must still send its last
  // replies.
  context_.network->SetSendingUntil(receiver_->drained() ? kNever : until);
  directory_->OnServingUntil(until);
  context_.fence.SetServingUntil(until, executor());
  relocator_->OnServingUntil(until);
  locks_->OnServingUntil(until);
}

void NodeImpl::OnEvicted(const Status& why) {
  options_.logger->Log(LogLevel::kError, "evicted from the view; nothing is served here any more",
                       {{"node", options_.node_id}, {"why", why.ToString()}});
  context_.fence.SetEvicted(why);
  locks_->OnEvicted(why);
  ReportStoreLeft(options_, *membership_);
  for (const ActivationInfo& activation : context_.port.Activations()) {
    context_.port.Deactivate(activation.id, why);
  }
  seat_->Offer();
  gossip_.OnEvicted();
  // Stop the network, so that peers that are still connected, such as those in other datacenters,
  // locate the grains again at once.
  executor().Post([this, why] {
    if (context_.network == nullptr) return;  // the node has been destroyed meanwhile
    caller_->Stop();
    actors_->Stop();
    context_.network->Stop();
    if (!options_.on_evicted) return;
    GuardedCall(*options_.logger, "on_evicted", [&] { options_.on_evicted(why); });
  });
}

void NodeImpl::OnFrozen(const Status& why) {
  report_.OnFrozen();
  options_.logger->Log(LogLevel::kError,
                       "the control plane has lost writes; nothing new is claimed here",
                       {{"node", options_.node_id}, {"why", why.ToString()}});
  directory_->Freeze();
  locks_->OnFrozen();
}

// ---- Messages

void NodeImpl::Locate(const GrainId& id, const Epoch& stale, Time deadline,
                      std::function<void(StatusOr<Location>)> done) {
  if (options_.extension == nullptr) return LocateInCluster(id, stale, deadline, std::move(done));
  options_.extension->Locate(id, stale, deadline, std::move(done));
}

void NodeImpl::LocateInCluster(const GrainId& id, const Epoch& stale, Time deadline,
                               std::function<void(StatusOr<Location>)> done) {
  if (!directory_) return done(absl::UnavailableError("locate " + id.ToString() + ": not joined"));
  directory_->Locate(id, stale, deadline, home_fence_.WithFormerHolders(id, std::move(done)));
}

// The report lets the next activation begin, whose messages must not overtake those of this one.
void NodeImpl::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  if (directory_ == nullptr) return;
  receiver_->OnDeactivated(id, epoch);
  leave_->OnDeactivated();
  const bool is_stale = context_.fence.IsUp() || !relocator_->HasLeaseOf(epoch.home_term);
  if (is_stale) return ReportEnd(id, epoch);
  const auto keep = [this](const GrainCaller::StuckSender& stuck) {
    if (directory_ != nullptr)
      directory_->KeepWhenWanted(stuck.id, stuck.epoch, stuck.done, stuck.inherit);
  };
  caller_->FlushTellsOf(id, epoch, [this, id, epoch] { ReportEnd(id, epoch); }, keep);
}

void NodeImpl::ReportEnd(const GrainId& id, const Epoch& epoch) {
  if (directory_ == nullptr) return;
  const auto report = [this](const GrainId& grain, const Epoch& ended) {
    directory_->OnDeactivated(grain, ended);
    relocator_->OnDeactivated(grain, ended);
  };
  if (!caller_->HasWaiting(id)) return report(id, epoch);
  directory_->AnnounceForwarding(id, std::bind_front(report, id, epoch));
}

void NodeImpl::OnBorrowedMessage(const remoting::NodeIdentity& from, remoting::UserMessage& message,
                                 Credit credit, remoting::Replier replier) {
  if (!client_rules_.Admit(from, message, replier, *options_.logger)) return;
  if (TakeStep(std::nullopt, from, message, credit, replier)) return;
  receiver_->Receive(from, message, std::move(credit), std::move(replier));
}

void NodeImpl::OnLaneMessage(size_t reader, const remoting::NodeIdentity& from,
                             remoting::UserMessage& message, Credit credit,
                             remoting::Replier replier) {
  if (!client_rules_.Admit(from, message, replier, *options_.logger)) return;
  if (TakeStep(reader, from, message, credit, replier)) return;
  receiver_->ReceiveOnLane(reader, from, message, std::move(credit), std::move(replier));
}

void NodeImpl::OnUnsure(const remoting::UnsureMessages& messages) {
  PublishUnsure(messages, system_, *options_.logger);
}

void NodeImpl::OnSystemMessage(const remoting::NodeIdentity& from, remoting::SystemBody body,
                               ReplySystem reply) {
  QUERN_DCHECK(executor().IsCallerSerialized());
  if (membership_ == nullptr || directory_ == nullptr) {
    if (reply) reply(absl::UnavailableError("node " + options_.node_id + " has not joined yet"));
    return;
  }
  if (Status allowed = client_rules_.CheckSystem(from, body); !allowed.ok()) {
    LogRefusal(*options_.logger, from, allowed);
    if (reply) reply(allowed);
    return;
  }
  if (TakeNotice(from, body, reply, *caller_) || home_fence_.OnMessage(from, body, reply)) return;
  if (RemoteActors::Handles(body.type)) return actors_->OnMessage(from, body, reply);
  if (from.role == remoting::NodeRole::kNode && NodeLocks::Handles(body.type))
    return locks_->OnMessage(body, reply);
  if (!IsMember(from)) return OnOutsiderMessage(from, body, reply);
  // A join retries a failed dial until its timeout, but a missing key does not come by itself.
  if (end_join_ && body.type == v1::DialBackReply::descriptor()->full_name() &&
      !Unpack<v1::DialBackReply>(body).value_or(v1::DialBackReply()).reached()) {
    if (Status keys = gossip_.CheckOwnKeys(); !keys.ok()) end_join_(keys);
  }
  if (Membership::Handles(body.type)) return membership_->OnMessage(from, body);
  if (GrainDirectory::Handles(body.type))
    return directory_->OnMessage(from, std::move(body), std::move(reply));
  if (fitness_ && fitness_->OnMessage(from, body, reply)) return;
  if (options_.extension != nullptr && options_.extension->OnMessage(from, body, reply)) return;
  if (reply) reply(absl::UnimplementedError("unknown system message " + body.type));
}

// Only a client is led on to other datacenters. Two nodes that disagree about a home would pass the
// request back and forth.
void NodeImpl::OnOutsiderMessage(const remoting::NodeIdentity& from,
                                 const remoting::SystemBody& body, const ReplySystem& reply) {
  const bool is_client = from.role == remoting::NodeRole::kClient;
  const auto locate = is_client ? &NodeImpl::Locate : &NodeImpl::LocateInCluster;
  AnswerOutsider(context_, std::bind_front(locate, this), from, body, reply);
}

void NodeImpl::OnSessionUp(const remoting::NodeIdentity& peer) {
  if (membership_ != nullptr && IsMember(peer)) membership_->OnSessionUp(peer);
  if (IsMember(peer)) return;
  context_.outsiders.insert({peer.advertised_address, peer.process_id});
  actors_->OnOutsiderUp(peer);
}

void NodeImpl::OnSessionDown(const remoting::SessionEnd& end) {
  if (membership_ != nullptr && IsMember(end.peer)) membership_->OnSessionDown(end);
  context_.outsiders.erase({end.peer.advertised_address, end.peer.process_id});
  IsMember(end.peer) ? actors_->OnMemberDown(end.peer) : actors_->OnOutsiderDown(end.peer);
}

}  // namespace quern::cluster
