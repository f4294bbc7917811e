// The parts of a cluster::Client. They are those of a node without membership, directory and grains:
// a node is asked for the members and for the places of grains.

#ifndef QUERN_CLUSTER_SRC_CLIENT_CLIENT_IMPL_H_
#define QUERN_CLUSTER_SRC_CLIENT_CLIENT_IMPL_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/remote_actors.h"
#include "client/contacts.h"
#include "client/foreign_sessions.h"
#include "coordination/system_end.h"
#include "inbound/inbound_messages.h"
#include "member/node_context.h"
#include "member/view_publisher.h"
#include "node/node_router.h"
#include "quern/cluster/client.h"
#include "quern/cluster/delete_in_process.h"
#include "quern/runtime/network_seat.h"

namespace quern::cluster {

class ClientImpl : public Client,
                   private Locator,
                   private remoting::NetworkHandler,
                   private remoting::LaneHandler {
 public:
  ClientImpl(System& system, ClientOptions options);
  ~ClientImpl() override;
  static void operator delete(ClientImpl* client, std::destroying_delete_t) {
    DeleteInProcess(client, static_cast<pid_t>(client->context_.process.pid));
  }

  // Connects; blocks the thread. Called once, before anything else.
  Status Start();

  std::vector<MemberInfo> Members() const override { return views_.latest().members; }
  Executor& executor() override { return *context_.io; }
  remoting::Network& network() override { return *context_.network; }

 private:
  // ---- Everything below, except StartNetwork() and AwaitMembers(): executor only

  // Locator
  void FlushLost(const GrainId& id, const Location& route,
                 std::function<void(bool)>&& done) override {
    receiver_->lost_routes().Flush(id, route, std::move(done));
  }
  bool IsMemberSince(const remoting::ProcessId& process, uint64_t view_version) override {
    return context_.IsMemberSince(process, view_version);
  }
  void Locate(const GrainId& id, const Epoch& stale, Time deadline,
              std::function<void(StatusOr<Location>)> done) override;

  // NetworkHandler
  // Never called, because OnBorrowedMessage() replaces it.
  void OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage, ReplyUser) override {}
  void OnBorrowedMessage(const remoting::NodeIdentity& from, remoting::UserMessage& message,
                         Credit credit, remoting::Replier replier) override;
  void OnUnsure(const remoting::UnsureMessages& messages) override;
  void OnSystemMessage(const remoting::NodeIdentity& from, remoting::SystemBody body,
                       ReplySystem reply) override;
  void OnSessionUp(const remoting::NodeIdentity& peer) override;
  void OnSessionDown(const remoting::SessionEnd& end) override;
  void OnHigherViewVersion(const remoting::NodeIdentity&, uint64_t) override {
  }  // members are polled
  Status AdmitPeer(const remoting::NodeIdentity&) override { return absl::OkStatus(); }

  // LaneHandler, on any thread
  void OnLaneTells(size_t reader, const remoting::NodeIdentity& from,
                   remoting::UserMessage& message,
                   std::span<remoting::GroupedTell> tells) override {
    receiver_->ReceiveOnLane(reader, from, message, tells);
  }
  void OnLaneMessage(size_t reader, const remoting::NodeIdentity& from,
                     remoting::UserMessage& message, Credit credit,
                     remoting::Replier replier) override {
    receiver_->ReceiveOnLane(reader, from, message, std::move(credit), std::move(replier));
  }
  void OnLaneAhead(size_t reader, std::span<const remoting::UserMessage* const> messages) override {
    receiver_->Expect(reader, messages);
  }
  std::shared_ptr<void> OnLaneThread() override { return receiver_->OnLaneThread(); }

  Status StartNetwork();
  Status ConnectNetwork(std::unique_ptr<remoting::Network> network);
  Status AwaitMembers();
  void FetchMembers(Duration patience, std::function<void(const Status&)> done);
  void Poll();
  void OnMembers(const ViewPtr& view);
  void Remove(const Member& member);
  void LetGo(const Member& member);

  System& system_;
  const ClientOptions client_options_;
  std::optional<NetworkSeat> seat_;
  NodeContext context_;
  ViewPublisher views_{context_.process_id};
  bool answered_ = true;  // the last request for the members
  uint64_t polls_answered_ = 0;

  Contacts contacts_;
  std::unique_ptr<ForeignSessions> foreign_;
  std::unique_ptr<GrainCaller> caller_;
  std::unique_ptr<InboundMessages> receiver_;
  std::unique_ptr<RemoteActors> actors_;
  std::unique_ptr<NodeRouter> router_;  // thread-safe
  std::optional<SystemEnd::Callback> on_system_end_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CLIENT_CLIENT_IMPL_H_
