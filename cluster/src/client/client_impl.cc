#include "client/client_impl.h"

#include <utility>

#include "calls/route_flush.h"
#include "client/client_router.h"
#include "client/not_activated.h"
#include "quern/cluster/actor_address.h"
#include "quern/cluster/internal/locations_max.h"
#include "quern/cluster/locate_request.h"
#include "quern/cluster/network_host.h"
#include "quern/cluster/option_text.h"
#include "quern/cluster/option_timeout.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/remoting/internal/address.h"
#include "quern/remoting/internal/end_requests.h"
#include "quern/runtime/internal/sender_epochs.h"
#include "quern/runtime/system.h"

namespace quern::cluster {
namespace {

constexpr Duration kMembersEvery = std::chrono::seconds(2);
constexpr Duration kMembersPatience = std::chrono::seconds(10);
// How long a removed member may still send its last replies.
constexpr Duration kGoodbye = std::chrono::seconds(1);

Status Validate(const ClientOptions& options) {
  if (options.cluster_id.empty()) {
    return absl::InvalidArgumentError("client: ClientOptions::cluster_id is empty");
  }
  if (options.nodes.empty()) {
    return absl::InvalidArgumentError(
        "client: ClientOptions::nodes is empty; name at least one node as HOST:PORT");
  }
  Status valid = CheckName("client: ClientOptions::cluster_id", options.cluster_id);
  valid.Update(CheckName("client: ClientOptions::client_id", options.client_id));
  for (const std::string& node : options.nodes) {
    if (const auto address = remoting::Address::Parse(node); !address.ok()) {
      valid.Update(absl::InvalidArgumentError("client: ClientOptions::nodes: " +
                                              std::string(address.status().message())));
    }
  }
  valid.Update(CheckTimeout("client: ClientOptions::connect_timeout", options.connect_timeout));
  valid.Update(CheckTimeout("client: ClientOptions::node_timeout", options.node_timeout));
  valid.Update(options.security.Validate());
  return valid;
}

NodeOptions NodeOptionsOf(const ClientOptions& options) {
  NodeOptions node;
  node.cluster_id = options.cluster_id;
  node.node_id = options.client_id;
  node.security = options.security;
  node.clock = options.clock;
  node.random = options.random;
  node.logger = options.logger;
  return node;
}

}  // namespace

StatusOr<std::unique_ptr<Client>> Client::Connect(System& system, ClientOptions options) {
  if (Status status = Validate(options); !status.ok()) return status;
  if (options.logger == nullptr) options.logger = &system.logger();
  auto client = std::make_unique<ClientImpl>(system, std::move(options));
  if (Status status = client->Start(); !status.ok()) return status;
  return client;
}

ClientImpl::ClientImpl(System& system, ClientOptions options)
    : system_(system),
      client_options_(std::move(options)),
      context_{.options = NodeOptionsOf(client_options_), .port = system.network_port()},
      contacts_(client_options_, [this](const remoting::PeerAddress& to, remoting::SystemBody body,
                                        Duration timeout, Contacts::Done done) {
        context_.network->CallSystem(to, std::move(body), timeout, std::move(done));
      }) {}

ClientImpl::~ClientImpl() {
  if (seat_.has_value()) seat_->Leave();
  if (context_.io == nullptr) return;
  if (context_.network != nullptr)
    AwaitDelivery(*context_.network, *context_.io, *client_options_.logger);
  context_.scoped_io->Stop();
  context_.io->Run([this] {
    contacts_.Stop();
    if (caller_ != nullptr) caller_->Stop();
    if (actors_ != nullptr) actors_->Stop();
    if (context_.network != nullptr) context_.network->Stop();
    context_.network.reset();
  });
  context_.io->Stop();
}

Status ClientImpl::Start() {
  StatusOr<NetworkSeat> seat =
      NetworkSeat::Take(system_, {.name = "client " + client_options_.client_id});
  if (!seat.ok()) return seat.status();
  seat_.emplace(*std::move(seat));
  if (Status status = StartNetwork(); !status.ok()) return status;
  if (Status status = AwaitMembers(); !status.ok()) return status;
  context_.port.SetRouter(router_.get());
  // Plain threads must not wait for replies after the System has stopped.
  on_system_end_.emplace(SystemEnd::Of(system_), [this, io = context_.scoped_io] {
    io->PostUnguarded([this] {
      caller_->Stop();
      remoting::EndRequests(*context_.network);
    });
  });
  return absl::OkStatus();
}

Status ClientImpl::StartNetwork() {
  remoting::Network::Options network;
  network.identity.cluster_id = client_options_.cluster_id;
  network.identity.node_id = client_options_.client_id;
  network.identity.process_id = context_.process_id;
  network.identity.role = remoting::NodeRole::kClient;
  network.listen_address.clear();
  network.security = client_options_.security;
  network.logger = client_options_.logger;
  network.wire = client_options_.wire;
  auto io = StartIoForLanes(network);
  if (!io.ok()) return io.status();
  context_.io = *std::move(io);
  context_.scoped_io = std::make_shared<support::ScopedExecutor>(*context_.io);
  Status status;
  context_.io->Run([&] {
    auto started =
        remoting::Network::Start(std::move(network), context_.io->transport(), *context_.io,
                                 *client_options_.clock, *client_options_.random, this);
    status = started.status();
    if (started.ok()) status = ConnectNetwork(*std::move(started));
  });
  return status;
}

// The address of a client has no host, because nodes reach it over the connections that it opens.
Status ClientImpl::ConnectNetwork(std::unique_ptr<remoting::Network> network) {
  context_.network = std::move(network);
  context_.port.SetProcessAddress(ActorAddress{{"", context_.process_id}, ""}.ToString());
  Locator& locator = *this;
  caller_ = std::make_unique<GrainCaller>(
      GrainCaller::Options{.locations_max = internal::LocationsMaxOf(system_)}, locator,
      *context_.network,
      /*local=*/nullptr, *context_.io, *client_options_.clock);
  receiver_ = std::make_unique<InboundMessages>(context_, *caller_, static_cast<Locator&>(*this));
  actors_ = std::make_unique<RemoteActors>(context_);
  foreign_ = std::make_unique<ForeignSessions>(context_);
  router_ = std::make_unique<ClientRouter>(context_, *caller_, *actors_, contacts_, *foreign_);
  router_->SetNameCheck([this](const GrainId& id, Time deadline, const auto& done) {
    contacts_.Call(NameRequestFor(id), deadline,
                   [id, done](const auto& answer) { done(ReadNameReply(id, answer)); });
  });
  return receiver_->StartLanes(system_.workers(), this);
}

// ---- Members

Status ClientImpl::AwaitMembers() {
  const Duration limit = client_options_.connect_timeout;
  auto answer = std::make_shared<Status>();
  const bool in_time = RunAndWait(*context_.io, SaturatingMultiply(limit / 2, 3),
                                  [this, limit, answer](const std::function<void()>& done) {
                                    FetchMembers(limit, [answer, done](const Status& status) {
                                      *answer = status;
                                      done();
                                    });
                                  });
  if (!in_time) return absl::UnavailableError("connect: no node has answered in time");
  if (!answer->ok()) return *answer;
  context_.io->PostAfter(kMembersEvery, [this] { Poll(); });
  return absl::OkStatus();
}

void ClientImpl::FetchMembers(Duration patience, std::function<void(const Status&)> done) {
  contacts_.FetchView(patience, [this, done = std::move(done)](const Status& status) {
    if (contacts_.view() != context_.view) OnMembers(contacts_.view());
    if (status.ok()) ++polls_answered_;
    done(status);
  });
}

void ClientImpl::Poll() {
  if (contacts_.stopped()) return;  // this client is being destroyed
  FetchMembers(kMembersPatience, [this](const Status& status) {
    if (contacts_.stopped()) return;
    if (std::exchange(answered_, status.ok()) && !status.ok()) {
      client_options_.logger->Log(LogLevel::kWarn, "the cluster cannot be reached",
                                  {{"why", std::string(status.message())}});
    }
    context_.io->PostAfter(kMembersEvery, [this] { Poll(); });
  });
}

void ClientImpl::OnMembers(const ViewPtr& view) {
  if (contacts_.stopped()) return;
  const ViewPtr previous = context_.ExchangeView(view);
  if (previous != nullptr) {
    // The seed also changes if all nodes were replaced.
    const bool stays = previous->hash_seed == view->hash_seed;
    size_t gone = 0;
    for (const Member& member : previous->members) {
      if (view->Find(member.process_id) != nullptr) continue;
      stays ? Remove(member) : LetGo(member);
      ++gone;
    }
    // Epochs go back if a control plane was lost or restored while all nodes were stopped.
    if (gone == previous->members.size() || view->version <= previous->version) {
      quern::internal::ForgetSenderEpochs(system_);
    }
    if (!stays) {
      client_options_.logger->Log(
          LogLevel::kInfo, "this client now uses another datacenter, or a cluster that began again",
          {{"nodes", view->members.size()}});
    }
  }
  for (const Member& member : view->members) context_.network->KeepSession(member.peer());
  views_.Publish(*view);
}

void ClientImpl::Remove(const Member& member) {
  caller_->OnRemoved(member.process_id);
  actors_->ForgetProcess(member.process_id);
  context_.io->PostAfter(kGoodbye, [this, process = member.process_id] {
    if (context_.network != nullptr) {
      context_.network->ClosePeer(process, remoting::CloseReason::kRemoved);
    }
  });
}

// The member may still run and have grains, so its session is kept.
void ClientImpl::LetGo(const Member& member) {
  caller_->ForgetProcess(member.process_id);
  foreign_->Keep(member.peer());
}

// ---- Messages

void ClientImpl::Locate(const GrainId& id, const Epoch& stale, Time deadline,
                        std::function<void(StatusOr<Location>)> done) {
  contacts_.Call(LocateRequestFor(id, stale), deadline,
                 [this, id, deadline, polls = polls_answered_,
                  done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
                   // A node answers only once the grain is active, so its silence need not be its fault.
                   const bool is_late = absl::IsUnavailable(answer.status()) &&
                                        ReasonOf(answer.status()) == Reason::kNone &&
                                        client_options_.clock->Now() >= deadline;
                   if (is_late && polls != polls_answered_) {
                     return done(NotActivated(id, *context_.view, contacts_.connected()));
                   }
                   StatusOr<Location> where = LocatedAt(id, answer);
                   if (where.ok()) foreign_->Keep(where->peer);
                   done(std::move(where));
                 });
}

void ClientImpl::OnBorrowedMessage(const remoting::NodeIdentity& from,
                                   remoting::UserMessage& message, Credit credit,
                                   remoting::Replier replier) {
  receiver_->Receive(from, message, std::move(credit), std::move(replier));
}

void ClientImpl::OnUnsure(const remoting::UnsureMessages& messages) {
  PublishUnsure(messages, system_, *client_options_.logger);
}

void ClientImpl::OnSystemMessage(const remoting::NodeIdentity& from, remoting::SystemBody body,
                                 ReplySystem reply) {
  if (TakeNotice(from, body, reply, *caller_)) return;
  const ActorMessage message = ActorMessageOf(body.type);
  if (message != ActorMessage::kOther && message != ActorMessage::kSpawn) {
    return actors_->OnMessage(from, body, reply);
  }
  if (reply) reply(absl::PermissionDeniedError(body.type + " is for nodes, and this is a client"));
}

void ClientImpl::OnSessionUp(const remoting::NodeIdentity& peer) {
  // This precedes the first reply of a cluster that began again, which its view may not.
  if (contacts_.HasLostMembers() && contacts_.view()->Find(peer.process_id) == nullptr) {
    quern::internal::ForgetSenderEpochs(system_);
  }
  contacts_.SetConnected(peer.process_id, true);
  foreign_->OnSessionUp(peer);
  actors_->requests().OnSessionUp(peer);
  actors_->OnSessionUp(peer.process_id);
  // The node may have forgotten the watches, for example while this process was paused.
  actors_->watches().Renew(peer.process_id);
}

void ClientImpl::OnSessionDown(const remoting::SessionEnd& end) {
  contacts_.SetConnected(end.peer.process_id, false);
  foreign_->OnSessionDown(end.peer.process_id);
  actors_->requests().OnSessionDown(end.peer.process_id);
  actors_->OnSessionDown(end.peer.process_id);
}

}  // namespace quern::cluster
